/* A processor with emit= would emit a wrong result for an evicted window. */
#pragma once

struct core;
struct core_keyspace;
struct machine;

/* Keeps the windows of such processors from eviction. Follows part_set_cache. */
void node_pin_open_windows(struct machine *m, const struct core *map,
                           const struct core_keyspace *k);
