/* The definitions of a keyspace in a restore. The request is `Q.DEFINE name text` with the kind in
 * place of the database; it is no command of the Redis port. */
#pragma once

#include "replica/machine/backup.h"

bool restore_definition(struct restore_sink *sink, const struct backup_row *row);

/* In the node, as `decode` of struct restore_model. */
bool restore_is_definition(const str *argv, u32 argc);
bool restore_decode_definition(u8 kind, const str *argv, const struct restore_policy *policy,
                               struct restore_entry *out, struct buf *reason);
