/* A JSON document as RedisJSON 2 writes it in DUMP and in dump files: a value of the module type
 * ReJSON-RL (rdb_foreign.h) with one string, the document's text. */
#pragma once

#include "model/kv/redis/rdb_value.h"

/* Each of these takes what follows the type's byte. */
bool rdb_is_json(str module_value);
void rdb_put_json(struct buf *out, str document);
/* One element of one text, which is canonical. */
MUST_USE err rdb_json_each(struct rdb_value *v);
