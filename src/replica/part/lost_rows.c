/* The start of a replica that continues although it has lost rows.
 *
 * The store of a Raft replica lists the lost ranges as gaps (storage/store/gaps.h). An entry that reads
 * a gap may give a different result in the replay, and any later entry may depend on that result. So
 * the replica skips the first such entry and the rest of the log. A state machine does not report the
 * read if the entry changes only lost keys.
 *
 * The state machine repairs its state after the replay, because the repair changes what entries read.
 * A machine with sharding has independent keys, so that machine also repairs before the replay: each
 * incomplete key becomes a gap. Each step ends with a checkpoint, so an interrupted start continues.
 *
 * A leaderless replica has no gaps. Its state machine decides which entries to skip. */
#include "replica/part/part_internal.h"
#include "storage/store/gaps.h"

#include <inttypes.h>
#include <stdio.h>

static bool decode_at(const struct part *p, u64 index, struct entry *out)
{
    const struct raft_entry *re = raft_entry_at(p->raft, index);

    return re->kind == RAFT_COMMAND && !entry_decode(rcbuf_str(re->data), out);
}

static bool merges_damaged_neighbour(const struct part *p)
{
    struct entry e;

    if (!p->options.accepts_loss || !p->host.replica) return false;
    for (u64 index = p->apply.applied + 1; index <= raft_last(p->raft).index; index++) {
        if (!decode_at(p, index, &e) || e.op != ENTRY_MERGE) continue;
        struct reader body = reader_of(e.body);
        const struct part *right = p->host.replica(p->host.context, reader_u64(&body));
        if (right && right->loss.is_damaged) return true;
    }
    return false;
}

static err reload(struct part *p)
{
    struct raft_config members = {0};
    err e = store_reload(p->store);

    return e ? e : boot_load_marker(p, &members);
}

/* Skips the entries from *end on, except for the steps of a merge that touch no row. ERR_STALE: an
 * entry has read a gap, and *end is now that entry. */
static err replay(struct part *p, u64 *end)
{
    p->loss.has_partial_state = store_has_read_gap(p->store);
    if (p->loss.has_partial_state) *end = p->apply.applied + 1;
    store_guard_gaps(p->store);
    p->has_txns = machine_oldest_txn(p->machine);
    p->loss.skipped_entries = 0;
    p->loss.replayed = p->checkpoint.marker;
    p->apply.target = raft_last(p->raft).index;
    while (p->apply.applied < p->apply.target) {
        const struct raft_entry *re = raft_entry_at(p->raft, p->apply.applied + 1);
        u8 op = re->kind == RAFT_COMMAND ? entry_op(rcbuf_str(re->data)) : 0;
        bool moves_rows = op == ENTRY_SPLIT || op == ENTRY_MERGE; /* the controller asks again */
        if (moves_rows) *end = u64_min(*end, re->pos.index);
        bool is_before_end = re->pos.index < *end;
        bool runs = is_before_end || (entry_is_partitions(op) && !moves_rows);
        err e = runs ? apply_at_boot(p, re) : OK;
        if (is_before_end && store_has_read_gap(p->store)) {
            *end = re->pos.index;
            return ERR_STALE;
        }
        if (e) return e;
        p->loss.skipped_entries += !runs && re->kind == RAFT_COMMAND;
        if (!p->loss.skipped_entries) p->loss.replayed = re->pos;
        p->apply.applied = re->pos.index;
        p->apply.applied_term = re->pos.term;
        store_trim(p->store);
    }
    p->loss.skipped_entries += store_skipped_writes(p->store);
    return OK;
}

static err save(struct part *p)
{
    struct store_checkpoint *c = checkpoint_freeze_rows(p);

    c->job.run(&c->job);
    err e = store_checkpoint_done(c);
    return e ? e : reload(p);
}

static err repair(struct part *p)
{
    err e = p->machine->ops->loss.recount ? p->machine->ops->loss.recount(p->machine) : OK;

    return e ? e : save(p);
}

static void log_skipped(const struct part *p)
{
    char line[200];

    (void)snprintf(line, sizeof line,
                   "the writes in %" PRIu64 " log entries are lost, because they may depend on "
                   "unreadable rows%s part=%" PRIu64,
                   p->loss.skipped_entries,
                   p->options.has_siblings ? ", unless another replica has them" : "",
                   p->options.id);
    p->host.log(p->host.context, LOG_ERROR, line);
}

static err replay_leaderless(struct part *p)
{
    u64 end = UINT64_MAX;
    err e = replay(p, &end);

    if (!e) e = p->machine->ops->loss.end_replay(p->machine);
    p->loss.skipped_entries = store_skipped_writes(p->store);
    if (!e && p->loss.skipped_entries) log_skipped(p);
    return e ? e : save(p);
}

err lost_rows_boot(struct part *p)
{
    u64 end = UINT64_MAX;

    if (p->machine->ops->loss.awaits_replay && p->machine->ops->loss.awaits_replay(p->machine))
        return replay_leaderless(p);
    if (LIKELY(!p->loss.is_damaged) && !merges_damaged_neighbour(p))
        return store_has_gaps(p->store) ? store_clear_gaps(p->store) : OK; /* an empty replica */
    p->loss.is_damaged = true;
    err e = reload(p);
    if (!e && p->machine->ops->sharding) e = repair(p);
    if (!e) e = replay(p, &end);
    if (e == ERR_STALE) {
        e = reload(p);
        if (!e) e = replay(p, &end);
    }
    if (!e && p->loss.skipped_entries) log_skipped(p);
    if (!e) e = save(p);
    if (!e) e = repair(p);
    return e ? e : store_clear_gaps(p->store);
}
