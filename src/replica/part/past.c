/* Reads of what was (docs/design/consistency.md) ask two things of a partition. How much is kept is a setting of the keyspace, and the leader's to log: so
 * all replicas keep the same. And where other partitions have stamps of their own, an entry waits out what their clocks may be behind. */
#include "replica/part/part_internal.h"

#include <inttypes.h>
#include <stdio.h>

#define DROP_EVERY (10 * NANOS_MS)
#define REST       (100 * NANOS_MS)

void part_keep_past(struct part *p, const struct keep_past *set)
{
    p->past.set = *set;
    p->past.look = true;
    p->past.drop_at = 0;
}

void past_on_became_leader(struct part *p)
{
    p->past.look = true;
    p->past.drop_at = p->past.tick = 0;
}

/* What is too old goes with the next entry, and there may be none for days. */
static void drop_old(struct part *p)
{
    const struct machine_ops *ops = p->machine->ops;
    u64 window_us = p->past.set.window_us, now_us = stamp_time_us(p);
    u64 ends_us = ops->history && ops->history->ends_us ? ops->history->ends_us(p->machine) : 0;

    p->past.drop_at = p->now + DROP_EVERY;
    if (p->past.tick > p->apply.applied) return;
    if (ends_us && ends_us < now_us)
        p->past.tick = ticks_fill(p);
    else
        p->past.drop_at = p->now + (ends_us ? ends_us + 1 - now_us : window_us) * 1000;
}

void past_rest(struct part *p)
{
    if (p->now >= p->past.drop_at) p->past.drop_at = p->now + REST;
}

nanos past_deadline(const struct part *p)
{
    return LIKELY(!p->past.set.window_us) ? NANOS_NEVER
                                          : u64_max(p->past.drop_at, p->now + DROP_EVERY);
}

void past_turn(struct part *p)
{
    const struct machine_ops *ops = p->machine->ops;
    struct buf body = {0};

    if (UNLIKELY(p->past.set.window_us) && p->now >= p->past.drop_at) drop_old(p);
    if (LIKELY(!p->past.look) || merge_is_frozen(p)) return;
    if (p->past.index > p->apply.applied && p->past.term == raft_term(p->raft)) return;
    if (ops->history) ops->history->keep(p->machine, &p->past.set, &body);
    p->past.look = body.len != 0;
    if (body.len) {
        p->past.index = ticks_history(p, buf_str(&body));
        p->past.term = raft_term(p->raft);
    }
    buf_done(&body);
}

/* ---- other partitions' clocks ---- */

void part_set_clock_bound(struct part *p, u64 bound_us) { p->past.bound_us = bound_us; }

static u64 clock_error_us(const struct part *p)
{
    return p->host.clock_error_us ? p->host.clock_error_us(p->host.context) : 0;
}

bool part_clock_is_unsafe(const struct part *p)
{
    return p->past.bound_us && clock_error_us(p) > p->past.bound_us / 2 && !MUTANT(clock_unchecked);
}

/* A transaction that is prepared ends whatever the clocks say: it holds keys, and has its stamp. */
bool past_refuses(const struct part *p, const struct rcbuf *entry)
{
    u8 op = entry_op(rcbuf_str(entry));
    return part_clock_is_unsafe(p) && (!entry_is_of_txn(op) || op == ENTRY_PREPARE);
}

str past_unsafe(struct part *p)
{
    char ms[24];
    u64 error_us = clock_error_us(p);
    int len = error_us == UINT64_MAX ? snprintf(ms, sizeof ms, "any number of")
                                     : snprintf(ms, sizeof ms, "%" PRIu64, error_us / 1000 + 1);

    return part_tell(p, &(struct outcome){.kind = OUTCOME_CLOCK,
                                          .bound = (u32)(p->past.bound_us / 1000),
                                          .name = str_from(ms, (size_t)len)});
}

/* Followers apply nothing that their leader has not. A stamp of a time that was wrong is not waited for: it is put right (stamp.c). */
bool past_holds_apply(struct part *p, const struct raft_entry *re)
{
    struct entry e;

    if (re->kind != RAFT_COMMAND || !raft_is_leader(p->raft) || MUTANT(no_commit_wait))
        return false;
    if (entry_decode(rcbuf_str(re->data), &e)) return false;
    u64 common_us = stamp_common_us(p), now_us = common_us ? common_us : stamp_time_us(p);
    u64 told_us = hlc_us(e.hlc) - u64_min(hlc_us(e.hlc), p->stamp.ahead_us);
    u64 due_us = told_us + p->past.bound_us;
    if (now_us >= due_us || told_us > now_us + stamp_ahead_max_us(p)) return false;
    p->past.due_at = env_mono(p->env) + (due_us - now_us) * 1000;
    return true;
}
