/* What CONFIG SET changes of the connection's keyspace: settings that the cluster's core decides. The
 * answer waits until every living node has them, so that who writes next finds them everywhere. */
#pragma once

#include "base/list.h"
#include "base/str.h"
#include "model/core/core.h"

struct call;
struct client;
struct redis_command;
struct redis_door;
struct resp_writer;
struct slot;

enum { KEYSPACE_SETTINGS_MAX = 6 }; /* of one CONFIG SET */

/* Its value, as people read it; the default while there is no map. */
str redis_keyspace_setting(const struct call *call, enum core_keyspace_setting s, u8 *out,
                           size_t size);
/* May it be set to this? Replies with the error if not. */
bool redis_keyspace_setting_check(struct call *call, const char *name, enum core_keyspace_setting s,
                                  str value);
/* The same as the core writes it. */
str redis_keyspace_setting_value(enum core_keyspace_setting s, str value);
/* Set all of them; the answer comes later. */
void redis_keyspace_settings_change(struct call *call, const struct core_setting_row *rows,
                                    u32 count);

/* Proposes any change of the map, and answers the slot, which decides (slot.h), with +OK or with
 * what `refuse` writes. */
typedef void (*redis_refusal_fn)(const struct core_reply *reply, struct resp_writer *w);
void redis_change_map(struct slot *s, const struct core_command *cmd, redis_refusal_fn refuse);

/* Is this a CONFIG that is about the connection's keyspace alone? commands/config.c */
bool redis_config_is_of_keyspace(const struct redis_command *cmd, const str *argv, u32 argc);

/* Of the door: changes under way. */
void redis_keyspace_changes_drop(struct redis_door *d);
