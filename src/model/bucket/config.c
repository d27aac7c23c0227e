/* What concerns the whole bucket: its CORS and lifecycle rules, and closing it before a drop. */
#include "model/bucket/bucket_internal.h"

enum bucket_status bucket_get_config(struct bucket_call *call)
{
    str value;

    if (call->request->name.len) return BUCKET_MALFORMED;
    bucket_row_get(call, BUCKET_CONFIGS, bucket_config_key(call), &value);
    buf_append_str(&call->record, value);
    return BUCKET_OK;
}

enum bucket_status bucket_set_config(struct bucket_call *call)
{
    if (call->request->name.len) return BUCKET_MALFORMED;
    if (call->request->record.len)
        bucket_row_put(call, BUCKET_CONFIGS, bucket_config_key(call), call->request->record);
    else
        bucket_row_remove(call, BUCKET_CONFIGS, bucket_config_key(call));
    return BUCKET_OK;
}

enum bucket_status bucket_close(struct bucket_call *call)
{
    struct bucket_state *state = &call->m->state;
    struct kv_db_stats objects;

    kv_db_stats(call->m->kv, BUCKET_OBJECTS, &objects);
    if (objects.keys) return BUCKET_NOT_EMPTY;
    state->is_cache = false;
    if (!MUTANT(bucket_dropped_while_open))
        state->closed_epoch = u64_max(state->closed_epoch, call->request->epoch);
    bucket_continue_in_next_partition(call);
    return BUCKET_OK;
}
