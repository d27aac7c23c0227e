/* Clients of the etcd API in a simulated cluster: with --etcd, and as a feature of the swarm. */
#pragma once

#include "verify/check/etcd/check.h"
#include "verify/sim/world.h"

/* Opens the node's listener, with limits that the small data of a run reaches. */
void sim_etcd_configure(struct host *h);
/* Sets w->etcd. */
void sim_etcd_make_clients(struct world *w);
void sim_etcd_free(struct world *w);

/* After healing: all leases must end, a last read must succeed, and the recorder must reach it. */
void sim_etcd_finish(struct world *w);
/* Requests from `since` on must have had a quick and definite answer. */
void sim_etcd_check_liveness(struct world *w, nanos since);
/* Marks the reads that may be stale: beside a standstill, and before `until` with skewed clocks. */
void sim_etcd_forget_reads(struct world *w, nanos until);
void sim_etcd_check(struct world *w, struct findings *findings, u64 coverage[ETCD_COVERED_COUNT]);
void sim_etcd_print_coverage(const u64 coverage[ETCD_COVERED_COUNT]);
