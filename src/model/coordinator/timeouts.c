/* The entries that the leader proposes when something has timed out. The body of such a TICK is
 *
 *     1:u32, then for each timeout   kind:u8 | group:string | member:string | seen_us:u64
 *
 * Only the leader knows when it last heard of a member, so apply cannot check that again. It checks
 * that the member or phase is still the one that the leader saw. No timeout runs from before the
 * leader began to serve, so a failover evicts nobody. */
#include "base/mutant.h"
#include "model/coordinator/coordinator_internal.h"

#define TICK_TIMEOUTS 1
#define TICK_BYTES    (64 * KIB) /* the rest is found again */
#define AGE_ROWS      1024       /* groups and offsets that one look checks for their age */

enum timeout {
    TIMEOUT_MEMBER = 1,
    TIMEOUT_DELAY,
    TIMEOUT_PHASE,
    TIMEOUT_AGE,
    TIMEOUT_TRANSACTION, /* `group` is the transactional id, and `seen_us` the serial */
    TIMEOUT_ROW_AGE,     /* `group` is the key of a row of transaction_rows.c */
    TIMEOUT_LIMIT,       /* level 4; no timeout: `seen_us` is the new limit in bytes */
};

struct look {
    u64 time_us, serving_since_us;
    struct buf *body;
};

static void add(const struct look *look, enum timeout kind, str group, str member, u64 seen_us)
{
    if (look->body->len >= TICK_BYTES) return;
    if (!look->body->len) buf_append_u32(look->body, TICK_TIMEOUTS);
    buf_append_u8(look->body, (u8)kind);
    coordinator_list_append(group, look->body);
    coordinator_list_append(member, look->body);
    buf_append_u64(look->body, seen_us);
}

static bool is_over(const struct look *look, u64 since_us, u32 timeout_ms)
{
    return look->time_us >= u64_max(since_us, look->serving_since_us) + timeout_ms * MICROS_MS;
}

/* Returns the longest rebalance timeout. */
static u32 look_at_members(const struct look *look, const struct group *g,
                           const struct members *members)
{
    u32 rebalance_ms = 0;

    for (u32 i = 0; i < members->count; i++) {
        struct member *m = members->at[i];
        m->is_timing_out = is_over(look, m->heard_us, m->is.session_ms);
        if (m->is_timing_out || (m->asked_us && is_over(look, m->asked_us, m->is.rebalance_ms)) ||
            (m->is.revoking_us && is_over(look, m->is.revoking_us, m->is.rebalance_ms)))
            add(look, TIMEOUT_MEMBER, g->is.id, m->is.id, m->is.changed_us);
        if (m->is.rebalance_ms > rebalance_ms) rebalance_ms = m->is.rebalance_ms;
    }
    return rebalance_ms;
}

static void look_at_group(const struct look *look, const struct group *g)
{
    bool rebalances = g->is.phase == COORDINATOR_JOINING || g->is.phase == COORDINATOR_SYNCING;
    u32 rebalance_ms = look_at_members(look, g, &g->members);

    look_at_members(look, g, &g->pending);
    if (rebalances && is_over(look, g->is.phase_us, rebalance_ms))
        add(look, TIMEOUT_PHASE, g->is.id, STR(""), g->is.phase_us);
    else if (g->is.delay_until_us && g->is.delay_until_us <= look->time_us)
        add(look, TIMEOUT_DELAY, g->is.id, STR(""), 0);
}

/* A share group with topics does not expire. */
static u64 fetch_shares(struct coordinator *c, str from)
{
    return row_table_fetch_range(&c->table, coordinator_range(c, COORDINATOR_ROW_SHARE, from));
}

/* Each look covers a page, once workers have read that. */
static void look_at_group_ages(struct coordinator *c, const struct look *look)
{
    str from = buf_str(&c->next_group_to_age);
    u64 ticket = fetch_shares(c, from);

    if (coordinator_groups_fetch(c, from) || ticket) return;
    struct row_cursor at = coordinator_groups_from(c, from);
    buf_clear(&c->next_group_to_age);
    for (u32 groups = 0, rows = 0; row_cursor_next(&at); groups++) {
        if (groups == c->options.page_groups || rows >= AGE_ROWS) {
            buf_append_str(&c->next_group_to_age, coordinator_id_of(at.key));
            break;
        }
        const struct group *g = coordinator_group_at(c, &at);
        if (coordinator_group_has_aged(c, g, look->time_us))
            add(look, TIMEOUT_AGE, g->is.id, STR(""), 0);
        rows += 1 + (g->members.count ? 0 : g->offset_count);
    }
    row_cursor_close(&at);
}

static bool look_at_row(void *context, str key, str value)
{
    const struct look *look = context;

    if (coordinator_transaction_row_has_aged(&(struct transaction_row){key, value}, look->time_us))
        add(look, TIMEOUT_ROW_AGE, key, STR(""), 0);
    return true;
}

/* Staged offsets and transactions are the last rows of the table. Unlike a cursor, this scan also
 * stops after many deleted rows. */
static void look_at_row_ages(struct coordinator *c, struct look *look)
{
    struct buf next = {0};

    if (!c->next_row_to_age.len) buf_append_u8(&c->next_row_to_age, COORDINATOR_ROW_STAGED);
    str from = buf_str(&c->next_row_to_age);
    if (c->table.failed || row_table_fetch_range(&c->table, (struct row_range){from, 0, AGE_ROWS}))
        return;
    c->table.failed = store_scan_keys(c->table.store, c->table.keyspace, from, STR(""), AGE_ROWS,
                                      look_at_row, look, &next, &(bool){0});
    buf_done(&c->next_row_to_age);
    c->next_row_to_age = next;
}

/* A transaction holds consumers back, so a failover does not extend its time. */
static void look_at_transactions(struct coordinator *c, const struct look *look)
{
    for (u32 at = coordinator_transaction_place(c, STR("")); at < c->row_count; at++) {
        struct transaction t = coordinator_transaction_of(&c->rows[at]);
        u64 since_us = u64_max(t.began_us, c->restarted_us);
        if (t.state == TRANSACTION_ONGOING && look->time_us >= since_us + t.timeout_ms * MICROS_MS)
            add(look, TIMEOUT_TRANSACTION, t.id, STR(""), t.serial);
    }
}

void coordinator_timeouts_find(struct coordinator *c, const struct machine_look *given,
                               struct buf *body)
{
    struct look look = {.time_us = given->now_us + c->ahead_us, .body = body};
    u64 serving_us = u64_min(given->serving_for / 1000, look.time_us);

    if (given->time_jumped) c->restarted_us = look.time_us;
    if (!MUTANT(group_failover_keeps_timeouts))
        look.serving_since_us = u64_max(look.time_us - serving_us, c->restarted_us);
    LIST_EACH(link, &c->active) look_at_group(&look, CONTAINER_OF(link, struct group, link));
    look_at_transactions(c, &look);
    if (c->is_paged && c->wanted_bytes_max && c->wanted_bytes_max != c->bytes_max)
        add(&look, TIMEOUT_LIMIT, STR(""), STR(""), c->wanted_bytes_max);
    store_sweep_begin(c->table.store);
    look_at_row_ages(c, &look);
    look_at_group_ages(c, &look);
    store_sweep_end(c->table.store);
    coordinator_trim_cache(c);
}

static void time_out_member(struct coordinator *c, struct group *g, str id, u64 seen_us)
{
    struct member *m = coordinator_member_find(&g->members, id);

    if (!m) m = coordinator_member_find(&g->pending, id);
    if (m && m->is.changed_us == seen_us) coordinator_evict(c, g, m);
}

struct timeout_item {
    u8 kind;
    str group, member;
    u64 seen_us;
};

static bool next_item(struct reader *r, struct timeout_item *out)
{
    if (!reader_left(r)) return false;
    out->kind = reader_u8(r);
    out->group = reader_str(r, reader_u32(r));
    out->member = reader_str(r, reader_u32(r));
    out->seen_us = reader_u64(r);
    return !r->bad;
}

u64 coordinator_timeouts_fetch(struct coordinator *c, str body)
{
    struct reader r = reader_of(body);
    u64 ticket = 0, groups = 0;

    if (reader_u32(&r) != TICK_TIMEOUTS) return 0;
    for (struct timeout_item t; next_item(&r, &t);) {
        if (t.kind == TIMEOUT_AGE && !groups++) ticket = u64_max(ticket, fetch_shares(c, t.group));
        if (t.kind == TIMEOUT_AGE) ticket = u64_max(ticket, coordinator_group_fetch(c, t.group));
        if (t.kind == TIMEOUT_ROW_AGE)
            ticket = u64_max(ticket, row_table_fetch(&c->table, t.group));
    }
    return ticket;
}

err coordinator_timeouts_apply(struct coordinator *c, str body)
{
    struct reader r = reader_of(body);
    u32 type = reader_u32(&r);

    if (!type) { /* the partition's own */
        entry_tells_ahead(body, &c->ahead_us);
        return OK;
    }
    if (type != TICK_TIMEOUTS) return ERR_UNSUPPORTED;
    for (struct timeout_item t; next_item(&r, &t);) {
        if (t.kind < TIMEOUT_MEMBER || t.kind > (c->is_paged ? TIMEOUT_LIMIT : TIMEOUT_ROW_AGE))
            return ERR_UNSUPPORTED;
        if (t.kind == TIMEOUT_TRANSACTION) coordinator_time_out_transaction(c, t.group, t.seen_us);
        if (t.kind == TIMEOUT_ROW_AGE) coordinator_transaction_row_age(c, t.group);
        if (t.kind == TIMEOUT_LIMIT) c->bytes_max = t.seen_us;
        struct group *g = t.kind <= TIMEOUT_AGE ? coordinator_group_find(c, t.group) : NULL;
        if (!g) continue;
        if (t.kind == TIMEOUT_MEMBER) time_out_member(c, g, t.member, t.seen_us);
        if (t.kind == TIMEOUT_DELAY) coordinator_end_delay(c, g);
        if (t.kind == TIMEOUT_PHASE && g->is.phase_us == t.seen_us) coordinator_end_phase(c, g);
        if (t.kind == TIMEOUT_AGE) coordinator_age_group(c, g);
        coordinator_trim_cache(c);
    }
    return r.bad ? ERR_MALFORMED : c->table.failed;
}
