/* Level 4. A DECIDE entry of a client's session commits a transaction and stores the client's reply
 * in one step (docs/design/transactions.md). Its body continues after that of an ordinary DECIDE:
 *
 *     DECIDE | key | reply | key's length:u32 | reply's length:u32
 *
 * The partition must have the key, because a repeat of the call looks there. A transaction id of
 * zeros stores the reply of a call that changes nothing. */
#pragma once

#include "replica/machine/entry.h"

#define CALL_DECISION_COMMITTED 'c' /* the state machine's reply */

struct call_decision {
    struct entry entry; /* with the body of an ordinary DECIDE */
    str key, reply;
};

void call_decision_append(str key, str reply, struct buf *decide);
/* False: `e` is any other entry. `out` borrows from `e`. */
bool call_decision_of(const struct entry *e, struct call_decision *out);
/* Does the session keep the reply? `outcome` is the state machine's reply to d->entry. */
bool call_decision_is_final(const struct call_decision *d, str outcome);
