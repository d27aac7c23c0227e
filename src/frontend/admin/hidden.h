/* The admin routes of hidden keyspaces (model/core/hidden.h). */
#pragma once

#include "frontend/admin/commands.h"

/* The member "hidden": hidden keyspaces and kept keys, newest keyspace first. Omitted if empty. */
void admin_put_hidden(struct buf *out, bool *first, const struct core *map);
/* The member "restores": the paused and the guarded keyspaces. Omitted if empty. */
void admin_put_restores(struct buf *out, bool *first, const struct core *map);
/* The keyspace whose rights apply to the name in the path. Empty: those for the whole cluster. */
str admin_rights_keyspace(const struct admin_request *r);

bool admin_make_ks_undrop(struct admin_request *r, const struct core *map,
                          struct core_command *cmd);
bool admin_make_ks_stage(struct admin_request *r, const struct core *map, struct core_command *cmd);
bool admin_make_ks_switch(struct admin_request *r, const struct core *map,
                          struct core_command *cmd);
bool admin_make_ks_inherit(struct admin_request *r, const struct core *map,
                           struct core_command *cmd);
bool admin_make_ks_erase(struct admin_request *r, const struct core *map, struct core_command *cmd);
bool admin_make_ks_key(struct admin_request *r, const struct core *map, struct core_command *cmd);
bool admin_make_ks_restore_state(struct admin_request *r, const struct core *map,
                                 struct core_command *cmd);
/* The member "deleted-keys": the names of the deleted backup keys, in hex. */
void admin_put_deleted_keys(struct buf *out, bool *first, const struct core *map);
