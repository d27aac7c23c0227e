/* The life of a blob. A blob with a garbage row is pending or dead, and any other is live. */
#include "model/bucket/bucket_internal.h"

#define GARBAGE_BYTES     17
#define GARBAGE_SCAN_ROWS 1024
#define GARBAGE_DUE_MAX   64 /* in one reply */

struct garbage {
    u8 state;
    u64 since_us; /* the lease or the delay runs from then */
    u64 died_us;
};

static struct garbage garbage_of(str value)
{
    struct reader r = reader_of(value);
    struct garbage g = {.state = reader_u8(&r)};

    g.since_us = reader_u64(&r);
    g.died_us = reader_u64(&r);
    return g;
}

static struct garbage get_garbage(struct bucket_call *call, const struct object_id *id)
{
    str value;

    bucket_row_get(call, BUCKET_GARBAGE, bucket_key(call, id), &value);
    return garbage_of(value);
}

static void put_garbage(struct bucket_call *call, const struct object_id *id, enum blob_state state,
                        u64 died_us)
{
    u8 value[GARBAGE_BYTES] = {(u8)state};

    put_u64(value + 1, call->view.now_us);
    put_u64(value + 9, died_us);
    bucket_row_put(call, BUCKET_GARBAGE, bucket_key(call, id), str_from(value, sizeof value));
}

static bool is_pending(struct bucket_call *call)
{
    return get_garbage(call, &call->request->id).state == BLOB_PENDING;
}

static void put_blob(struct bucket_call *call)
{
    bucket_row_put(call, BUCKET_BLOBS, bucket_key(call, &call->request->id), call->request->blob);
}

bool bucket_blob_state(struct bucket_call *call, const struct object_id *id, enum blob_state *out)
{
    str value;

    *out = get_garbage(call, id).state;
    return bucket_row_get(call, BUCKET_BLOBS, bucket_key(call, id), &value);
}

enum bucket_status bucket_blob_check(struct bucket_call *call, struct blob_record *out)
{
    if (!blob_record_decode(call->request->blob, out)) return BUCKET_MALFORMED;
    if (out->is_inline || MUTANT(blob_committed_after_expiry)) return BUCKET_OK;
    return is_pending(call) ? BUCKET_OK : BUCKET_NOT_PENDING;
}

void bucket_blob_publish(struct bucket_call *call)
{
    put_blob(call);
    bucket_row_remove(call, BUCKET_GARBAGE, bucket_key(call, &call->request->id));
}

void bucket_blob_kill(struct bucket_call *call, const struct object_id *id)
{
    put_garbage(call, id, BLOB_DEAD, call->view.now_us);
}

/* ---- Writers ---- */

static bool has_chunked_blob(const struct bucket_call *call)
{
    struct blob_record blob;

    return blob_record_decode(call->request->blob, &blob) && !blob.is_inline;
}

static enum bucket_status put_pending(struct bucket_call *call)
{
    if (!has_chunked_blob(call)) return BUCKET_MALFORMED;
    put_blob(call);
    put_garbage(call, &call->request->id, BLOB_PENDING, 0);
    return BUCKET_OK;
}

enum bucket_status bucket_begin_blob(struct bucket_call *call)
{
    enum blob_state state;

    return bucket_blob_state(call, &call->request->id, &state) ? BUCKET_NOT_PENDING
                                                               : put_pending(call);
}

enum bucket_status bucket_extend_blob(struct bucket_call *call)
{
    return is_pending(call) ? put_pending(call) : BUCKET_NOT_PENDING;
}

enum bucket_status bucket_abandon_blob(struct bucket_call *call)
{
    if (!is_pending(call)) return BUCKET_NOT_PENDING;
    bucket_blob_kill(call, &call->request->id);
    return BUCKET_OK;
}

enum bucket_status bucket_restore_blob(struct bucket_call *call)
{
    if (!has_chunked_blob(call)) return BUCKET_MALFORMED;
    if (!is_pending(call)) return BUCKET_NOT_PENDING;
    bucket_blob_publish(call);
    return BUCKET_OK;
}

/* ---- Readers ---- */

enum bucket_status bucket_get_blob(struct bucket_call *call)
{
    str value;

    call->reply.number = get_garbage(call, &call->request->id).state;
    if (!bucket_row_get(call, BUCKET_BLOBS, bucket_key(call, &call->request->id), &value))
        return call->m->state.has_lost_entries ? BUCKET_BLOB_UNSURE : BUCKET_NO_BLOB;
    buf_append_str(&call->blob, value);
    return BUCKET_OK;
}

enum bucket_status bucket_hold_blobs(struct bucket_call *call)
{
    str ids = call->request->list;
    struct object_id id;

    if (ids.len % sizeof id || ids.len > OBJECT_PARTS_MAX * sizeof id) return BUCKET_MALFORMED;
    for (size_t at = 0; at < ids.len; at += sizeof id) {
        mem_copy(&id, ids.at + at, sizeof id);
        struct garbage g = get_garbage(call, &id);
        if (g.state == BLOB_DEAD) put_garbage(call, &id, BLOB_DEAD, g.died_us);
    }
    return BUCKET_OK;
}

/* Without a free slot, the hold widens the one that was renewed least recently. */
void bucket_holds_add(struct bucket_state *state, struct bucket_hold hold)
{
    struct bucket_hold *slot = &state->holds[0];

    for (u32 i = 1; i < BUCKET_HOLDS && slot->id != hold.id; i++)
        if (state->holds[i].id == hold.id || state->holds[i].renewed_us < slot->renewed_us)
            slot = &state->holds[i];
    if (slot->id) hold.from_us = u64_min(hold.from_us, slot->from_us);
    hold.renewed_us = u64_max(hold.renewed_us, slot->renewed_us);
    *slot = hold;
}

enum bucket_status bucket_hold_all(struct bucket_call *call)
{
    struct bucket_state *state = &call->m->state;
    u64 now_us = call->view.now_us;

    if (!call->request->number) return BUCKET_MALFORMED;
    for (u32 i = 0; i < BUCKET_HOLDS; i++)
        if (state->holds[i].renewed_us + call->request->delay_us < now_us)
            state->holds[i] = (struct bucket_hold){0};
    bucket_holds_add(state, (struct bucket_hold){call->request->number, now_us, now_us});
    bucket_continue_in_next_partition(call);
    return BUCKET_OK;
}

/* ---- The garbage collector ---- */

static u64 due_us(const struct bucket_call *call, struct garbage g)
{
    const struct bucket_hold *holds = call->m->state.holds;
    u64 since_us = g.since_us;

    for (u32 i = 0; i < BUCKET_HOLDS && g.state == BLOB_DEAD; i++)
        if (g.died_us >= holds[i].from_us) since_us = u64_max(since_us, holds[i].renewed_us);
    return since_us + call->request->delay_us;
}

/* While disks are full, a dead blob that no reader or backup holds is due after the shorter delay. */
static u64 early_due_us(const struct bucket_call *call, struct garbage g)
{
    const struct bucket_hold *holds = call->m->state.holds;
    u64 due = g.died_us + call->request->number;

    if (!call->request->number || g.state != BLOB_DEAD || g.since_us != g.died_us)
        return UINT64_MAX;
    for (u32 i = 0; i < BUCKET_HOLDS; i++)
        if (holds[i].id && g.died_us >= holds[i].from_us)
            due = u64_max(due, holds[i].renewed_us + call->request->delay_us);
    return due;
}

struct garbage_scan {
    struct bucket_call *call;
    u32 count;
};

static bool visit_garbage(void *context, str key, str value)
{
    struct garbage_scan *scan = context;
    struct bucket_call *call = scan->call;
    struct garbage g = garbage_of(value);
    struct bucket_entry entry = {.state = g.state};
    u64 due = u64_min(due_us(call, g), early_due_us(call, g));

    if (due > call->view.now_us) {
        call->reply.number = u64_min(call->reply.number, due - call->view.now_us);
        return true;
    }
    entry.name = bucket_key_name(key, &entry.id);
    bucket_entry_append(&entry, &call->list);
    return ++scan->count < GARBAGE_DUE_MAX;
}

enum bucket_status bucket_list_garbage(struct bucket_call *call)
{
    call->reply.number = call->request->delay_us;
    bucket_scan(call, BUCKET_GARBAGE, call->request->name, kv_span(call->m->kv)->to,
                GARBAGE_SCAN_ROWS, visit_garbage, &(struct garbage_scan){call, 0});
    return BUCKET_OK;
}

enum bucket_status bucket_expire_blob(struct bucket_call *call)
{
    struct garbage g = get_garbage(call, &call->request->id);

    return due_us(call, g) <= call->view.now_us ? bucket_abandon_blob(call) : BUCKET_OK;
}

enum bucket_status bucket_forget_blob(struct bucket_call *call)
{
    const struct object_id *id = &call->request->id;

    if (get_garbage(call, id).state != BLOB_DEAD) return BUCKET_NO_BLOB;
    bucket_row_remove(call, BUCKET_BLOBS, bucket_key(call, id));
    bucket_row_remove(call, BUCKET_GARBAGE, bucket_key(call, id));
    return BUCKET_OK;
}
