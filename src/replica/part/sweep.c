/* The leader looks for keys whose time is over, and has them removed by TICK entries. It looks at rows in their order, now and then;
 * where many of them have expired it goes on, a short while at a time and for a share of all time. The more has expired, the more
 * a look finds: so whatever comes, garbage stops growing, and nobody waits for long. */
#include "replica/part/sweep.h"

#include "replica/machine/files.h"

#define LOOK_EVERY (100 * NANOS_MS)
#define ROWS_MIN   64
#define ROWS_MAX   4096
#define ENTRY_KEYS 256 /* removed by one entry, between two others */
#define ENTRY_BYTES                                                                                \
    (32 * KIB)          /* of their names, but for the last: a log takes two values and a MiB */
#define DENSE        16 /* one expired row in so many is worth to go on */
#define WHILE        NANOS_MS  /* looking at once, about; removing takes as long */
#define SHARE_IDLE   3         /* one part in so many of the time goes into looking ... */
#define SHARE_BUSY   12        /* ... and while others have something to do */
#define BUSY         8         /* writes under way */
#define JUMP_US      1000000   /* half of the shortest lease */
#define OUTAGE       NANOS_SEC /* a look that is so late means that the node has not been running */
#define SLEEP_MAX_US ((u64)60 * 1000000) /* so that a step of the clock delays nothing for long */

static bool wants_space(const struct part *p)
{
    return p->space.has_full_voter || p->space.is_over_quota;
}

static bool may_find_work(const struct part *p)
{
    const struct machine *m = p->machine;

    if (m->ops->expiry) return m->ops->expiry->is_possible(m);
    return m->ops->maintenance && (wants_space(p) || m->ops->maintenance->is_possible(m));
}

static bool knows_due_time(const struct machine *m)
{
    return m->ops->maintenance && m->ops->maintenance->due_us;
}

void sweep_look(struct part *p)
{
    if (p->sweep.next_at != NANOS_NEVER || !may_find_work(p)) return;
    p->sweep.next_at = p->now + LOOK_EVERY;
}

static void note_outage(struct part *p)
{
    bool is_late = p->now > p->sweep.next_at && p->now - p->sweep.next_at > OUTAGE;

    if (is_late || p->disk_full) p->sweep.serving_since = p->now;
}

/* The cluster's time may move in several steps, as nodes with different clocks reconnect. */
void sweep_on_time_jump(struct part *p)
{
    if (p->stamp.pace.recent_jumps_us < JUMP_US) return;
    p->stamp.pace.recent_jumps_us = 0;
    p->sweep.time_jumped = true;
}

void sweep_rest(struct part *p)
{
    note_outage(p);
    if (p->now >= p->sweep.next_at) p->sweep.next_at = p->now + LOOK_EVERY;
}

void sweep_on_became_leader(struct part *p)
{
    p->sweep.next_at = p->now + LOOK_EVERY;
    p->sweep.rows = ROWS_MIN;
    p->sweep.tick = 0;
    p->sweep.serving_since = p->now;
}

/* Some of the keys that are left, as one entry. Returns how many; 0: there is no room. */
static u32 remove_some(struct part *p, u64 now_us, struct reader *keys, u32 left)
{
    struct buf body = {0};
    const u8 *from = keys->at;
    u32 count = 0;

    for (; count < left && count < ENTRY_KEYS && (size_t)(keys->at - from) < ENTRY_BYTES; count++) {
        reader_u8(keys);
        reader_str(keys, reader_u32(keys));
    }
    assert(!keys->bad);
    buf_append_u32(&body, count);
    buf_append(&body, from, (size_t)(keys->at - from));
    u64 index = ticks_propose(p, now_us, buf_str(&body));
    buf_done(&body);
    if (index) p->sweep.tick = index;
    return index ? count : 0;
}

/* Look at so many rows; returns how many have expired. */
static u32 sweep(struct part *p, u32 rows)
{
    u64 now_us = u64_max(stamp_time_us(p), machine_time_us(p->machine));
    struct buf body = {0};
    u32 found = 0;

    store_sweep_begin(p->store);
    preempt_begin(p);
    err e = preempt_end(p, p->machine->ops->expiry->find(p->machine, now_us, rows, &body, &found));
    store_sweep_end(p->store);
    if (e) p->failed = e;
    struct reader keys = reader_of(buf_str(&body));
    reader_u32(&keys);
    for (u32 left = e ? 0 : found; left;) {
        u32 count = remove_some(p, now_us, &keys, left);
        if (!count) break; /* the rest is found again */
        left -= count;
    }
    buf_done(&body);
    return found;
}

/* A machine that knows when its maintenance is due is not asked before. That time changes with
 * entries and with settings, so each turn of the leader checks it. */
static void look_when_due(struct part *p)
{
    const struct machine_maintenance_ops *ops = p->machine->ops->maintenance;

    if (p->sweep.next_at <= p->now + LOOK_EVERY || !ops->is_possible(p->machine)) return;
    u64 due_us = ops->due_us(p->machine), now_us = stamp_time_us(p);
    u64 sleep_us = due_us > now_us ? u64_min(due_us - now_us, SLEEP_MAX_US) : 0;
    p->sweep.next_at = u64_min(p->sweep.next_at, p->now + u64_max(sleep_us * 1000, LOOK_EVERY));
}

void sweep_for_space(struct part *p)
{
    const struct machine_files *files = p->machine->ops->files;
    struct buf body = {0};

    if (!files || !files->find_space) return;
    if (knows_due_time(p->machine)) look_when_due(p);
    if (p->now < p->sweep.next_at || p->sweep.tick > p->apply.applied) return;
    u64 now_us = u64_max(stamp_time_us(p), machine_time_us(p->machine));
    files->find_space(p->machine, now_us, &body);
    if (body.len) p->sweep.tick = ticks_propose(p, now_us, buf_str(&body));
    buf_done(&body);
}

/* One entry is under way at a time, so maintenance takes its turns among the clients' writes. */
static void maintain(struct part *p)
{
    struct machine_look look = {.now_us = u64_max(stamp_time_us(p), machine_time_us(p->machine)),
                                .serving_for = p->now - p->sweep.serving_since};
    struct buf body = {0};

    look.lacks_space = wants_space(p) && (!p->host.level || p->host.level(p->host.context) >= 4);
    look.time_jumped = p->sweep.time_jumped; /* after stamp_time_us, which notices a jump */
    p->machine->ops->maintenance->find(p->machine, &look, &body);
    u64 index = body.len ? ticks_propose(p, look.now_us, buf_str(&body)) : 0;
    if (index || !body.len) p->sweep.time_jumped &= !look.time_jumped;
    if (index) {
        p->sweep.tick = index;
        p->sweep.next_at = p->now + NANOS_MS;
    } else if (!body.len && knows_due_time(p->machine)) {
        p->sweep.next_at = NANOS_NEVER;
        look_when_due(p);
    }
    buf_done(&body);
}

void sweep_turn(struct part *p)
{
    if (knows_due_time(p->machine)) look_when_due(p);
    if (p->now < p->sweep.next_at) return;
    note_outage(p);
    p->sweep.next_at = merge_is_frozen(p) ? p->now + LOOK_EVERY : NANOS_NEVER;
    if (merge_is_frozen(p)) return;
    sweep_look(p);
    if (p->sweep.next_at == NANOS_NEVER) return;
    if (p->host.pauses_sweep && p->host.pauses_sweep(p->host.context)) return;
    if (p->sweep.tick > p->apply.applied) { /* what was found is still there */
        p->sweep.next_at = p->now + NANOS_MS;
        return;
    }
    if (p->machine->ops->maintenance) {
        maintain(p);
        return;
    }
    nanos began = env_mono(p->env);
    u64 suspensions = p->preempt.suspensions;
    u32 rows = p->sweep.rows, found = sweep(p, rows);
    nanos spent = env_mono(p->env) - began;
    if (p->preempt.suspensions != suspensions)
        spent = u64_min(spent, WHILE / 2); /* others have run */
    p->sweep.rows = ROWS_MIN;
    if (found * DENSE < rows || MUTANT(expired_keys_removed_at_one_pace)) return;
    if (spent < WHILE / 2) p->sweep.rows = (u32)u64_min(rows * 2, ROWS_MAX);
    if (spent >= WHILE / 2) p->sweep.rows = spent < WHILE ? rows : (u32)u64_max(rows / 2, ROWS_MIN);
    nanos share = p->submit.pending.count < BUSY ? SHARE_IDLE : SHARE_BUSY;
    p->sweep.next_at = p->now + spent * (share - 1);
}
