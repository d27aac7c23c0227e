/* The keys behind an index, and dropping indexes. */
#pragma once

#include "model/core/definitions.h"

struct call;
struct slot;

/* Whether `holds` is true of each prefix of the index or alias. True also if there is no such index. */
typedef bool (*index_prefix_fn)(const struct call *call, str prefix);
bool redis_all_index_prefixes(const struct call *call, str name, index_prefix_fn holds);

/* As struct object_rule has them: the user may read every key that the index can have. */
bool redis_may_create_index(const struct call *call);
bool redis_may_change_index(const struct call *call);
bool redis_may_point_alias(const struct call *call);

/* As in RediSearch, FLUSHALL and a FLUSHDB of database 0 drop the keyspace's indexes. This is for any
 * command that was just submitted, and does nothing for the others. */
void redis_drop_indexes_after_flush(const struct call *call);

/* ---- FT.DROPINDEX, between indexes.c and drop_documents.c. Both answer the slot ---- */

void redis_drop_index(struct slot *s, str name, u64 epoch);
/* Deletes the index's documents, as far as the user may, and then drops the index. */
void redis_drop_documents(struct slot *s, const struct core_definition *index);
