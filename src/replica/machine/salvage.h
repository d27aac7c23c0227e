/* A leaderless replica keeps its readable rows after damage to the store, because those rows may be
 * the last copies of acknowledged writes. The word `lacks` of its state then holds the lost range, in
 * which an absent row proves nothing (docs/formats/store.md#salvaged-replicas). The keys of these
 * machines begin with a position:u64be. */
#pragma once

#include "replica/machine/entry.h"

#define SALVAGE_LEVEL 4 /* the format level of a range in `lacks`, and of SALVAGE_ACCEPTED */

/* The body of a TICK: an operator lets the replica continue with the rows that it has. */
#define SALVAGE_ACCEPTED STR("\0\0\0\0accept-loss")

/* `lacks` of a ledger's replica after a forced recovery: its rows are whole, but may be old. */
#define SALVAGE_RETIRED 2

/* An odd word means that anything may be lost. */
static inline bool salvage_has_range(u64 lacks) { return lacks && !(lacks & 1); }

/* Set in a word with a range, unless the replica has yet to replay its log (loss.awaits_replay). */
#define SALVAGE_REPLAYED ((u64)2)

static inline bool salvage_awaits_replay(u64 lacks)
{
    return salvage_has_range(lacks) && !(lacks & SALVAGE_REPLAYED);
}

static inline bool salvage_awaits_resync(u64 lacks)
{
    return salvage_has_range(lacks) && lacks & SALVAGE_REPLAYED;
}

/* A new word, whose range covers both the old range and these positions. */
u64 salvage_widen(u64 lacks, u64 first, u64 last);
bool salvage_may_lack(u64 lacks, str row);
bool salvage_is_accepted(const struct entry *e);
