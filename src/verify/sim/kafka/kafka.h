/* Clients of the Kafka protocol in a simulated cluster: with --kafka, and as a feature of the swarm. */
#pragma once

#include "verify/check/kafka/check.h"
#include "verify/sim/world.h"

/* Opens the node's listener, with limits that the small data of a run reaches. */
void sim_kafka_configure(struct host *h);
/* True for half of the seeds. */
bool sim_kafka_has_transactions(const struct world *w);
/* Sets w->kafka. */
void sim_kafka_make_clients(struct world *w);
void sim_kafka_free(struct world *w);

struct churn;
struct core;
/* A step of the operator. False: the step is free for other work. */
bool sim_kafka_operate(struct churn *c, const struct core *map);

/* The faults `segment`, `absence` and `outage`. False: nothing was struck. */
bool sim_kafka_strike_segment(struct world *w, struct prng *p);
bool sim_kafka_strike_absence(struct world *w, struct prng *p);
bool sim_kafka_strike_outage(struct world *w, struct prng *p);

struct part;
struct sim_transfer_counts { /* of a replica since its start */
    u64 snapshots, repairs;
};
/* After each turn of any replica of the partition `id`. */
void sim_kafka_watch_replica(struct host *h, u64 id, struct part *part,
                             struct sim_transfer_counts *seen);

/* After healing: every log must take records, every group must become stable and commit, and every
 * replica must deliver its whole log. */
void sim_kafka_finish(struct world *w);
/* Marks the reads that may be stale: beside a standstill, and before `until` with skewed clocks. */
void sim_kafka_forget_reads(struct world *w, nanos until);
void sim_kafka_check(struct world *w, struct findings *findings, u64 coverage[KAFKA_COVERED_COUNT]);
void sim_kafka_print_coverage(const u64 coverage[KAFKA_COVERED_COUNT]);
