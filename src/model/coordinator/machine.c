/* The operations of replica/machine/machine.h: dispatch, and the checkpoint record. */
#include "base/codec.h"
#include "base/hash.h"
#include "model/coordinator/backup.h"
#include "model/coordinator/coordinator_internal.h"
#include "model/coordinator/recovery.h"
#include "storage/store/gaps.h"

#define STATE_FORMAT       1
#define STATE_FORMAT_PAGED 2
#define PAGE_GROUPS        64
#define CACHE_BYTES        (2 * MIB)
#define SCRATCH_KEEP_MAX   (64 * KIB)

enum {
    READS = BIT(0),
    WRITES = BIT(1),
    NOT_SHARED = BIT(2),  /* a share group refuses it */
    TRANSACTION = BIT(3), /* `group` is a transactional id */
    PAGE = BIT(4),        /* `group` is where a page of rows begins */
};

static const struct handler {
    enum coordinator_status (*run)(struct coordinator_call *call);
    u8 uses;
} handlers[COORDINATOR_KINDS] = {
    [COORDINATOR_COMMIT] = {coordinator_commit, WRITES | NOT_SHARED},
    [COORDINATOR_FETCH] = {coordinator_fetch, READS},
    [COORDINATOR_DELETE_OFFSETS] = {coordinator_delete_offsets, WRITES},
    [COORDINATOR_FORGET_TOPIC] = {coordinator_forget_topic, WRITES | PAGE},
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
    [COORDINATOR_LIST] = {coordinator_list, READS | PAGE},
    [COORDINATOR_DELETE] = {coordinator_delete, WRITES},
    [COORDINATOR_INIT_PRODUCER] = {coordinator_init_producer, WRITES | TRANSACTION},
    [COORDINATOR_ENLIST] = {coordinator_enlist, READS | WRITES | TRANSACTION},
    [COORDINATOR_END_TRANSACTION] = {coordinator_end_transaction, WRITES | TRANSACTION},
    [COORDINATOR_COMPLETE_TRANSACTION] = {coordinator_complete_transaction, WRITES | TRANSACTION},
    [COORDINATOR_DESCRIBE_TRANSACTION] = {coordinator_describe_transaction, READS | TRANSACTION},
    [COORDINATOR_LIST_TRANSACTIONS] = {coordinator_list_transactions, READS | PAGE},
    [COORDINATOR_RESTORE_TRANSACTION] = {coordinator_restore_transaction, WRITES | TRANSACTION},
    [COORDINATOR_STAGE_OFFSETS] = {coordinator_stage_offsets, WRITES | NOT_SHARED},
    [COORDINATOR_SHARE_HEARTBEAT] = {coordinator_share_heartbeat, READS | WRITES},
    [COORDINATOR_SHARE_CONFIG] = {coordinator_share_config, READS},
    [COORDINATOR_SHARE_CHANGE] = {coordinator_share_change, WRITES},
    [COORDINATOR_SHARE_LIST] = {coordinator_share_list, READS | PAGE},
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
    if (!(handlers[r->kind].uses & (TRANSACTION | PAGE)))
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

static err answer(struct coordinator_call *call, struct buf *out)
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
    if (call->c->found.cap > SCRATCH_KEEP_MAX) buf_done(&call->c->found);
    coordinator_trim_cache(call->c);
    return call->c->table.failed;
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

/* Consumers go on while the disks are full. Only abandoned groups and ids grow without a limit, so
 * once they are many, a request that may leave another is an addition. */
static enum machine_growth growth(const struct machine *base, const struct entry *e)
{
    const struct coordinator *c = mine(base);
    struct coordinator_request r;

    if (decode(e, &r)) return GROWTH_ADDS;
    switch (r.kind) {
    case COORDINATOR_DELETE:
    case COORDINATOR_DELETE_OFFSETS:
    case COORDINATOR_FORGET_TOPIC:
    case COORDINATOR_END_TRANSACTION:
    case COORDINATOR_COMPLETE_TRANSACTION:
    case COORDINATOR_END_STAGED: return GROWTH_FREES;
    case COORDINATOR_COMMIT:
    case COORDINATOR_INIT_PRODUCER:
        return c->bytes - c->active_bytes > c->bytes_max && !coordinator_group_in_memory(c, r.group)
                   ? GROWTH_ADDS
                   : GROWTH_BOUNDED;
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
    if (e->apply_ver >= ENTRY_APPLY_VER_3 && !c->is_paged) {
        c->is_paged = true;
        coordinator_transaction_rows_write_index(c);
    }
    if (e->op == ENTRY_TICK) return coordinator_timeouts_apply(c, e->body);
    return answer(&(struct coordinator_call){.c = c,
                                             .request = decode(e, &request) ? NULL : &request,
                                             .is_write = true,
                                             .time_us = coordinator_time_us(c),
                                             .seed = e->seed},
                  out);
}

static u64 fetch_page(struct coordinator *c, const struct coordinator_request *r)
{
    enum coordinator_row kind = r->kind == COORDINATOR_LIST         ? COORDINATOR_ROW_GROUP
                                : r->kind == COORDINATOR_SHARE_LIST ? COORDINATOR_ROW_SHARE
                                                                    : COORDINATOR_ROW_TRANSACTION;

    if (r->kind == COORDINATOR_FORGET_TOPIC || (r->kind == COORDINATOR_LIST && r->with_offsets))
        return coordinator_groups_fetch(c, r->group);
    if (r->kind == COORDINATOR_LIST_TRANSACTIONS &&
        r->transaction.flags & TRANSACTION_ONLY_UNFINISHED)
        return 0;
    return row_table_fetch_range(&c->table, coordinator_range(c, kind, r->group));
}

/* The key of the row that a request reads beside its group. Empty: there is none. */
static str other_row(struct coordinator *c, const struct coordinator_request *r)
{
    switch (r->kind) {
    case COORDINATOR_STAGE_OFFSETS:
    case COORDINATOR_RESTORE_STAGED:
        return coordinator_staged_key(c, r->group, r->commit.producer_id);
    case COORDINATOR_END_STAGED:
        return coordinator_staged_key(c, r->group, r->transaction.producer.id);
    case COORDINATOR_DELETE:
    case COORDINATOR_SHARE_CONFIG:
    case COORDINATOR_SHARE_CHANGE: return coordinator_key(c, COORDINATOR_ROW_SHARE, r->group);
    default: return STR("");
    }
}

static u64 fetch_rows(struct machine *base, const struct entry *e)
{
    struct coordinator *c = mine(base);
    struct coordinator_request r;

    if (e->op == ENTRY_TICK) return coordinator_timeouts_fetch(c, e->body);
    if (decode(e, &r) || r.group.len > COORDINATOR_NAME_BYTES_MAX) return 0;
    if (handlers[r.kind].uses & PAGE) return fetch_page(c, &r);
    if (handlers[r.kind].uses & TRANSACTION)
        return row_table_fetch(&c->table, coordinator_key(c, COORDINATOR_ROW_TRANSACTION, r.group));
    u64 ticket = coordinator_group_fetch(c, r.group);
    str other = other_row(c, &r);
    return other.len ? u64_max(ticket, row_table_fetch(&c->table, other)) : ticket;
}

static err read(struct machine *base, const struct entry *e, u64 now_us, u64 seed, struct buf *out,
                bool *need_tick)
{
    struct coordinator *c = mine(base);
    struct coordinator_request request;

    (void)seed;
    *need_tick = false;
    return answer(&(struct coordinator_call){.c = c,
                                             .request = decode(e, &request) ? NULL : &request,
                                             .time_us = u64_max(now_us + c->ahead_us,
                                                                coordinator_time_us(c))},
                  out);
}

static bool read_direct(struct machine *base, const struct entry *e, u64 now_us, u64 seed,
                        struct buf *out)
{
    size_t len = out->len;

    if (store_may_miss(mine(base)->table.store) && fetch_rows(base, e)) return false;
    err failed = read(base, e, now_us, seed, out, &(bool){0});
    if (failed) buf_truncate(out, len);
    return !failed;
}

static bool may_expire(const struct machine *base) { return mine(base)->bytes; }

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
    buf_done(&c->found);
    buf_done(&c->next_group_to_age);
    buf_done(&c->next_row_to_age);
    mem_free(c);
}

/* With the totals, a start need not read all rows. */
static void state_fields(struct codec codec, struct coordinator *c)
{
    CODEC_FIXED(codec, c->clock);
    CODEC_FIXED(codec, c->ahead_us);
    if (!c->is_paged) return;
    CODEC_FIXED(codec, c->bytes);
    CODEC_FIXED(codec, c->backup_rows);
    CODEC_FIXED(codec, c->bytes_max);
}

static void state_encode(const struct machine *base, struct buf *out)
{
    buf_append_u8(out, mine(base)->is_paged ? STATE_FORMAT_PAGED : STATE_FORMAT);
    state_fields((struct codec){.out = out}, mine(base));
}

static err state_decode(struct machine *base, str bytes)
{
    struct coordinator *c = mine(base);
    struct reader r = reader_of(bytes);
    u8 format = bytes.len ? reader_u8(&r) : STATE_FORMAT;

    if (format != STATE_FORMAT && format != STATE_FORMAT_PAGED) return ERR_UNSUPPORTED;
    c->clock = c->ahead_us = 0;
    c->bytes_max = COORDINATOR_BYTES_MAX;
    c->is_paged = format == STATE_FORMAT_PAGED;
    c->table.failed = OK;
    if (bytes.len) state_fields((struct codec){.in = &r}, c);
    if (reader_end(&r)) return ERR_MALFORMED;
    return coordinator_load(c, !c->is_paged || store_has_gaps(c->table.store));
}

static err digest(struct machine *base, u64 *out)
{
    struct coordinator *c = mine(base);
    u64 rows = 0;
    err e = store_digest_keys(c->table.store, c->table.keyspace, &rows);

    *out = hash_mix(hash_mix(hash_mix(rows, c->clock), c->ahead_us), c->bytes);
    return e;
}

static u64 clock_hlc(const struct machine *base) { return mine(base)->clock; }

static u64 ahead_us(const struct machine *base) { return mine(base)->ahead_us; }

static u64 bytes(const struct machine *base) { return mine(base)->bytes; }

static u64 pinned_bytes(const struct machine *base)
{
    return mine(base)->active_bytes + mine(base)->cached_bytes;
}

static void backup_begin(const struct machine *base, struct buf *state, u64 *rows)
{
    (void)state;
    *rows = mine(base)->backup_rows;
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
    .pinned_bytes = pinned_bytes,
    .maintenance = &maintenance_ops,
    .backup = &backup_ops,
    .requests.newer = newer,
    .requests.fetch = fetch_rows,
    .reads.direct = read_direct,
    .ahead_us = ahead_us,
    .bytes = bytes,
    .loss.recount = coordinator_repair,
    .check = coordinator_check,
};

struct machine *coordinator_machine_new(struct store *store, struct coordinator_options options)
{
    struct coordinator *c = mem_zalloc(sizeof *c);

    c->base.ops = &coordinator_ops;
    if (!options.page_groups) options.page_groups = PAGE_GROUPS;
    if (!options.cache_bytes) options.cache_bytes = CACHE_BYTES;
    c->options = options;
    c->table = (struct row_table){store, .keyspace = options.keyspace};
    c->bytes_max = COORDINATOR_BYTES_MAX;
    list_init(&c->active);
    list_init(&c->cached);
    return &c->base;
}

void coordinator_machine_set_limit(struct machine *base, u64 bytes_max)
{
    if (base->ops == &coordinator_ops) mine(base)->wanted_bytes_max = bytes_max;
}

bool coordinator_machine_usage(const struct machine *base, u64 *used, u64 *bytes_max)
{
    if (base->ops != &coordinator_ops) return false;
    *used = coordinator_limited_bytes(mine(base));
    *bytes_max = mine(base)->bytes_max;
    return true;
}

bool coordinator_machine_is_settled(const struct machine *base)
{
    if (base->ops != &coordinator_ops) return false;
    const struct coordinator *c = mine(base);
    return !c->row_count || c->rows[c->row_count - 1].key.at[0] != COORDINATOR_ROW_TRANSACTION;
}
