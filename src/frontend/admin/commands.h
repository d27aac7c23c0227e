/* What a POST asks for, as a command of the core. False: the reply says why not. The command
 * borrows from the request. */
#pragma once

#include "frontend/admin/admin_internal.h"

typedef bool (*admin_make_fn)(struct admin_request *r, const struct core *map,
                              struct core_command *cmd);

typedef const struct core_keyspace *(*admin_lookup_fn)(const struct core *map, str name);
/* The keyspace that the path names. NULL: the request is refused. */
const struct core_keyspace *admin_find_keyspace(struct admin_request *r, const struct core *map,
                                                admin_lookup_fn lookup);

bool admin_make_ks_create(struct admin_request *r, const struct core *map,
                          struct core_command *cmd);
bool admin_make_ks_set(struct admin_request *r, const struct core *map, struct core_command *cmd);
bool admin_make_ks_drop(struct admin_request *r, const struct core *map, struct core_command *cmd);
bool admin_make_ks_pin(struct admin_request *r, const struct core *map, struct core_command *cmd);
bool admin_make_drain(struct admin_request *r, const struct core *map, struct core_command *cmd);
bool admin_make_undrain(struct admin_request *r, const struct core *map, struct core_command *cmd);
bool admin_make_remove(struct admin_request *r, const struct core *map, struct core_command *cmd);
bool admin_make_move(struct admin_request *r, const struct core *map, struct core_command *cmd);
bool admin_make_split(struct admin_request *r, const struct core *map, struct core_command *cmd);
bool admin_make_merge(struct admin_request *r, const struct core *map, struct core_command *cmd);
void admin_post_transfer(struct admin_request *r);
void admin_post_recover(struct admin_request *r);
void admin_post_forget(struct admin_request *r);
bool admin_make_settings(struct admin_request *r, const struct core *map, struct core_command *cmd);
bool admin_make_user_set(struct admin_request *r, const struct core *map, struct core_command *cmd);
bool admin_make_user_drop(struct admin_request *r, const struct core *map, struct core_command *cmd);
bool admin_make_role_set(struct admin_request *r, const struct core *map, struct core_command *cmd);
bool admin_make_role_drop(struct admin_request *r, const struct core *map, struct core_command *cmd);
bool admin_make_version(struct admin_request *r, const struct core *map, struct core_command *cmd);
