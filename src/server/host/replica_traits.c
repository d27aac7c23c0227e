/* What the node has to know about each kind of state machine. See replicas.h. */
#include "server/host/replicas.h"

#include "base/assert.h"

const struct replica_traits *replica_traits(u8 machine)
{
    static const struct replica_traits traits[REPLICA_MACHINES] = {
        [REPLICA_RING] = {.has_own_log = true, .serves_without_core = true},
        [REPLICA_REGISTERS] = {.has_own_log = true},
        [REPLICA_LEDGER] = {.has_own_log = true, .self_governed = true},
    };

    assert(machine < REPLICA_MACHINES);
    return &traits[machine];
}
