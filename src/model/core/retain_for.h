/* The topic setting retain-for: consumer groups and share groups, with commas between them. Retention
 * and compaction spare each record until all of these groups have finished it. */
#pragma once

#include "model/core/core.h"

bool core_retain_for_is_valid(str list);
/* Identifies the list in the partitions. 0: the topic names no group. */
u64 core_retain_for_hash(const struct core_keyspace *topic);
/* Borrowed from the map. Empty: the list is shorter. */
str core_retain_for_group(const struct core_keyspace *topic, u64 position);
bool core_retains_for(const struct core_keyspace *topic, str group);
