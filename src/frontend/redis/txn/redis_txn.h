/* Transactions of Redis clients. The coordinator (server/txn) runs each command in the partition of
 * its keys. This strategy adds what Redis needs beyond that: it finds the texts of scripts, and it
 * runs commands whose keys lie in several partitions. */
#pragma once

#include "server/txn/txn.h"

struct workplaces;

/* txn_new with this strategy. `workplaces` must last as long as `ts` takes turns.
 *
 *   is_apart   a script of the transaction is known to use keys of several partitions
 *
 * The transaction may have commands of other models, too. It then ends with TXN_SPREAD if the keys
 * of one command lie in several partitions. */
struct txn *redis_txn_new(struct txns *ts, struct workplaces *workplaces,
                          const struct txn_spec *spec, bool is_apart);
