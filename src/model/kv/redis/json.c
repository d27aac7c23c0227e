/* See json.h. */
#include "model/kv/redis/json.h"

#include <stdarg.h>
#include <stdio.h>

#define BYTES_PER_STEP 64
#define WORK_MAX       (1024 * MIB) /* bytes scanned by one command */
#define PATH_SHOWN_MAX 128

static bool charge(struct doc_meter *m, u64 bytes)
{
    struct kv_call *c = CONTAINER_OF(m, struct json_call, meter)->call;

    if (!kv_charge(c, bytes / BYTES_PER_STEP)) return false;
    view_rest(c->view);
    return !c->view->failed;
}

void json_begin(struct json_call *j, struct kv_call *c)
{
    *j = (struct json_call){
        .call = c,
        .meter = {.limit = WORK_MAX, .charge = charge, .work = view_meter(c->view)},
        .reply_at = c->w.out->len};
}

void json_end(struct json_call *j)
{
    doc_path_free(j->path);
    doc_matches_done(&j->matches);
    doc_edits_done(&j->edits);
    buf_done(&j->values);
    buf_done(&j->scratch);
}

bool json_refuse(struct json_call *j, const char *format, ...)
{
    char text[PATH_SHOWN_MAX + 256];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    buf_truncate(j->call->w.out, j->reply_at);
    resp_error(&j->call->w, text);
    return false;
}

bool json_refuse_path(struct json_call *j, const char *problem)
{
    return json_refuse(j, "ERR Path '%.*s' %s", (int)size_min(j->path_text.len, PATH_SHOWN_MAX),
                       (const char *)j->path_text.at, problem);
}

bool json_refuse_absent(struct json_call *j)
{
    return json_refuse(j, "ERR could not perform this operation on a key that doesn't exist");
}

bool json_ok(struct json_call *j, err e)
{
    const struct view *v = j->call->view;

    if (!e && !j->meter.is_stopped) return true;
    if (v->spent || v->failed) return false;
    return json_refuse(j,
                       "TOOBIG limit=command.steps the path has more than %u matches, or scans "
                       "more than %zu bytes; use a narrower one",
                       DOC_MATCHES_MAX, WORK_MAX);
}

bool json_find(struct json_call *j, str key)
{
    struct kv_call *c = j->call;

    j->key = key;
    j->found = view_find(c->view, c->db, key, &j->row);
    if (c->view->failed) return false;
    if (!j->found || j->row.head.type == HEAD_TYPE_JSON) return true;
    buf_truncate(c->w.out, j->reply_at);
    kv_reply_wrong_type(c);
    return false;
}

bool json_take_path(struct json_call *j, str text)
{
    struct doc_problem problem;

    doc_path_free(j->path);
    j->path_text = text;
    j->is_legacy = doc_path_is_legacy(text);
    j->path = doc_path_new(text, &problem);
    if (!j->path)
        return json_refuse(j, "ERR invalid path: %s at byte %zu", problem.text, problem.at);
    return json_ok(j, doc_spend(&j->meter, 16 * text.len) ? OK : ERR_TOO_BIG);
}

bool json_take_value(struct json_call *j, str text)
{
    struct doc_problem problem;
    u32 depth;

    if (j->values.len) buf_append_u8(&j->values, ',');
    err e = doc_parse(text, &j->meter, &j->values, &depth, &problem);
    if (e == ERR_MALFORMED)
        return json_refuse(j, "ERR invalid JSON: %s at byte %zu", problem.text, problem.at);
    if (!e && depth > j->values_depth) j->values_depth = depth;
    return json_ok(j, e);
}

bool json_select(struct json_call *j)
{
    return json_ok(j, doc_select(j->path, j->row.value, &j->meter, &j->matches));
}

static bool is_small_enough(struct json_call *j, size_t bytes)
{
    struct kv_call *c = j->call;

    if (bytes <= kv_options(c->machine->kv)->value_bytes_max) return true;
    buf_truncate(c->w.out, j->reply_at);
    kv_reply_over_value_max(c, "ERR the document exceeds the maximum allowed size", bytes);
    return false;
}

bool json_values_fit(struct json_call *j, u32 depth)
{
    if (depth + j->values_depth > DOC_DEPTH_MAX)
        return json_refuse(j, "ERR recursion limit exceeded: a document has at most %d levels",
                           DOC_DEPTH_MAX);
    return is_small_enough(j, j->edits.texts.len);
}

bool json_store(struct json_call *j, str document)
{
    struct kv_call *c = j->call;
    struct kv_head head = {.type = HEAD_TYPE_JSON,
                           .expire_us = j->found ? j->row.head.expire_us : 0};

    if (!is_small_enough(j, document.len)) return false;
    view_put_value(c->view, c->db, j->key, j->found ? &j->row : NULL, &head, document, (str){0});
    return true;
}

bool json_save(struct json_call *j, u32 *applied)
{
    if (applied) *applied = 0;
    if (!json_ok(j, doc_spend(&j->meter, 64 * (u64)j->edits.count) ? OK : ERR_TOO_BIG))
        return false;
    if (!j->edits.count) return true;
    buf_clear(&j->scratch);
    u32 count = doc_edits_apply(&j->edits, j->row.value, j->meter.work, &j->scratch);
    if (applied) *applied = count;
    doc_edits_done(&j->edits);
    return json_store(j, buf_str(&j->scratch));
}
