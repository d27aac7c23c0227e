/* The signature of a writer's request, and the ledger that the request is for (docs/formats/ledger.md).
 *
 * A request names its ledger in a last entry, which is too short to be a command. Otherwise a faulty
 * member could submit the request to any other ledger on which the writer uses the same key. */
#pragma once

#include "model/ledger/keys.h"
#include "model/ledger/ledger.h"

/* `request` has the head and the commands, and gains the rest. `ledger` may be NULL, unless the
 * ledger has contracts=only. */
void ledger_request_sign(const struct ledger_keys *keys, const struct digest *ledger,
                         struct buf *request);

/* May the members of this ledger order the request? `r` is decoded from `bytes`. */
bool ledger_request_is_authentic(str bytes, const struct ledger_request *r,
                                 const struct digest *ledger, const struct ledger_config *config);
