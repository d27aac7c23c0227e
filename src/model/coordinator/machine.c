/* The operations of replica/machine/machine.h: dispatch, and the checkpoint record. */
#include "base/hash.h"
#include "model/coordinator/backup.h"
#include "model/coordinator/coordinator_internal.h"
#include "model/coordinator/recovery.h"
#include "storage/store/store.h"

#define STATE_FORMAT     1
#define SCRATCH_KEEP_MAX (64 * KIB)

enum { READS = BIT(0), WRITES = BIT(1), NOT_SHARED = BIT(2) /* a share group refuses it */ };

static const struct handler {
    enum coordinator_status (*run)(struct coordinator_call *call);
    u8 uses;
} handlers[COORDINATOR_KINDS] = {
    [COORDINATOR_COMMIT] = {coordinator_commit, WRITES | NOT_SHARED},
    [COORDINATOR_FETCH] = {coordinator_fetch, READS},
    [COORDINATOR_DELETE_OFFSETS] = {coordinator_delete_offsets, WRITES},
    [COORDINATOR_FORGET_TOPIC] = {coordinator_forget_topic, WRITES},
    [COORDINATOR_JOIN] = {coordinator_join, WRITES | NOT_SHARED},
    [COORDINATOR_JOIN_RESULT] = {coordinator_join_result, READS},
    [COORDINATOR_SYNC] = {coordinator_sync, WRITES},
    [COORDINATOR_SYNC_RESULT] = {coordinator_sync_result, READS},
    [COORDINATOR_HEARTBEAT] = {coordinator_heartbeat, READS},
    [COORDINATOR_LEAVE] = {coordinator_leave, WRITES},
    [COORDINATOR_CONSUMER_HEARTBEAT] = {coordinator_consumer_heartbeat,
                                        READS | WRITES | NOT_SHARED},
    [COORDINATOR_MIXED_JOIN] = {coordinator_join, WRITES | NOT_SHARED},
    [COORDINATOR_MIXED_RESULT] = {coordinator_mixed_result, READS | WRITES},
    [COORDINATOR_ASSIGN] = {coordinator_assign, WRITES},
    [COORDINATOR_DESCRIBE] = {coordinator_describe, READS},
    [COORDINATOR_LIST] = {coordinator_list, READS},
    [COORDINATOR_DELETE] = {coordinator_delete, WRITES},
    [COORDINATOR_INIT_PRODUCER] = {coordinator_init_producer, WRITES},
    [COORDINATOR_ENLIST] = {coordinator_enlist, READS | WRITES},
    [COORDINATOR_END_TRANSACTION] = {coordinator_end_transaction, WRITES},
    [COORDINATOR_COMPLETE_TRANSACTION] = {coordinator_complete_transaction, WRITES},
    [COORDINATOR_DESCRIBE_TRANSACTION] = {coordinator_describe_transaction, READS},
    [COORDINATOR_LIST_TRANSACTIONS] = {coordinator_list_transactions, READS},
    [COORDINATOR_RESTORE_TRANSACTION] = {coordinator_restore_transaction, WRITES},
    [COORDINATOR_STAGE_OFFSETS] = {coordinator_stage_offsets, WRITES | NOT_SHARED},
    [COORDINATOR_SHARE_HEARTBEAT] = {coordinator_share_heartbeat, READS | WRITES},
    [COORDINATOR_SHARE_CONFIG] = {coordinator_share_config, READS},
    [COORDINATOR_SHARE_CHANGE] = {coordinator_share_change, WRITES},
    [COORDINATOR_SHARE_LIST] = {coordinator_share_list, READS},
    [COORDINATOR_END_STAGED] = {coordinator_end_staged, WRITES},
    [COORDINATOR_RESTORE_STAGED] = {coordinator_stage_offsets, WRITES},
};

static struct coordinator *mine(const struct machine *base)
{
    return CONTAINER_OF(base, struct coordinator, base);
}

/* ---- Requests ---- */

static enum coordinator_status run(struct coordinator_call *call)
{
    const struct coordinator_request *r = call->request;

    if (!r || !(handlers[r->kind].uses & (call->is_write ? WRITES : READS)))
        return COORDINATOR_MALFORMED;
    if (size_max(r->group.len, size_max(r->member.len, r->instance.len)) >
        COORDINATOR_NAME_BYTES_MAX)
        return COORDINATOR_NAME_TOO_LONG;
    call->group = coordinator_group_find(call->c, r->group);
    struct coordinator_group before = call->group ? call->group->is : (struct coordinator_group){0};
    if (before.type == COORDINATOR_SHARE && handlers[r->kind].uses & NOT_SHARED)
        return COORDINATOR_WRONG_TYPE;
    enum coordinator_status status = handlers[r->kind].run(call);
    const struct coordinator_group *after = call->group ? &call->group->is : &before;
    if (after->phase != before.phase || after->epoch != before.epoch ||
        after->roster != before.roster)
        call->flags |= COORDINATOR_WAKES;
    return status;
}

static void answer(struct coordinator_call *call, struct buf *out)
{
    enum coordinator_status status = run(call);

    coordinator_reply_encode(&(struct coordinator_reply){.status = (u8)status,
                                                         .flags = call->flags,
                                                         .epoch = call->epoch,
                                                         .member = buf_str(&call->member),
                                                         .body = reader_of(buf_str(&call->body))},
                             out);
    buf_done(&call->member);
    buf_done(&call->body);
    if (call->c->value.cap > SCRATCH_KEEP_MAX) buf_done(&call->c->value);
}

static err decode(const struct entry *e, struct coordinator_request *out)
{
    return e->op == ENTRY_COMMAND ? coordinator_request_decode(e->body, out) : ERR_MALFORMED;
}

/* A body of another format is meant for another model, and is refused like any malformed one. */
static bool is_newer(const struct entry *e)
{
    return e->op == ENTRY_COMMAND && e->body.len >= 2 && e->body.at[0] == COORDINATOR_FORMAT &&
           e->body.at[1] >= COORDINATOR_KINDS;
}

static bool newer(const struct machine *base, const struct entry *e, struct buf *name)
{
    (void)base;
    if (is_newer(e)) buf_printf(name, "request %u of the group coordinator", e->body.at[1]);
    return is_newer(e);
}

/* COORDINATOR_BYTES_MAX bounds the state, so consumers go on while the disks are full. */
static enum machine_growth growth(const struct machine *base, const struct entry *e)
{
    struct coordinator_request r;

    (void)base;
    if (decode(e, &r)) return GROWTH_ADDS;
    switch (r.kind) {
    case COORDINATOR_DELETE:
    case COORDINATOR_DELETE_OFFSETS:
    case COORDINATOR_FORGET_TOPIC:
    case COORDINATOR_END_TRANSACTION:
    case COORDINATOR_COMPLETE_TRANSACTION:
    case COORDINATOR_END_STAGED: return GROWTH_FREES;
    default: return GROWTH_BOUNDED;
    }
}

static err apply(struct machine *base, const struct entry *e, u64 ver, struct buf *out)
{
    struct coordinator *c = mine(base);
    struct coordinator_request request;

    (void)ver;
    if (is_newer(e)) return ERR_UNSUPPORTED;
    c->clock = u64_max(c->clock, e->hlc);
    if (e->op == ENTRY_TICK) return coordinator_timeouts_apply(c, e->body);
    answer(&(struct coordinator_call){.c = c,
                                      .request = decode(e, &request) ? NULL : &request,
                                      .is_write = true,
                                      .time_us = coordinator_time_us(c),
                                      .seed = e->seed},
           out);
    return OK;
}

static bool read_direct(struct machine *base, const struct entry *e, u64 now_us, u64 seed,
                        struct buf *out)
{
    struct coordinator *c = mine(base);
    struct coordinator_request request;

    (void)seed;
    answer(&(struct coordinator_call){.c = c,
                                      .request = decode(e, &request) ? NULL : &request,
                                      .time_us = u64_max(now_us + c->ahead_us,
                                                         coordinator_time_us(c))},
           out);
    return true;
}

static err read(struct machine *base, const struct entry *e, u64 now_us, u64 seed, struct buf *out,
                bool *need_tick)
{
    *need_tick = false;
    read_direct(base, e, now_us, seed, out);
    return OK;
}

static bool may_expire(const struct machine *base)
{
    return mine(base)->group_count || mine(base)->row_count;
}

static void find_maintenance(const struct machine *base, const struct machine_look *look,
                             struct buf *body)
{
    coordinator_timeouts_find(mine(base), look, body);
}

/* ---- State ---- */

static void machine_free(struct machine *base)
{
    struct coordinator *c = mine(base);

    coordinator_clear(c);
    buf_done(&c->key);
    buf_done(&c->value);
    mem_free(c);
}

static void state_encode(const struct machine *base, struct buf *out)
{
    buf_append_u8(out, STATE_FORMAT);
    buf_append_u64(out, mine(base)->clock);
    buf_append_u64(out, mine(base)->ahead_us);
}

static err state_decode(struct machine *base, str bytes)
{
    struct coordinator *c = mine(base);
    struct reader r = reader_of(bytes);

    c->clock = c->ahead_us = 0;
    if (bytes.len) {
        if (reader_u8(&r) != STATE_FORMAT) return ERR_UNSUPPORTED;
        c->clock = reader_u64(&r);
        c->ahead_us = reader_u64(&r);
    }
    return reader_end(&r) ? ERR_MALFORMED : coordinator_load(c);
}

static err digest(struct machine *base, u64 *out)
{
    struct coordinator *c = mine(base);
    u64 rows = 0;
    err e = store_digest_keys(c->store, c->keyspace, &rows);

    *out = hash_mix(hash_mix(hash_mix(rows, c->clock), c->ahead_us), c->bytes);
    return e;
}

static u64 clock_hlc(const struct machine *base) { return mine(base)->clock; }

static u64 ahead_us(const struct machine *base) { return mine(base)->ahead_us; }

static u64 bytes(const struct machine *base) { return mine(base)->bytes; }

static void backup_begin(const struct machine *base, struct buf *state, u64 *rows)
{
    (void)state;
    *rows = mine(base)->offset_count + coordinator_transaction_rows_in_backup(mine(base));
}

static const struct machine_maintenance_ops maintenance_ops = {
    .is_possible = may_expire,
    .find = find_maintenance,
};

static const struct machine_backup_ops backup_ops = {
    .begin = backup_begin,
    .row = coordinator_backup_row,
};

static const struct machine_ops coordinator_ops = {
    .free = machine_free,
    .state_encode = state_encode,
    .state_decode = state_decode,
    .digest = digest,
    .clock_hlc = clock_hlc,
    .apply = apply,
    .read = read,
    .growth = growth,
    .pinned_bytes = bytes,
    .maintenance = &maintenance_ops,
    .backup = &backup_ops,
    .requests.newer = newer,
    .reads.direct = read_direct,
    .ahead_us = ahead_us,
    .bytes = bytes,
    .loss.recount = coordinator_repair,
    .check = coordinator_check,
};

struct machine *coordinator_machine_new(struct store *store, u32 keyspace)
{
    struct coordinator *c = mem_zalloc(sizeof *c);

    c->base.ops = &coordinator_ops;
    c->store = store;
    c->keyspace = keyspace;
    list_init(&c->occupied);
    list_init(&c->unfinished);
    return &c->base;
}

bool coordinator_machine_is_settled(const struct machine *base)
{
    return base->ops == &coordinator_ops && list_is_empty(&mine(base)->unfinished);
}
