/* A restored ledger: the rows of a backup, replicated by Raft, as of their newest signed checkpoint.
 *
 * A copy has no members and takes no writes, which would fork the ledger. The rows come from a single
 * member, so the copy checks each value against the signed root before a client sees the value. */
#pragma once

#include "model/ledger/ledger.h"

/* The command of a restore. Its argument begins with one of these bytes. */
#define LEDGER_COPY_RESTORE "ledger.restore"
enum { LEDGER_COPY_LOAD = 1, LEDGER_COPY_HAS_ROWS = 2, LEDGER_COPY_CHECK = 3 };

struct machine *ledger_copy_new(struct store *store, const struct ledger_options *options);
