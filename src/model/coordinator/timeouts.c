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

static void look_at_ages(struct coordinator *c, const struct look *look)
{
    for (u32 groups = 0, rows = 0; groups < c->group_count && rows < AGE_ROWS; groups++) {
        if (c->next_to_age >= c->group_count) c->next_to_age = 0;
        const struct group *g = c->groups[c->next_to_age++];
        if (coordinator_group_has_aged(c, g, look->time_us))
            add(look, TIMEOUT_AGE, g->is.id, STR(""), 0);
        rows += 1 + (g->members.count ? 0 : g->offset_count);
    }
}

/* A transaction holds consumers back, so a failover does not extend its time. */
static void look_at_transactions(struct coordinator *c, const struct look *look)
{
    LIST_EACH(link, &c->unfinished)
    {
        struct transaction t = coordinator_transaction_of(
            CONTAINER_OF(link, struct transaction_row, unfinished));
        u64 since_us = u64_max(t.began_us, c->restarted_us);
        if (t.state == TRANSACTION_ONGOING && look->time_us >= since_us + t.timeout_ms * MICROS_MS)
            add(look, TIMEOUT_TRANSACTION, t.id, STR(""), t.serial);
    }
    for (u32 rows = 0; rows < c->row_count && rows < AGE_ROWS; rows++) {
        if (c->next_row_to_age >= c->row_count) c->next_row_to_age = 0;
        const struct transaction_row *row = c->rows[c->next_row_to_age++];
        if (coordinator_transaction_row_has_aged(row, look->time_us))
            add(look, TIMEOUT_ROW_AGE, row->key, STR(""), 0);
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
    LIST_EACH(link, &c->occupied) look_at_group(&look, CONTAINER_OF(link, struct group, occupied));
    look_at_transactions(c, &look);
    look_at_ages(c, &look);
}

static void time_out_member(struct coordinator *c, struct group *g, str id, u64 seen_us)
{
    struct member *m = coordinator_member_find(&g->members, id);

    if (!m) m = coordinator_member_find(&g->pending, id);
    if (m && m->is.changed_us == seen_us) coordinator_evict(c, g, m);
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
    while (reader_left(&r)) {
        u8 kind = reader_u8(&r);
        str group = reader_str(&r, reader_u32(&r));
        str member = reader_str(&r, reader_u32(&r));
        u64 seen_us = reader_u64(&r);
        if (r.bad) return ERR_MALFORMED;
        if (kind < TIMEOUT_MEMBER || kind > TIMEOUT_ROW_AGE) return ERR_UNSUPPORTED;
        if (kind == TIMEOUT_TRANSACTION) coordinator_time_out_transaction(c, group, seen_us);
        if (kind == TIMEOUT_ROW_AGE) coordinator_transaction_row_age(c, group);
        struct group *g = coordinator_group_find(c, group);
        if (!g) continue;
        if (kind == TIMEOUT_MEMBER) time_out_member(c, g, member, seen_us);
        if (kind == TIMEOUT_DELAY) coordinator_end_delay(c, g);
        if (kind == TIMEOUT_PHASE && g->is.phase_us == seen_us) coordinator_end_phase(c, g);
        if (kind == TIMEOUT_AGE) coordinator_age_group(c, g);
    }
    return OK;
}
