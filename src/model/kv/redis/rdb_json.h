/* A JSON document as RedisJSON 2 writes it in DUMP and in dump files: a value of the module type
 * ReJSON-RL (rdb_foreign.h) with one string, the document's text. */
#pragma once

#include "model/kv/redis/rdb_value.h"

/* Each of these takes what follows the type's byte. */
bool rdb_is_json(str module_value);
void rdb_put_json(struct buf *out, str document);
/* One element of one text, which is canonical. */
MUST_USE err rdb_json_each(struct rdb_value *v);

/* If JSON.SET would round a number of this stored document, `out` becomes the payload for a RESTORE,
 * which does not. Otherwise the result is false, and `out` is of no use. */
bool rdb_json_needs_restore(str document, struct buf *out);
