/* For tests: the faults of a world with durability=memory, and the operator who recovers the group
 * after a power cut. */
#pragma once

#include "algorithms/raft/testing/cluster_members.h"

/* There has to be something to lose; and what is being voted on is worth more than a crash at each step of it. */
static inline void draw_slow_disks(struct world *w)
{
    struct faults *f = &w->faults;
    f->wipe = f->crash_at_lead = f->crash_at_save = 0;
    f->disk_min = NANOS_MS;
    f->snapshot += 10000;
    f->disk_max = (2 + pick(w, 200)) * NANOS_MS;
    if (f->crash > 2000) f->crash = 2000;
}

/* All at once, or all but one that goes on alone. */
static inline void cut_power(struct world *w)
{
    u32 spared = pick(w, 3) ? 0 : 1 + pick(w, w->nodes);
    for (u32 id = 1; id <= w->nodes; id++)
        if (w->hosts[id].raft && id != spared) crash(w, &w->hosts[id]);
    struct host *late = &w->hosts[1 + pick(w, w->nodes)];
    for (u32 id = 1; id <= w->nodes && late->raft == NULL; id++)
        if (w->hosts[id].disk.snapshot.pos.index > late->disk.snapshot.pos.index)
            late = &w->hosts[id];
    late->restart_at += pick(w, 6000) * NANOS_MS; /* with what the others may have to give up */
    w->power_cuts++;
}

/* A running replica's snapshot has entries that a power cut would take from the others. */
static inline bool may_be_left_behind(const struct world *w)
{
    for (u32 id = 1; id <= w->nodes; id++)
        if (w->hosts[id].raft && !w->hosts[id].lost &&
            w->hosts[id].disk.snapshot.pos.index > w->safe)
            return true;
    return false;
}

static inline bool is_stuck(const struct world *w)
{
    bool in_doubt = false;
    for (u32 id = 1; id <= w->nodes; id++) {
        const struct host *h = &w->hosts[id];
        if (!h->raft) continue;
        if (raft_is_leader(h->raft)) return false;
        in_doubt |= raft_hard_state(h->raft)->votes_kept;
    }
    return in_doubt;
}

/* Nobody leads, and some crashed: after a while the operator asks one after the other. */
static inline void operate(struct world *w)
{
    struct host *h = &w->hosts[1 + pick(w, w->nodes)];
    struct raft_event ev = {.kind = RAFT_RECOVER};

    note_safe(w);
    if (!w->calm && chance(w, may_be_left_behind(w) ? 50000 : 400)) cut_power(w);
    if (!is_stuck(w)) w->stuck_since = w->now;
    if (w->now < w->stuck_since + 700 * NANOS_MS || pick(w, 100) || !is_up(w, h)) return;
    err e = world_step(w, h, &ev);
    assert(e == OK || e == ERR_STALE || e == ERR_INVALID);
}

/* The wish changes now and then; a clean stop is one that never comes back. */
static inline void change_wish(struct world *w)
{
    struct host *h = &w->hosts[1 + pick(w, w->nodes)];
    if (is_up(w, h) && chance(w, 1000))
        world_report(w, h, RAFT_MEMORY, (struct raft_event){.full = pick(w, 4) != 0});
}

/* Successive recoveries have each left a replica behind. Those replicas take part in no recovery,
 * so the group needs `quorate recover`, which this world lacks. */
static inline bool has_left_majority_behind(const struct world *w)
{
    const struct raft_config *c = w->members ? &known_configs[w->members] : &w->config;
    u32 voters = 0, behind = 0;

    for (u32 i = 0; i < c->count && w->recoveries > 1; i++) {
        const struct raft *r = w->hosts[c->members[i].id].raft;
        if (!(c->members[i].roles & RAFT_VOTER)) continue;
        voters++;
        behind += r && raft_hard_state(r)->impaired && !raft_hard_state(r)->votes_kept;
    }
    return behind && 2 * behind >= voters && w->left_behind >= behind;
}
