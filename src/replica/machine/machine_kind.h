/* The kinds of state machine. The catalog of replicas stores these numbers:
 * docs/formats/identity.md. */
#pragma once

enum replica_machine {
    REPLICA_CORE = 1,
    REPLICA_REDIS = 2,
    REPLICA_RING = 3,
    REPLICA_REGISTERS = 4,
    REPLICA_LEDGER = 5,
    REPLICA_MVCC = 6,
    REPLICA_TOPIC = 7,
    REPLICA_COORDINATOR = 8,
    REPLICA_BUCKET = 9,
    REPLICA_LEDGER_COPY = 10,
    REPLICA_MACHINES
};
