/* What etcd clients do, a file each. */
#pragma once

#include "verify/sim/etcd/session.h"

extern const struct session_workload session_recorder;
extern const struct session_workload session_kubernetes;
extern const struct session_workload session_txns;
extern const struct session_workload session_watchers;
extern const struct session_workload session_leases;
extern const struct session_workload session_locks;
