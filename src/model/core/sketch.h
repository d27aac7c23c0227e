/* A sketch is a map that a client builds from the admin API's description of a cluster. It has the
 * cluster's nodes, settings and keyspaces, but ids and placements of its own. core_apply on a sketch
 * tells whether the cluster would accept a sequence of commands.
 *
 * What exists is added without the checks of a creation, which may no longer hold. A function that
 * returns false appends a sentence to `reason`. */
#pragma once

#include "model/core/topics.h"

struct core *core_sketch_new(u32 level, const u64 settings[CORE_CLUSTER_SETTINGS],
                             const struct core_topic_config *topic_defaults);
/* In the order of their ids. */
void core_sketch_node(struct core *c, u32 id, str rack, enum core_node_state state);
/* `core` and `default` come first. A node must be up. */
void core_sketch_keyspace(struct core *c, str name, const struct core_keyspace *resolved);
bool core_sketch_topic(struct core *c, const struct core_topic_change *create, struct buf *reason);

/* Applies the command. */
bool core_sketch_try(struct core *c, const struct core_command *cmd, struct buf *reason);

/* The defaults with the command's rows over them, at any format level. */
bool core_resolve_settings(const struct core_command *cmd, u64 out[CORE_CLUSTER_SETTINGS],
                           struct buf *reason);
/* The settings and texts that a CORE_KS_CREATE would give. The texts are borrowed from its rows. */
bool core_resolve_keyspace(const struct core_command *create, struct core_keyspace *out,
                           struct buf *reason);

/* keyspaces.c: sets what follows from the consistency of a new keyspace. */
void core_derive_settings(u64 settings[CORE_KEYSPACE_SETTINGS]);
/* One setting by itself. False: the text is no value of that setting. */
bool core_resolve_keyspace_setting(enum core_keyspace_setting s, str text, u64 *out);
