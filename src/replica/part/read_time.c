/* See read_time.h. */
#include "replica/part/read_time.h"

#include "replica/part/queries.h"
#include "replica/part/space.h"

static struct entry entry_of(const struct rcbuf *data)
{
    struct entry e;
    err bad = entry_decode(rcbuf_str(data), &e);

    assert(!bad); /* the leader has decoded the entry before */
    return e;
}

/* A read behind a pipelined write or a TICK runs at the time of the applied state. */
static bool has_applied_time(const struct queued *q) { return q->req.after || q->ticked; }

u64 read_time_us(struct part *p, const struct queued *q)
{
    u64 applied_us = machine_time_us(p->machine);

    if (has_applied_time(q)) return applied_us;
    u64 now_us = stamp_time_us(p);
    if (q->next_hlc) now_us = u64_min(now_us, hlc_us(q->next_hlc) - machine_ahead_us(p->machine));
    return u64_max(now_us, applied_us);
}

/* The index of the first command beyond the ceiling; 0: there is none. */
static u64 next_command(const struct part *p, const struct queued *q)
{
    for (u64 i = q->ceiling + 1; i <= raft_last(p->raft).index; i++)
        if (raft_entry_at(p->raft, i)->kind == RAFT_COMMAND) return i;
    return 0;
}

bool read_is_followed(const struct part *p, const struct queued *q)
{
    return p->apply.applied > q->ceiling || next_command(p, q);
}

/* A connection sends nothing behind a query, and a read of the past has a fixed time. */
static bool may_run_later(const struct queued *q)
{
    return q->query != QUERY_NONE || entry_of(q->req.entry).flags & ENTRY_PAST;
}

bool read_is_ordered(const struct queued *q)
{
    return q->req.connection && level_is_leaders(q->req.level) && !may_run_later(q);
}

/* The TICK also removes the expired keys that the read names. */
static u64 propose_tick(struct part *p, const struct queued *q, u64 now_us)
{
    const struct entry e = entry_of(q->req.entry);
    struct buf body = {0};

    if (p->machine->ops->expiry) p->machine->ops->expiry->tick_body(p->machine, &e, &body);
    u64 index = ticks_propose(p, now_us, buf_str(&body));
    buf_done(&body);
    return index;
}

bool read_time_await_tick(struct part *p, struct queued *q, u64 now_us)
{
    u64 tick = ticks_under_way(p, now_us);

    if (!tick) tick = propose_tick(p, q, now_us);
    if (!tick) return false;
    if (UNLIKELY(p->track != NULL)) track_note_tick(p, tick, &q->req.from);
    q->target = tick;
    q->ceiling = u64_max(q->ceiling, tick);
    q->read_round = q->next_hlc = 0;
    q->ticked = true;
    return true;
}

static bool may_fix(const struct queued *q)
{
    return !has_applied_time(q) && !q->next_hlc && !may_run_later(q);
}

/* The read runs just before the next command, whose timestamp is later than the read's arrival.
 * The command may leave the machine's clock alone, so a TICK has to be committed too. */
static bool take_time_of(struct part *p, struct queued *q, u64 next)
{
    if (p->ticks.index < next && !propose_tick(p, q, read_time_us(p, q))) return false;
    q->target = q->ceiling;
    q->next_hlc = entry_of(raft_entry_at(p->raft, next)->data).hlc;
    p->read.time_index = p->ticks.index;
    return true;
}

static bool take_time_of_log(struct part *p, struct queued *q)
{
    if (p->apply.applied > q->ceiling) { /* by the TICK of an earlier read */
        q->ticked = true;
        return true;
    }
    u64 next = MUTANT(expired_read_sees_later_write) ? 0 : next_command(p, q);
    return next ? take_time_of(p, q, next) : read_time_await_tick(p, q, read_time_us(p, q));
}

bool read_time_fix(struct part *p, struct queued *q)
{
    if (!may_fix(q) || !take_time_of_log(p, q)) return false;
    *(struct queued *)fifo_push_front(&p->read.ready) = *q;
    return true;
}

static void count_key(void *count, str key)
{
    (void)key;
    ++*(u32 *)count;
}

/* A read of one key has judged that key's expiry already. */
bool read_time_must_be_fixed(struct part *p, const struct queued *q)
{
    const struct machine_ops *ops = p->machine->ops;
    u32 keys = 0;

    if (!ops->expiry || !ops->expiry->is_possible(p->machine) || !may_fix(q)) return false;
    if (level_is_orderless(q->req.level)) return false; /* such levels hide expired keys */
    if (queries_hold_apply(p) || p->apply.stalled || space_is_short(p)) return false;
    const struct entry e = entry_of(q->req.entry);
    if (ops->requests.keys) ops->requests.keys(p->machine, &e, false, count_key, &keys);
    return keys != 1;
}
