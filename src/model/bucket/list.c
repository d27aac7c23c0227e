/* Listings of objects, uploads and blobs. A common prefix costs one seek, whatever lies under it. */
#include "model/bucket/bucket_internal.h"

#define ENTRIES_MAX     1024
#define SEEKS_MAX       128
#define REPLY_BYTES_MAX (512 * KIB)

struct listing {
    struct bucket_call *call;
    u32 left;
    struct buf common_prefix; /* at which the latest scan stopped; empty: none */
};

/* Only the repair and the check list blobs, and they need no inline bytes. */
static bool put_summary(struct bucket_call *call, str value)
{
    struct object_record object;
    struct blob_record blob;

    buf_clear(&call->value);
    if (call->request->number == BUCKET_BLOBS) {
        if (!blob_record_decode(value, &blob) || blob.is_inline) return false;
        buf_append_str(&call->value, value);
        return true;
    }
    if (!object_record_decode(value, &object)) return false;
    object.headers = (str){0};
    if (!(call->request->flags & BUCKET_WITH_TAGS)) object.tags = (str){0};
    object_record_append(&object, &call->value);
    return true;
}

static bool visit(void *context, str key, str value)
{
    struct listing *l = context;
    struct bucket_call *call = l->call;
    struct bucket_entry entry = {0};

    l->left--;
    entry.name = bucket_key_name(key, &entry.id);
    str common = bucket_common_prefix(entry.name, call->request->prefix, call->request->delimiter);
    if (common.len) {
        buf_append_str(&l->common_prefix, common);
        bucket_entry_append(&(struct bucket_entry){.is_prefix = true, .name = common}, &call->list);
        return false;
    }
    if (put_summary(call, value)) {
        entry.record = buf_str(&call->value);
        bucket_entry_append(&entry, &call->list);
    }
    return call->list.len < REPLY_BYTES_MAX;
}

/* Scans from call->next, and moves it on. True: the scan stopped at a common prefix. */
static bool scan_once(struct listing *l, str end)
{
    struct bucket_call *call = l->call;
    str from = str_copy(buf_str(&call->next));

    buf_clear(&l->common_prefix);
    bucket_scan(call, (enum bucket_table)call->request->number, from, end, l->left, visit, l);
    str_free(&from);
    if (!l->common_prefix.len) return false;
    buf_clear(&call->next);
    call->reply.has_more = bucket_key_after_prefix(buf_str(&l->common_prefix), &call->next);
    return true;
}

static bool is_before(str key, str end) { return !end.len || str_compare(key, end) < 0; }

enum bucket_status bucket_list(struct bucket_call *call)
{
    const struct bucket_request *r = call->request;
    struct listing l = {.call = call, .left = (u32)u64_min(r->limit, ENTRIES_MAX)};
    struct buf end = {0};

    if (r->number != BUCKET_OBJECTS && r->number != BUCKET_UPLOADS && r->number != BUCKET_BLOBS)
        return BUCKET_MALFORMED;
    if (!l.left || str_compare(r->name, r->prefix) < 0) return BUCKET_MALFORMED;
    if (r->flags & BUCKET_IF_COMPLETE && call->m->state.has_lost_entries) return BUCKET_BLOB_UNSURE;
    call->reply.number = call->view.now_us;
    bucket_key_after_prefix(r->prefix, &end);
    buf_append_str(&call->next, r->name);
    for (u32 seeks = 0; is_before(buf_str(&call->next), buf_str(&end)); seeks++) {
        if (!l.left || seeks == SEEKS_MAX || !kv_has_key(call->m->kv, buf_str(&call->next))) break;
        if (!scan_once(&l, buf_str(&end)) || !call->reply.has_more) break;
    }
    call->reply.has_more &= is_before(buf_str(&call->next), buf_str(&end));
    buf_done(&l.common_prefix);
    buf_done(&end);
    return BUCKET_OK;
}
