/* The parties of a secret-shared sum: separate clusters, each on a line of a file (party_line.h).
 *
 * A party that learns a password could use it at the others, so the command's own password goes to no
 * party. A line without TLS files takes those of the command. */
#pragma once

#include "cli/common/listing.h"
#include "cli/common/verb_redis.h"
#include "security/tls/tls.h"

#define PARTIES_MAX 16

enum { PARTY_TLS_FILES = 3 };

struct party {
    char *url;
    char *tls_files[PARTY_TLS_FILES]; /* NULL: the line names none */
    struct tls_options tls;           /* borrows the files */
    struct verb_call *call;
    struct cli_redis redis;
    struct json listing; /* of round_list */
};

struct parties {
    struct party *at;
    u32 count;
};

/* A result of false means that the failure is printed. Connects to nothing yet. */
bool parties_load(struct verb_call *call, const char *path, struct parties *out);
void parties_done(struct parties *p); /* also after a failed load */

/* Leaves a reply that is no error in p->redis. The request may be repeated. */
bool party_ask(struct party *p, const str *words, u32 count);
bool party_fail(const struct party *p, const char *format, ...) PRINTF_LIKE(2, 3); /* false */
