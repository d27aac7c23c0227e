/* The operations of replica/machine/machine.h: dispatch, the checkpoint record, splits and merges. */
#include "model/bucket/machine.h"

#include "base/codec.h"
#include "base/hash.h"
#include "model/bucket/bucket_internal.h"
#include "model/kv/segments.h"
#include "storage/store/gaps.h"

#define STATE_FORMAT 2
#define LOSS_TICK    STR("loss") /* and the term:u64 */

enum {
    NAMES_OBJECT = BIT(0), /* `name` must be the name of an object */
    NEEDS_OPEN = BIT(1), /* a closed partition refuses it: a new bucket may have its name by now */
    TAKES_BLOB = BIT(2), /* a refusal kills the pending blob */
    FREES_SPACE = BIT(3),
    IS_BOUNDED = BIT(4), /* GROWTH_BOUNDED */
};

static const struct handler {
    bucket_handler *run;
    u8 traits;
} handlers[BUCKET_OPS] = {
    [BUCKET_GET] = {bucket_get, NAMES_OBJECT | NEEDS_OPEN},
    [BUCKET_GET_BLOB] = {bucket_get_blob, NAMES_OBJECT},
    [BUCKET_GET_UPLOAD] = {bucket_get_upload, NAMES_OBJECT | NEEDS_OPEN},
    [BUCKET_GET_CONFIG] = {bucket_get_config, NEEDS_OPEN},
    [BUCKET_LIST] = {bucket_list, NEEDS_OPEN},
    [BUCKET_LIST_GARBAGE] = {bucket_list_garbage, 0},
    [BUCKET_LIST_CHANGES] = {bucket_list_changes, NEEDS_OPEN},
    [BUCKET_BEGIN_BLOB] = {bucket_begin_blob, NAMES_OBJECT | NEEDS_OPEN},
    [BUCKET_EXTEND_BLOB] = {bucket_extend_blob, NAMES_OBJECT},
    [BUCKET_ABANDON_BLOB] = {bucket_abandon_blob, NAMES_OBJECT | FREES_SPACE},
    [BUCKET_EXPIRE_BLOB] = {bucket_expire_blob, NAMES_OBJECT | FREES_SPACE},
    [BUCKET_FORGET_BLOB] = {bucket_forget_blob, NAMES_OBJECT | FREES_SPACE},
    [BUCKET_HOLD_BLOBS] = {bucket_hold_blobs, NAMES_OBJECT | IS_BOUNDED},
    [BUCKET_HOLD_ALL] = {bucket_hold_all, IS_BOUNDED},
    [BUCKET_RESTORE_BLOB] = {bucket_restore_blob, NAMES_OBJECT},
    [BUCKET_PUT] = {bucket_put, NAMES_OBJECT | NEEDS_OPEN | TAKES_BLOB},
    [BUCKET_APPEND] = {bucket_append, NAMES_OBJECT | NEEDS_OPEN | TAKES_BLOB},
    [BUCKET_DELETE] = {bucket_delete, NAMES_OBJECT | NEEDS_OPEN | FREES_SPACE},
    [BUCKET_UPDATE] = {bucket_update, NAMES_OBJECT | NEEDS_OPEN},
    [BUCKET_CREATE_UPLOAD] = {bucket_create_upload, NAMES_OBJECT | NEEDS_OPEN},
    [BUCKET_PUT_PART] = {bucket_put_part, NAMES_OBJECT | NEEDS_OPEN | TAKES_BLOB},
    [BUCKET_COMPLETE] = {bucket_complete, NAMES_OBJECT | NEEDS_OPEN | IS_BOUNDED},
    [BUCKET_ABORT] = {bucket_abort, NAMES_OBJECT | NEEDS_OPEN | FREES_SPACE},
    [BUCKET_SET_CONFIG] = {bucket_set_config, NEEDS_OPEN | FREES_SPACE},
    [BUCKET_CLOSE] = {bucket_close, FREES_SPACE},
    [BUCKET_RESTORE_ROW] = {bucket_restore_row, NEEDS_OPEN},
    [BUCKET_WATCH] = {bucket_watch, NEEDS_OPEN | FREES_SPACE}, /* also while the disks are full */
};

static struct bucket_machine *mine(const struct machine *base)
{
    return CONTAINER_OF(base, struct bucket_machine, base);
}

/* ---- Requests ---- */

static bool decode(const struct entry *e, struct bucket_request *out)
{
    return e->op == ENTRY_COMMAND && bucket_request_decode(e->body, out) && handlers[out->op].run;
}

/* In a replay over lost rows (replica/part/lost_rows.c), a request can harm only its own object.
 * But a commit that has lost its upload would leave an outdated object, and so ends the replay. */
static enum bucket_status run_over_gaps(struct bucket_call *call, const struct handler *h)
{
    const struct bucket_request *r = call->request;
    struct kv *kv = call->m->kv;
    bool is_skipped = (r->condition || r->op == BUCKET_APPEND) &&
                      store_is_unknown(kv->store, kv_keyspace_of(&kv->dbs[BUCKET_OBJECTS], r->name),
                                       r->name);
    enum bucket_status status = is_skipped ? BUCKET_NO_OBJECT : h->run(call);
    bool is_commit = r->op == BUCKET_COMPLETE ||
                     (status == BUCKET_NOT_PENDING && h->traits & TAKES_BLOB);

    if (status && is_commit && store_has_read_gap(kv->store)) return status;
    if (is_skipped) store_count_skipped_write(kv->store);
    if (is_skipped && r->op == BUCKET_COMPLETE) bucket_abort(call);
    if (status && h->traits & TAKES_BLOB) bucket_abandon_blob(call);
    store_guard_gaps(kv->store);
    return status;
}

static enum bucket_status run(struct bucket_call *call)
{
    const struct bucket_request *r = call->request;
    const struct handler *h = &handlers[r->op];

    if (bucket_op_is_read(r->op) == call->view.applying) return BUCKET_MALFORMED;
    if (h->traits & NAMES_OBJECT && !bucket_is_object_name(r->name)) return BUCKET_MALFORMED;
    if (h->traits & NEEDS_OPEN && r->epoch <= call->m->state.closed_epoch) return BUCKET_CLOSED;
    if (h->traits & NAMES_OBJECT && store_unguard_gaps(call->m->kv->store))
        return run_over_gaps(call, h);
    enum bucket_status status = h->run(call);
    if (status && h->traits & TAKES_BLOB) bucket_abandon_blob(call);
    return status;
}

/* A session keeps only a short reply for a request that comes again. */
static void shorten_record(struct bucket_call *call)
{
    struct object_record record;

    buf_clear(&call->value);
    if (!object_record_decode(call->reply.record, &record)) return;
    record.headers = record.tags = (str){0};
    object_record_append(&record, &call->value);
    call->reply.record = buf_str(&call->value);
}

static err answer(struct bucket_call *call, const struct entry *e, struct buf *out)
{
    struct buf *buffers[] = {&call->record, &call->blob, &call->list,
                             &call->next,   &call->key,  &call->value};
    struct bucket_request request;

    call->request = &request;
    call->reply.status = (u8)(decode(e, &request) ? run(call) : BUCKET_MALFORMED);
    call->request = NULL;
    call->reply.record = buf_str(&call->record);
    call->reply.blob = buf_str(&call->blob);
    call->reply.list = buf_str(&call->list);
    call->reply.next = buf_str(&call->next);
    if (call->view.applying) shorten_record(call);
    view_end(&call->view);
    if (!call->view.failed) bucket_reply_append(&call->reply, out);
    for (size_t i = 0; i < ARRAY_LEN(buffers); i++) buf_done(buffers[i]);
    return call->view.failed;
}

static bool is_newer(const struct entry *e)
{
    return e->op == ENTRY_COMMAND && e->body.len >= 2 && e->body.at[0] == BUCKET_FORMAT &&
           (e->body.at[1] >= BUCKET_OPS || !handlers[e->body.at[1]].run);
}

static bool newer(const struct machine *base, const struct entry *e, struct buf *name)
{
    (void)base;
    if (is_newer(e)) buf_printf(name, "request %u of a bucket", e->body.at[1]);
    return is_newer(e);
}

static void apply_loss(struct bucket_state *state, str tick, u64 now_us)
{
    struct reader r = reader_of(tick);

    if (!str_equal(reader_str(&r, LOSS_TICK.len), LOSS_TICK)) return;
    state->has_lost_entries = true;
    state->loss_term = reader_u64(&r);
    state->loss_us = now_us;
    bucket_changes_forget(&state->changes, now_us);
}

static err apply(struct machine *base, const struct entry *e, u64 ver, struct buf *out)
{
    struct bucket_call call = {.m = mine(base)};
    u64 ahead_us;

    if (is_newer(e)) return ERR_UNSUPPORTED;
    view_begin_entry(&call.view, call.m->kv, e->hlc, ver, e->seed);
    if (e->op != ENTRY_TICK) return answer(&call, e, out);
    apply_loss(&call.m->state, e->body, call.view.now_us);
    err failed = entry_tells_ahead(e->body, &ahead_us) ? view_tick(&call.view, e->body) : OK;
    view_end(&call.view);
    return failed;
}

static err read(struct machine *base, const struct entry *e, u64 now_us, u64 seed, struct buf *out,
                bool *need_tick)
{
    struct bucket_call call = {.m = mine(base)};

    *need_tick = false;
    view_begin_read(&call.view, call.m->kv, now_us, seed);
    return answer(&call, e, out);
}

static bool covers(const struct machine *base, const struct entry *e)
{
    struct bucket_request r;

    return !decode(e, &r) || kv_has_key(mine(base)->kv, r.name);
}

static void keys(const struct machine *base, const struct entry *e, bool is_read, machine_key_fn fn,
                 void *context)
{
    struct bucket_request r;

    (void)base, (void)is_read;
    if (decode(e, &r) && r.name.len) fn(context, r.name);
}

static u64 fetch(struct machine *base, const struct entry *e)
{
    struct kv *kv = mine(base)->kv;
    struct bucket_request r;

    if (!decode(e, &r) || !kv_has_key(kv, r.name)) return 0;
    if (r.op != BUCKET_GET && r.op != BUCKET_PUT && r.op != BUCKET_DELETE) return 0;
    u64 ticket = kv_fetch(kv, BUCKET_OBJECTS, r.name);
    if (r.op == BUCKET_GET && !(r.flags & BUCKET_WITH_BLOB)) return ticket;
    return u64_max(ticket, kv_fetch(kv, BUCKET_BODIES, r.name));
}

static enum machine_growth growth(const struct machine *base, const struct entry *e)
{
    struct bucket_request r;
    u8 traits = decode(e, &r) ? handlers[r.op].traits : 0;

    (void)base;
    if (traits & FREES_SPACE) return GROWTH_FREES;
    return traits & IS_BOUNDED ? GROWTH_BOUNDED : GROWTH_ADDS;
}

static void note_loss(const struct machine *base, u64 term, struct buf *tick_body)
{
    if (term <= mine(base)->state.loss_term) return;
    buf_append_str(tick_body, LOSS_TICK);
    buf_append_u64(tick_body, term);
}

/* ---- State ---- */

static void state_fields(struct codec c, struct bucket_state *state)
{
    u8 format = STATE_FORMAT;

    CODEC_FIXED(c, format);
    codec_require(c, format == STATE_FORMAT);
    CODEC_FIXED(c, state->closed_epoch);
    codec_bool(c, &state->has_lost_entries);
    CODEC_FIXED(c, state->holds);
    CODEC_FIXED(c, state->loss_term);
    CODEC_FIXED(c, state->loss_us);
    codec_bool(c, &state->is_cache);
    bucket_changes_fields(c, &state->changes);
}

static void state_encode(const struct machine *base, struct buf *out)
{
    state_fields((struct codec){.out = out}, &mine(base)->state);
    kv_state_encode(mine(base)->kv, out);
}

static err state_decode(struct machine *base, str bytes)
{
    struct bucket_machine *m = mine(base);
    struct reader r = reader_of(bytes);

    buf_done(&m->state.changes.names);
    bucket_usage_reset(m);
    m->state = (struct bucket_state){0};
    if (bytes.len) state_fields((struct codec){.in = &r}, &m->state);
    return r.bad ? ERR_UNSUPPORTED : kv_state_decode(m->kv, reader_str(&r, reader_left(&r)));
}

static err recount(struct machine *base)
{
    err e = bucket_delete_incomplete(mine(base));

    return e ? e : kv_recount(mine(base)->kv);
}

static err digest(struct machine *base, u64 *out)
{
    struct buf state = {0};
    err e = kv_digest(mine(base)->kv, out);

    state_fields((struct codec){.out = &state}, &mine(base)->state);
    if (!e) *out = hash_mix(*out, hash64(buf_bytes(&state), state.len));
    buf_done(&state);
    return e;
}

static u64 clock_hlc(const struct machine *base) { return kv_clock_hlc(mine(base)->kv); }

static u64 ahead_us(const struct machine *base) { return kv_ahead_us(mine(base)->kv); }

static u64 bytes(const struct machine *base) { return kv_bytes(mine(base)->kv); }

static u64 count_rows(const struct machine *base, enum bucket_table table)
{
    struct kv_db_stats stats;

    kv_db_stats(mine(base)->kv, (u8)table, &stats);
    return stats.keys;
}

/* The entries of a cache would be restored as objects, so its backup has only the rules. */
static void backup_begin(const struct machine *base, struct buf *state, u64 *rows)
{
    if (!mine(base)->state.is_cache) {
        kv_backup_begin(mine(base)->kv, state, rows);
        return;
    }
    kv_backup_add_db(mine(base)->kv, BUCKET_CONFIGS, state);
    *rows = count_rows(base, BUCKET_CONFIGS);
}

static void machine_free(struct machine *base)
{
    bucket_usage_reset(mine(base));
    kv_free(mine(base)->kv);
    buf_done(&mine(base)->state.changes.names);
    mem_free(mine(base));
}

/* ---- Splits and merges ---- */

static const struct span *span(const struct machine *base) { return kv_span(mine(base)->kv); }

static bool is_unbounded(const struct machine *base) { return kv_is_unbounded(mine(base)->kv); }

static void set_slots(struct machine *base, u16 first, u16 last)
{
    kv_set_slots(mine(base)->kv, first, last);
}

static bool can_split(const struct machine *base, u16 slot, str key)
{
    return bucket_is_object_name(key) && kv_can_split(mine(base)->kv, slot, key);
}

static err split(struct machine *base, u16 slot, str key, u32 block_first, u32 block_count,
                 struct buf *child_state, struct store_extents *child_extents)
{
    struct bucket_state child = mine(base)->state;

    bucket_usage_reset(mine(base));
    child.loss_term = 0; /* the new partition has terms of its own */
    state_fields((struct codec){.out = child_state}, &child);
    return kv_split(mine(base)->kv, slot, key, block_first, block_count, child_state,
                    child_extents);
}

static err middle(const struct machine *base, struct buf *key)
{
    struct object_id id;
    err e = kv_middle(mine(base)->kv, key);
    str name = bucket_key_name(buf_str(key), &id);

    buf_truncate(key, can_split(base, 0, name) ? name.len : 0);
    return e;
}

static bool can_merge(const struct machine *left, const struct machine *right)
{
    return kv_can_merge(mine(left)->kv, mine(right)->kv);
}

static void merge(struct machine *left, const struct machine *right, u64 ver, u8 apply_ver)
{
    struct bucket_state *state = &mine(left)->state;
    const struct bucket_state *other = &mine(right)->state;
    (void)apply_ver;

    bucket_usage_reset(mine(left));
    kv_merge(mine(left)->kv, mine(right)->kv, ver);
    state->closed_epoch = u64_max(state->closed_epoch, other->closed_epoch);
    state->has_lost_entries |= other->has_lost_entries;
    state->loss_us = u64_max(state->loss_us, other->loss_us);
    state->is_cache |= other->is_cache;
    bucket_changes_merge(&state->changes, &other->changes);
    for (u32 i = 0; i < BUCKET_HOLDS; i++)
        if (other->holds[i].id) bucket_holds_add(state, other->holds[i]);
}

static const struct machine_sharding_ops sharding_ops = {
    .span = span,
    .covers = covers,
    .is_unbounded = is_unbounded,
    .set_slots = set_slots,
    .can_split = can_split,
    .split = split,
    .middle = middle,
    .can_merge = can_merge,
    .merge = merge,
};

static const struct machine_backup_ops backup_ops = {
    .begin = backup_begin,
    .row = bucket_backup_row,
};

static const struct machine_ops bucket_ops = {
    .free = machine_free,
    .state_encode = state_encode,
    .state_decode = state_decode,
    .digest = digest,
    .clock_hlc = clock_hlc,
    .apply = apply,
    .read = read,
    .growth = growth,
    .sharding = &sharding_ops,
    .backup = &backup_ops,
    .requests.newer = newer,
    .requests.keys = keys,
    .requests.fetch = fetch,
    .loss.recount = recount,
    .loss.note = note_loss,
    .ahead_us = ahead_us,
    .bytes = bytes,
    .usage = bucket_usage,
    .check = bucket_check,
    .is_preemptible = true,
    .is_movable = true,
};

struct machine *bucket_machine_new(struct store *store, u32 keyspace_first, u32 keyspace_count)
{
    struct bucket_machine *m = mem_zalloc(sizeof *m);

    m->base.ops = &bucket_ops;
    m->kv = kv_new(store, &(struct kv_options){.span.by_key = true,
                                               .keyspace_first = keyspace_first,
                                               .keyspace_count = keyspace_count});
    return &m->base;
}

struct kv *bucket_machine_kv(const struct machine *m)
{
    return m->ops == &bucket_ops ? mine(m)->kv : NULL;
}

bool bucket_machine_counts(const struct machine *m, struct bucket_counts *out)
{
    if (m->ops != &bucket_ops) return false;
    *out = (struct bucket_counts){count_rows(m, BUCKET_OBJECTS), count_rows(m, BUCKET_UPLOADS),
                                  count_rows(m, BUCKET_GARBAGE)};
    return true;
}
