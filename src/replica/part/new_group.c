/* See new_group.h. */
#include "replica/part/new_group.h"

#include "algorithms/raft/new_group.h"
#include "replica/part/part_internal.h"

void part_boot_new_group(struct part *p, nanos node_started_at, bool campaigns_first,
                         u64 first_term)
{
    raft_boot_first_term(p->raft, first_term);
    if (p->options.fresh) raft_boot_new_group(p->raft, node_started_at, campaigns_first);
}
