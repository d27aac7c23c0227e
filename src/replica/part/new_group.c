/* See new_group.h. */
#include "replica/part/new_group.h"

#include "algorithms/raft/new_group.h"
#include "replica/part/part_internal.h"

void part_boot_new_group(struct part *p, nanos node_started_at, bool campaigns_first)
{
    if (p->options.fresh) raft_boot_new_group(p->raft, node_started_at, campaigns_first);
}

void part_set_first_term(struct part *p, u64 term) { raft_set_first_term(p->raft, term); }
