/* A verb's connection to a node's Redis port, and the listings that it gets there. A result of false
 * means that the failure is printed. */
#pragma once

#include "cli/client/loader.h"
#include "cli/common/table.h"
#include "cli/common/verbs.h"

struct session {
    struct verb_call *call;
    struct loader loader;
    struct buf reply;
    struct json listing; /* of the latest session_end_listing */
};

bool session_begin(struct session *s, struct verb_call *call, const char *keyspace);
int session_end(struct session *s, bool has_succeeded); /* returns the exit status */
/* Leaves any reply in s->reply, and prints nothing. False: s->loader.problem says why there is none. */
bool session_send(struct session *s, const str *words, u32 count);
/* Leaves a reply that is no error in s->reply. */
bool session_ask(struct session *s, const str *words, u32 count);
bool session_fail_malformed(const struct session *s);
bool session_report(const struct verb_call *call, const char *name, const char *state);

/* Appends the maps of s->reply to `rows` as JSON objects. Unless `into` is NULL, each gets that member. */
bool session_add_rows(struct session *s, const char *into, struct buf *rows);
/* Leaves {"member":[rows]} in s->reply, and parsed in s->listing. */
bool session_end_listing(struct session *s, const char *member, const struct buf *rows);
void session_put_cell(struct table *t, str text); /* escaped */
