/* What the JSON commands share. A document is one row with canonical text (model/document), so a
 * write costs the size of the document. The replies are those of RedisJSON 2.8. */
#pragma once

#include "model/document/edit.h"
#include "model/kv/redis/call.h"

/* Each function that returns bool has replied with an error when it returns false, or has left the
 * reply to kv_run: the handler calls json_end and returns. */
struct json_call {
    struct kv_call *call;
    struct doc_meter meter;
    size_t reply_at; /* where the command's reply begins */

    str key;
    bool found;
    struct kv_row row; /* its value is the document */

    str path_text;
    bool is_legacy;
    struct doc_path *path;
    struct doc_matches matches;

    struct buf values; /* from the arguments: canonical, separated by commas */
    u32 values_depth;
    struct doc_edits edits;
    struct buf scratch;
};

void json_begin(struct json_call *j, struct kv_call *c);
void json_end(struct json_call *j);

/* Replaces whatever the command has replied so far. Returns false. */
bool json_refuse(struct json_call *j, const char *format, ...) PRINTF_LIKE(2, 3);
bool json_refuse_path(struct json_call *j, const char *problem); /* "ERR Path '...' problem" */
bool json_refuse_absent(struct json_call *j);                    /* the key */
bool json_ok(struct json_call *j, err e); /* of a function of model/document */

bool json_find(struct json_call *j, str key); /* an absent key is no error */
bool json_take_path(struct json_call *j, str text);
bool json_take_value(struct json_call *j, str text); /* appends to `values` */
bool json_select(struct json_call *j);               /* the path, in the key that was found */
static inline str json_value_at(const struct json_call *j, const struct doc_match *m)
{
    return doc_match_value(j->row.value, m);
}

/* Whether `values` may go inside so many containers, and the edits so far are not too large. */
bool json_values_fit(struct json_call *j, u32 depth);
bool json_store(struct json_call *j, str document);
/* Applies the edits, if there are any. *applied, which may be NULL: as doc_edits_apply returns. */
bool json_save(struct json_call *j, u32 *applied);
