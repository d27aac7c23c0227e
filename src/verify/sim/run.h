/* One seed from beginning to end. */
#pragma once

#include "verify/check/etcd/check.h"
#include "verify/check/kafka/check.h"
#include "verify/sim/links/links.h"
#include "verify/sim/s3/s3.h"
#include "verify/sim/options.h"
#include "verify/sim/steps.h"
#include "verify/sim/swarm/features.h"

#define RUN_TEXT_MAX 8192

struct run_result {
    u64 seed, trace_hash, events, operations, faults, violations, undecided;
    u64 splits, merges, moves;
    u32 deaths[STEP_PLACES]; /* steps.h */
    feature_set reached;     /* with --swarm */
    u64 etcd[ETCD_COVERED_COUNT], kafka[KAFKA_COVERED_COUNT], s3[S3_COVERED_COUNT],
        links[LINKS_COVERED_COUNT];
    nanos simulated;
    char text[RUN_TEXT_MAX]; /* the violations, for people */
};

/* A world that is ready to start, and its end; for who runs it in another way than run_seed does. */
struct world;
struct world *run_begin(const struct sim_options *options, u64 seed);
void run_end(struct world *w);

void run_seed(const struct sim_options *options, u64 seed, struct run_result *out);
