/* What a leader stamps its entries with: a hybrid time that grows with the index, whoever leads and whatever the clocks say,
 * and when each request was first sent, told in the same time.
 *
 * The time is the cluster's (clock/judge.h), taken up where the log has it (clock/pace.h). So no clock of one machine is ever
 * compared with another's: what has lived for a second has done so by the time of one log.
 *
 * A log may carry a stamp from the future: of a program that stamped by its own wall clock, or of a majority that was wrong.
 * Stamps cannot go back, but what they tell can. From an entry on that says so (a TICK, docs/formats/entry.md) stamps are
 * `ahead_us` ahead of the time they tell, for ever; nothing else looks at the difference. Before the cluster's level allows that
 * entry, time goes on from the stamp as it is. */
#include "replica/part/part_internal.h"

#include "replica/machine/stream_nodes.h"

#include <inttypes.h>
#include <stdio.h>

#define AHEAD_MAX_US   (60 * 1000000ull)  /* less is caught up with (clock/pace.h): what has expired stays so */
#define PAST_AHEAD_US  (1 * 1000000ull)   /* and where entries wait for other partitions' clocks (past.c), writes would wait for as long */
#define JUMP_US        (60 * 1000000ull)  /* so much at once is no time that passed */
#define JUMP_KEPT      (3600 * NANOS_SEC) /* no request is on its way for longer */
#define OLD_AGE_MAX_US (600 * 1000000ull) /* of a request whose gateway tells wall clock time; more is a wrong clock */
#define RESIGN_EVERY   NANOS_SEC
#define ROUNDING_US    100 /* so little is no difference of two times */

/* 0: not known yet. */
static u64 common_us(struct part *p, bool *exact)
{
    *exact = true;
    if (MUTANT(stamps_by_the_own_wall_clock)) return env_wall_us(p->env);
    return p->host.time_us ? p->host.time_us(p->host.context, machine_time_us(p->machine), exact) : env_wall_us(p->env);
}

bool stamp_is_ready(struct part *p)
{
    bool exact;
    return !p->host.time_us || common_us(p, &exact) != 0;
}

u64 stamp_common_us(struct part *p)
{
    bool exact;
    u64 us = common_us(p, &exact);
    return exact ? us : 0;
}

static u64 told_us(const struct part *p, u64 hlc)
{
    return hlc_us(hlc) - u64_min(hlc_us(hlc), p->stamp.ahead_us);
}

/* A request that was sent before the jump has its age in the time of before. */
static void note_jump(struct part *p, nanos now, u64 jump_us)
{
    if (jump_us < JUMP_US) return;
    if (now > p->stamp.jumped_at + JUMP_KEPT) p->stamp.jump_us = 0;
    p->stamp.jump_us += jump_us;
    p->stamp.jumped_at = now;
}

u64 stamp_time_us(struct part *p)
{
    struct pace *pace = &p->stamp.pace;
    nanos now = env_mono(p->env);
    bool exact, begins = !pace->us;
    u64 us = common_us(p, &exact);

    p->stamp.ahead_us = u64_max(p->stamp.ahead_us, machine_ahead_us(p->machine)); /* a merge may have brought more */
    if (!us) return machine_time_us(p->machine);
    u64 jump = pace_go(pace, now, us, exact);
    if (!begins) note_jump(p, now, jump);
    if (UNLIKELY(jump) && !begins) sweep_on_time_jump(p);
    pace->us = u64_max(pace->us, told_us(p, stamp_last_hlc(p)));
    return pace->us;
}

u64 stamp_last_hlc(const struct part *p)
{
    return u64_max(p->stamp.last_hlc, machine_clock_hlc(p->machine));
}

u64 stamp_next(struct part *p, u64 time_us)
{
    u64 hlc = u64_max(hlc_from_us(time_us + p->stamp.ahead_us), stamp_last_hlc(p) + 1);
    return p->stamp.last_hlc = hlc;
}

/* How long ago the request was first sent. Gateways of level 1 say when, by their wall clocks: those are not believed if they
 * make it older than any request gets. */
static u64 age_us(const struct part *p, u64 first, u64 hlc, nanos now)
{
    if (entry_tells_age(first)) return entry_age_us(first);
    u64 age = hlc_us(hlc) - u64_min(hlc_us(hlc), hlc_us(first));
    bool jumped = p->stamp.jump_us && now < p->stamp.jumped_at + OLD_AGE_MAX_US * 1000;
    return age > OLD_AGE_MAX_US && !jumped ? 0 : age;
}

/* Other logs may have come further. */
static u64 time_of_outcome(const struct part *p, const struct rcbuf *entry, u64 time_us)
{
    struct entry e;

    if (!p->machine->ops->txn || !p->machine->ops->txn->not_before_us || entry_decode(rcbuf_str(entry), &e)) return time_us;
    return u64_max(time_us, p->machine->ops->txn->not_before_us(p->machine, &e));
}

u8 stamp_apply_ver(const struct part *p)
{
    if (!p->host.level || MUTANT(apply_ver_ignores_the_level)) return ENTRY_APPLY_VER_MAX;
    return entry_apply_ver_at(p->host.level(p->host.context));
}

void part_set_stream_nodes(struct part *p, u32 packed) { p->stamp.stream_nodes = packed; }

/* The entry may have the flag from an earlier leader. */
static u64 stamp_stream_nodes(const struct part *p, struct rcbuf *entry, u64 seed)
{
    if (!stream_nodes_go_with(entry_op(rcbuf_str(entry)))) return seed;
    entry_set_flag(entry->data, ENTRY_STREAM_NODES, p->stamp.stream_nodes);
    return stream_nodes_into_seed(seed, p->stamp.stream_nodes);
}

void stamp_entry(struct part *p, struct rcbuf *entry, u64 time_us, nanos now)
{
    if (UNLIKELY(entry_is_of_txn(entry_op(rcbuf_str(entry))))) time_us = time_of_outcome(p, entry, time_us);
    u64 hlc = stamp_next(p, time_us), first = entry_first(entry->data);
    u64 age = age_us(p, first, hlc, now);
    bool before_jump = age && p->stamp.jump_us && now < p->stamp.jumped_at + age * 1000 && !MUTANT(age_ignores_a_jump);

    if (before_jump) age += p->stamp.jump_us;
    entry_stamp(entry->data, entry->len, hlc, stamp_stream_nodes(p, entry, prng_next(&p->submit.seeds)));
    /* A leader that has just started may not know the level yet, while the gateway does. */
    entry_raise_apply_ver(entry->data, stamp_apply_ver(p));
    entry_set_first(entry->data, hlc - u64_min(hlc, hlc_from_us(age)));
}

void stamp_note_applied(struct part *p)
{
    if (p->stamp.seen_hlc == machine_clock_hlc(p->machine)) return;
    p->stamp.seen_hlc = machine_clock_hlc(p->machine);
    p->stamp.seen_at = p->now;
}

void stamp_on_became_leader(struct part *p)
{
    struct raft *r = p->raft;
    bool found = false, found_ahead = false;

    stamp_note_applied(p);
    p->stamp.ahead_us = machine_ahead_us(p->machine);
    for (u64 i = raft_last(r).index; i > raft_first(r).index && i > p->apply.applied && !found_ahead && !(found && MUTANT(new_leader_forgets_the_difference)); i--) {
        const struct raft_entry *re = raft_entry_at(r, i);
        struct entry e;
        if (re->kind != RAFT_COMMAND || (found && entry_op(rcbuf_str(re->data)) != ENTRY_TICK)) continue;
        if (entry_decode(rcbuf_str(re->data), &e)) continue;
        if (!found) p->stamp.last_hlc = u64_max(p->stamp.last_hlc, e.hlc);
        found = true;
        found_ahead = e.op == ENTRY_TICK && entry_tells_ahead(e.body, &p->stamp.ahead_us);
    }
    p->stamp.pace = (struct pace){.us = machine_time_us(p->machine), .at = p->stamp.seen_at};
}

u64 part_age_us(struct part *p, u64 hlc)
{
    u64 now = stamp_time_us(p), then = told_us(p, hlc);
    return now - u64_min(now, then);
}

/* ---- a log that is in the future ---- */

u64 part_ahead_us(struct part *p)
{
    bool exact;

    if (!raft_is_leader(p->raft)) return 0;
    u64 told = stamp_time_us(p), us = common_us(p, &exact); /* in this order: the second is read later */
    return us && exact ? told - u64_min(told, us) : 0;
}

u64 stamp_lead_us(struct part *p)
{
    u64 ahead_us = part_ahead_us(p);
    return p->stamp.ahead_us + (ahead_us > ROUNDING_US ? ahead_us : 0);
}

u64 stamp_ahead_max_us(const struct part *p)
{
    u64 bound_us = p->past.bound_us;
    return bound_us ? u64_min(AHEAD_MAX_US, PAST_AHEAD_US + bound_us) : AHEAD_MAX_US;
}

static void mend(struct part *p)
{
    bool exact;
    char line[160];

    if (!p->host.time_us || !p->machine->ops->ahead_us) return;
    u64 us = common_us(p, &exact), ahead = part_ahead_us(p);
    if (ahead <= stamp_ahead_max_us(p) || (p->host.level && p->host.level(p->host.context) < 2)) return;
    u64 next_us = hlc_us(stamp_last_hlc(p)) + 1;
    if (next_us <= us + p->stamp.ahead_us) { /* nothing was stamped meanwhile: the log is right */
        p->stamp.pace.us = us;
        return;
    }
    u64 ahead_us = next_us - us;
    if (!ticks_tell_ahead(p, ahead_us)) return;
    p->stamp.ahead_us = ahead_us;
    p->stamp.pace.us = us;
    snprintf(line, sizeof line,
             "the log's timestamps were in the future; the partition now corrects for the offset "
             "part=%" PRIu64 " ahead_ms=%" PRIu64,
             p->options.id, ahead / 1000);
    p->host.log(p->host.context, LOG_WARN, line);
}

/* ---- a node whose clock is wrong, or whose disk stalls ---- */

static void hold_back(struct part *p)
{
    bool wrong = p->host.clock_is_wrong && p->host.clock_is_wrong(p->host.context, p->options.self) &&
                 !MUTANT(wrong_clock_leads);
    bool is_unfit = wrong || part_disk_is_slow(p, p->options.self);
    struct raft_event ev = {.kind = RAFT_HOLD_BACK, .full = is_unfit};

    if (is_unfit != p->stamp.holds_back) log_step_or_fail(p, &ev);
    p->stamp.holds_back = is_unfit;
    if (!is_unfit || !raft_is_leader(p->raft) || p->now < p->stamp.resign_at) return;
    p->stamp.resign_at = p->now + RESIGN_EVERY;
    if (wrong || part_successor(p, false)) part_resign(p);
}

void stamp_turn(struct part *p, bool accepts)
{
    hold_back(p);
    if (accepts) mend(p);
}

nanos stamp_deadline(const struct part *p)
{
    return p->stamp.holds_back && raft_is_leader(p->raft) ? p->stamp.resign_at : NANOS_NEVER;
}
