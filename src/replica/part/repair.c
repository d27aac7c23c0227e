/* Replaces a damaged segment file with the same range of offsets from another replica. The peers
 * are asked in turn, and each attempt goes on behind what the one before has received. Meanwhile
 * the replica applies its log and serves its intact files, but gives up leadership.
 *
 * Replicas compact independently. If either one has dropped a tombstone in or behind the range, one
 * file of the peer could revive a key beside this replica's other files. Then all are replaced. */
#include "replica/part/transfers.h"

#include "replica/machine/files.h"

#define RETRY_FIRST  (200 * NANOS_MS)
#define RETRY_MAX    (30 * NANOS_SEC)
#define RESIGN_EVERY (60 * NANOS_SEC) /* all replicas may be damaged, and one has to lead */

static bool needs_all_files(u64 from, u64 removed_to)
{
    return removed_to > from && !MUTANT(removed_to_ignored_by_repair);
}

static void choose_range(struct part *p, bool is_whole)
{
    struct segments *s = p->files.segments;
    const struct segment_list *list = segments_list(s);
    const struct segment_file *damaged = segments_first_damaged(s);
    struct transfers *t = p->transfers;

    t->repair.is_whole = is_whole || needs_all_files(damaged->first, list->removed_to);
    t->repair.removed_to = list->removed_to;
    const struct segment_file *last = t->repair.is_whole ? &list->files[list->count - 1] : damaged;
    t->repair.from = t->repair.is_whole ? list->files->first : damaged->first;
    t->repair.to = last->end;
    if (last == segments_active(s)) segments_roll(s);
    part_checkpoint(p); /* only settled files can be replaced */
}

static replica_id next_peer(struct part *p)
{
    const struct raft_config *c = raft_config(p->raft);

    for (u32 i = 0; i < c->count; i++) {
        replica_id id = c->members[p->transfers->repair.peer++ % c->count].id;
        if (id != p->options.replica) return id;
    }
    return 0;
}

static void give_up_attempt(struct part *p, const char *problem)
{
    struct transfers *t = p->transfers;

    transfers_log(p, LOG_WARN, "damaged records are not repaired yet: %s; from=%lu to=%lu", problem,
                  t->repair.from, t->repair.to);
    t->repair.next_at = p->now +
                        u64_min(RETRY_FIRST << u64_min(t->repair.failures++, 8), RETRY_MAX);
    if (t->pull.state != PULL_NONE) pull_end(p, INTAKE_INTERRUPTED);
}

static void begin_attempt(struct part *p)
{
    struct transfers *t = p->transfers;
    replica_id peer = next_peer(p);

    if (!t->repair.to) choose_range(p, false);
    if (!peer) {
        give_up_attempt(p, "the partition has no other replica");
        return;
    }
    pull_begin(p, peer,
               &(struct records_request){.transfer = (u64)p->options.boot << 32 |
                                                     ++p->shipping.next_snap_id,
                                         .from = t->repair.from,
                                         .to = t->repair.to,
                                         .purpose = RECORDS_FOR_REPAIR});
}

static void on_outline(struct part *p)
{
    struct transfers *t = p->transfers;

    if (t->pull.outline.recovery != transfers_recovery(p)) {
        give_up_attempt(p, "one of the two replicas has missed a recovery");
        return;
    }
    if (t->repair.is_whole || !needs_all_files(t->repair.from, t->pull.outline.removed_to)) {
        pull_copy(p, (struct segment_range){.from = t->repair.from, .to = t->repair.to});
        return;
    }
    pull_end(p, INTAKE_INTERRUPTED);
    choose_range(p, true);
}

static bool is_range_settled(const struct part *p)
{
    const struct segment_list *list = segments_list(p->files.segments);

    for (u32 i = 0; i < list->count && list->files[i].first < p->transfers->repair.to; i++)
        if (!segments_is_settled(p->files.segments, &list->files[i])) return false;
    return true;
}

static void replace_files(struct part *p)
{
    struct segments *s = p->files.segments;
    struct transfers *t = p->transfers;
    struct segment_list *received = segment_intake_files(t->pull.intake);
    u64 from = t->repair.from, to = t->repair.to, removed_to = segments_list(s)->removed_to;

    bool has_compacted = removed_to != t->repair.removed_to && needs_all_files(from, removed_to);
    if (has_compacted || segments_replace(s, from, to, received->files, received->count)) {
        give_up_attempt(p, "compaction has changed the files meanwhile");
        t->repair.to = 0;
        return;
    }
    segments_cancel_pass(s); /* it may drop a tombstone that the new files need */
    segments_raise_removed_to(s, received->removed_to);
    p->machine->ops->files->refilled(p->machine, from);
    p->stats.repairs++;
    transfers_log(p, LOG_WARN, "damaged records repaired replica=%u from=%lu to=%lu bytes=%lu",
                  t->pull.source, from, to, t->pull.bytes);
    pull_end(p, INTAKE_TAKEN);
    t->repair.to = t->repair.failures = 0;
}

/* Retention, a snapshot or the repair itself has removed the damaged file from the range. */
static void forget_range(struct part *p)
{
    if (pull_is_for(p, RECORDS_FOR_REPAIR)) pull_end(p, INTAKE_INTERRUPTED);
    p->transfers->repair.to = p->transfers->repair.failures = 0;
}

void repair_turn(struct part *p)
{
    const struct segment_file *damaged = segments_first_damaged(p->files.segments);

    if (p->transfers && p->transfers->repair.to &&
        (!damaged || damaged->first >= p->transfers->repair.to || p->shipping.in.committing))
        forget_range(p);
    if (LIKELY(!damaged) || pull_is_for(p, RECORDS_FOR_SNAPSHOT)) return;
    struct transfers *t = transfers_of(p);
    if (raft_is_leader(p->raft) && p->now >= t->repair.resign_at) {
        t->repair.resign_at = p->now + RESIGN_EVERY;
        part_resign(p);
    }
    if (t->pull.state == PULL_OUTLINED) on_outline(p);
    if (t->pull.state == PULL_FAILED) give_up_attempt(p, t->pull.problem);
    if (t->pull.state == PULL_DONE && is_range_settled(p)) replace_files(p);
    if (repair_deadline(p) <= p->now) begin_attempt(p);
}

nanos repair_deadline(const struct part *p)
{
    bool is_due = p->transfers->pull.state == PULL_NONE &&
                  segments_first_damaged(p->files.segments);

    return is_due ? p->transfers->repair.next_at : NANOS_NEVER;
}
