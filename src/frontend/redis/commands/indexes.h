/* Dropping indexes. */
#pragma once

#include "model/core/definitions.h"

struct call;
struct slot;

/* As in RediSearch, FLUSHALL and a FLUSHDB of database 0 drop the keyspace's indexes. This is for any
 * command that was just submitted, and does nothing for the others. */
void redis_drop_indexes_after_flush(const struct call *call);

/* ---- FT.DROPINDEX, between indexes.c and drop_documents.c. Both answer the slot ---- */

void redis_drop_index(struct slot *s, str name, u64 epoch);
/* Deletes the index's documents, as far as the user may, and then drops the index. */
void redis_drop_documents(struct slot *s, const struct core_definition *index);
