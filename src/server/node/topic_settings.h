/* From a topic's settings in the cluster map to those of its state machine. */
#pragma once

struct core;
struct core_keyspace;
struct machine;

void node_configure_topic(struct machine *m, const struct core *map, const struct core_keyspace *k);
