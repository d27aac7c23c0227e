/* The first election of a new partition. */
#pragma once

#include "base/types.h"

struct part;

/* raft_boot_new_group, directly after part_boot. */
void part_boot_new_group(struct part *p, nanos node_started_at, bool campaigns_first);
void part_set_first_term(struct part *p, u64 term); /* raft_set_first_term */
