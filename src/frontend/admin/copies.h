/* GET /v1/keyspaces/LABEL/copies: each copy of the data (model/core/flows.h), with what a purge has
 * to do about the copy, and whether the copy is within the residency. */
#pragma once

#include "frontend/admin/admin_internal.h"

void admin_get_copies(struct admin_request *r);
/* POST: a restore adds a copy record. */
bool admin_make_copy_record(struct admin_request *r, const struct core *map,
                            struct core_command *cmd);
/* The member "copies" of a keyspace, for a backup's manifest. Absent without a record. */
void admin_put_copy_records(struct buf *out, const struct core *map, const struct core_keyspace *k);
