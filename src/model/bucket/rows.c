/* Keys, and access to the rows of the key-value machine. */
#include "model/bucket/bucket_internal.h"

str bucket_key(struct bucket_call *call, const struct object_id *id)
{
    buf_clear(&call->key);
    bucket_key_append(call->request->name, id, &call->key);
    return buf_str(&call->key);
}

str bucket_part_key(struct bucket_call *call, u16 number)
{
    bucket_key(call, &call->request->upload);
    buf_append_u8(&call->key, (u8)(number >> 8));
    buf_append_u8(&call->key, (u8)number);
    return buf_str(&call->key);
}

str bucket_config_key(struct bucket_call *call)
{
    buf_clear(&call->key);
    buf_append_u8(&call->key, 0);
    buf_append_u8(&call->key, (u8)call->request->number);
    return buf_str(&call->key);
}

bool bucket_row_get(struct bucket_call *call, enum bucket_table table, str key, str *value)
{
    struct kv_row row;
    bool is_found = view_find(&call->view, (u8)table, key, &row);

    *value = is_found ? row.value : (str){0};
    return is_found;
}

static void note_change(struct bucket_call *call, enum bucket_table table, str key)
{
    struct bucket_state *state = &call->m->state;

    if (table != BUCKET_OBJECTS) return;
    state->is_cache = call->request->flags & BUCKET_FOR_CACHE;
    bucket_changes_note(&state->changes, key, call->view.now_us);
}

void bucket_row_put(struct bucket_call *call, enum bucket_table table, str key, str value)
{
    struct kv_row old;
    bool exists = view_find(&call->view, (u8)table, key, &old);

    bucket_usage_note(call->m, table, key, exists ? old.value : STR(""), value);
    view_put(&call->view, (u8)table, key, exists ? &old : NULL, value, 0, 0);
    note_change(call, table, key);
}

void bucket_row_remove(struct bucket_call *call, enum bucket_table table, str key)
{
    struct kv_row old;

    if (!view_find(&call->view, (u8)table, key, &old)) return;
    bucket_usage_note(call->m, table, key, old.value, STR(""));
    view_remove(&call->view, (u8)table, key, &old);
    note_change(call, table, key);
}

bool bucket_record_get(struct bucket_call *call, enum bucket_table table, str key,
                       struct object_record *out)
{
    str value;

    buf_clear(&call->record);
    if (!bucket_row_get(call, table, key, &value)) return false;
    buf_append_str(&call->record, value);
    if (object_record_decode(buf_str(&call->record), out)) return true;
    call->view.failed = ERR_CORRUPT;
    return false;
}

/* ---- Scans ---- */

struct scan {
    store_visit_fn visit;
    void *context;
    bool is_corrupt;
};

static bool visit_row(void *context, str key, str stored)
{
    struct scan *scan = context;
    struct kv_row row;

    scan->is_corrupt |= !head_decode(stored, &row);
    return !scan->is_corrupt && scan->visit(scan->context, key, row.value);
}

void bucket_scan(struct bucket_call *call, enum bucket_table table, str from, str to, u64 count,
                 store_visit_fn visit, void *context)
{
    struct scan scan = {visit, context, false};
    struct buf next = {0};

    call->reply.has_more = false;
    err e = kv_scan_range(call->m->kv, (u8)table, from, to, count, visit_row, &scan, &next,
                          &call->reply.has_more);
    if (e || scan.is_corrupt) call->view.failed = e ? e : ERR_CORRUPT;
    buf_done(&call->next);
    call->next = next;
}

void bucket_continue_in_next_partition(struct bucket_call *call)
{
    buf_append_str(&call->next, kv_span(call->m->kv)->to);
    call->reply.has_more = call->next.len > 0;
}

static bool append_value(void *out, str key, str value)
{
    (void)key;
    buf_append_str(out, value);
    return true;
}

void bucket_list_upload_parts(struct bucket_call *call, u16 after, u32 count, struct buf *out)
{
    assert(after <= OBJECT_PARTS_MAX);
    str to = str_copy(bucket_part_key(call, OBJECT_PARTS_MAX + 1));

    bucket_scan(call, BUCKET_UPLOAD_PARTS, bucket_part_key(call, after + 1), to,
                count | STORE_EXACT, append_value, out);
    str_free(&to);
    buf_clear(&call->next);
    call->reply.has_more = false;
}
