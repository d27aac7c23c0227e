/* Topics and the group coordinator as a backup sees them: keyspaces that are named by their labels,
 * topic:NAME and kafka:coordinator. No other keyspace has a colon in its name. */
#pragma once

#include "base/buf.h"

struct admin_request;
struct core;
struct core_command;
struct core_keyspace;

/* Any keyspace, by its name or label. NULL: there is none. */
const struct core_keyspace *admin_backup_keyspace(const struct core *map, str label);
/* POST /v1/backup/coordinator */
bool admin_make_coordinator(struct admin_request *r, const struct core *map,
                            struct core_command *cmd);
/* An element of GET /v1/keyspaces?kafka=1. */
void admin_put_kafka_keyspace(struct buf *out, const struct core *map,
                              const struct core_keyspace *k);
/* The member "kafka-settings" of that answer: the cluster-wide settings that are set. */
void admin_put_kafka_defaults(struct buf *out, bool *first, const struct core *map);
/* The member "row": the keyspace's catalogue row, without its identity and its backup key. */
void admin_put_portable_row(struct buf *out, bool *first, const struct core_keyspace *k);
