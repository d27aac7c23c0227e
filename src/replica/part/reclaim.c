/* Retention on a follower whose disk is full. Such a follower gets neither entries nor a snapshot,
 * so it never applies the entry that would free its space. Instead it asks the leader for the start
 * offset, and deletes its files below that. */
#include "replica/part/transfers.h"

#include "replica/machine/files.h"

#define ASK_EVERY (2 * NANOS_SEC)

static bool is_wanted(const struct part *p)
{
    return p->disk_full && !raft_is_leader(p->raft) && segments_list(p->files.segments)->count;
}

void reclaim_turn(struct part *p)
{
    if (LIKELY(!is_wanted(p))) return;
    struct transfers *t = transfers_of(p);

    if (p->now < t->reclaim_at) return;
    t->reclaim_at = p->now + ASK_EVERY;
    if (raft_leader(p->raft))
        transfers_send_request(p, raft_leader(p->raft),
                               &(struct records_request){.purpose = RECORDS_START_ONLY});
}

nanos reclaim_deadline(const struct part *p)
{
    return is_wanted(p) ? p->transfers->reclaim_at : NANOS_NEVER;
}

void reclaim_on_start(struct part *p, u64 start)
{
    if (is_wanted(p) && !p->shipping.in.committing)
        p->machine->ops->files->drop_before(p->machine, start);
}
