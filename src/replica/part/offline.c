/* See offline.h. */
#include "replica/part/offline.h"

#include "base/bytes.h"
#include "replica/part/part_internal.h"
#include "storage/store/stash.h"

err part_offline_boot(struct part *p, struct wal *lane, bool keeps_files)
{
    err e = part_boot(p, lane);

    p->members.silent = true;
    p->loss.is_damaged |= p->checkpoint.marker.index && store_lost_rows(p->store);
    if (!MUTANT(recovery_discards_tail)) p->apply.target = raft_last(p->raft).index;
    if (keeps_files && p->files.segments) p->checkpoint.retry_at = NANOS_NEVER;
    return e;
}

/* A leader logs the slots only before the first write. */
static void set_first_slots(struct part *p)
{
    const struct machine_sharding_ops *sharding = p->machine->ops->sharding;
    const struct part_options *o = &p->options;
    bool has_all = !o->slot_last || (!o->slot_first && o->slot_last == SLOTS - 1);

    if (sharding && !has_all && sharding->is_unbounded(p->machine))
        sharding->set_slots(p->machine, o->slot_first, o->slot_last);
}

err part_offline_turn(struct part *p, bool *more)
{
    u64 applied = p->apply.applied;

    wal_lane_set(p->wal, &(struct wal_lane_state){.durable = wal_staged(p->wal)});
    /* The log does not let this long entry finish, so the entry was never acknowledged here. */
    if (p->work.entry && work_next(p) == WORK_WAITS) p->work.why = MACHINE_TOO_LONG;
    err e = part_turn(p, more);
    *more |= p->apply.applied != applied || p->work.entry;
    if (e || *more || p->merge.absorbed) return e;
    if (p->apply.applied == p->apply.target) set_first_slots(p);
    part_checkpoint(p);
    return p->checkpoint.no_space ? ERR_NO_SPACE : checkpoint_turn(p);
}

struct log_pos part_offline_position(const struct part *p)
{
    return (struct log_pos){p->apply.applied_term, p->apply.applied};
}

struct part_loss part_offline_loss(const struct part *p)
{
    struct part_loss loss = p->loss;

    if (!loss.skipped_entries) loss.replayed = part_offline_position(p);
    return loss;
}

void part_offline_reconfigure(struct part *p, u64 term, const struct raft_config *members)
{
    struct log_pos next = {term, p->apply.applied + 1};
    struct raft *raft = raft_new(&p->options.raft);

    raft_boot_config(raft, members, next.index);
    raft_boot_hard_state(raft, &(struct raft_hard_state){.term = term});
    raft_boot_snapshot(raft, next);
    raft_boot_done(raft, next.index, p->now);
    raft_free(p->raft);
    p->raft = raft;
    p->apply.applied = p->apply.target = p->apply.released = p->apply.reported = next.index;
    p->apply.applied_term = term;
    merge_decode(p, NULL);
    store_stash_drop(p->store);
}

err part_offline_split(struct part *p, const struct part_split *split)
{
    if (!p->machine->ops->sharding->can_split(p->machine, split->slot, split->key))
        return ERR_INVALID;
    part_offline_reconfigure(p, p->apply.applied_term, raft_config(p->raft));
    return split_make_child(p, split, part_offline_position(p), raft_config(p->raft));
}

void part_offline_stage_start(struct wal *wal, u64 part, replica_id replica, u64 term)
{
    struct wal_frame f = {.type = WAL_HARD_STATE,
                          .part = part,
                          .index = 1, /* a store without a checkpoint has lost rows */
                          .term = (u32)term,
                          .repl = replica};
    u8 bytes[16] = {0};
    str payload = str_from(bytes, sizeof bytes);

    put_u64(bytes, term);
    wal_stage(wal, &f, &payload, 1);
}
