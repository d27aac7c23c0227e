/* One partition's side of two-phase commit, for any state machine. The machine keeps a lock table
 * (prepared.h) in its state, and passes each entry with entry_is_of_txn to txn_participant_apply.
 *
 * PREPARE runs the commands, undoes them, and keeps them beside locks on their keys. The replies
 * travel in the vote. They hold if the transaction commits: the locks keep the keys unchanged, and
 * DECIDE or RESOLVE runs the commands again with the same time and seed.
 *
 * The PREPARE of the primary participant (the anchor) may name the other participants. Then the
 * transaction is committed as soon as all are prepared, and DECIDE only records that. Recovery asks
 * each of them by PREVENT whether it is prepared; one that is not refuses the PREPARE from then on.
 */
#pragma once

#include "model/txn/model.h"
#include "replica/machine/machine.h"

struct txn_participant { /* a state machine while it applies one entry */
    const struct txn_model *model;
    void *context; /* for the model's operations */
    struct kv_txns **table;
    u64 ver;      /* of the entry; above that of every earlier one */
    u64 clock;    /* machine_clock_hlc, with the entry counted */
    u64 ahead_us; /* machine_ahead_us */
};

/* Applies a PREPARE, DECIDE, RESOLVE, RECOVER or PREVENT, and appends its reply to `out`. An err is
 * ERR_MALFORMED or the model's, and stops the node. */
MUST_USE err txn_participant_apply(const struct txn_participant *pt, const struct entry *e,
                                   struct buf *out);

/* For machine_ops.txn.waits: the PREPARE meets locks, and may wait for them instead of being refused. */
bool txn_prepare_waits(const struct txn_model *model, const struct kv_txns *t, str body);
/* This is machine_ops.txn.priority_of. */
bool txn_priority_of(const struct machine *m, const struct entry *e, struct machine_txn *out);
/* For machine_ops.sharding.covers: the span has the keys of a RESOLVE, RECOVER or PREVENT. True of any other
 * entry. */
bool txn_covers(const struct span *span, u8 op, str body);

/* The other transaction whose lock on the key conflicts with this PREPARE; NULL: there is none. */
const struct kv_prepared *txn_holder_for(const struct kv_txns *t, const struct txn_prepare *p,
                                         str key, bool writes);
