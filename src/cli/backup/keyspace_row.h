/* The catalogue row of a keyspace, in a manifest or in the answer to BACKUP_KEYSPACES_PATH. */
#pragma once

#include "model/core/core.h"
#include "wire/json/json.h"

/* The texts are borrowed from `j`. Earlier releases wrote no row, so their settings are read from
 * the printed members. False: the row is damaged, or has a setting of a newer program. */
bool keyspace_row_read(const struct json *j, u32 k, struct core_keyspace *out);
/* Removes the settings that one node cannot meet, and the limits that would delete or refuse data there. */
void keyspace_row_fit_one_node(struct core_keyspace *row);
