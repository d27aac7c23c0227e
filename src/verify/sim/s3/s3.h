/* Clients of the S3 API in a simulated cluster: with --s3, and as a feature of the swarm. README.md
 * says what is checked. */
#pragma once

#include "verify/check/findings.h"
#include "verify/sim/world.h"

struct churn;
struct core;

#define SIM_S3_KEY_ID "simulated"
#define SIM_S3_SECRET "the-secret-of-this-world"

enum sim_s3_coverage {
    S3_COVERED_OPERATIONS,
    S3_COVERED_CHUNKS,
    S3_COVERED_SHORT_CHUNKS, /* published without all their fragments */
    S3_COVERED_MOVED_CHUNKS,
    S3_COVERED_FLIPS,
    S3_COVERED_EXPIRED_BLOBS,
    S3_COVERED_DROPPED_BUCKETS,
    S3_COVERED_COUNT
};

/* Opens the node's listener, with cells and chunks that the small objects of a run fill. */
void sim_s3_configure(struct host *h);
void sim_s3_make_clients(struct world *w); /* sets w->s3 */
void sim_s3_free(struct world *w);

/* A step of the operator: settings, buckets, splits and merges. False: nothing was asked. */
bool sim_s3_operate(struct churn *c, const struct core *map, bool may_reshape);

/* ---- chunk_disks.c ---- */

#define SIM_CHUNK_DISKS 2
extern const char *const sim_chunk_disks[SIM_CHUNK_DISKS]; /* for disk_fail_directory */
bool sim_s3_has_chunk_disks(const struct world *w);        /* in even seeds and drills */
void sim_s3_attach_chunk_disks(struct host *h);
void sim_s3_replace_chunk_disk(struct host *h, u32 index); /* by an empty one */
bool sim_s3_strike_chunk_disk(struct world *w, struct prng *p);

/* ---- fragments.c ---- */

void sim_s3_on_apply(struct world *w, u64 partition, str entry, str reply);
/* Every chunk with a fragment on this host can be rebuilt from the others. */
bool sim_s3_can_do_without(const struct world *w, const struct host *h);
void sim_s3_on_disk_lost(struct world *w);
bool sim_s3_strike_fragment(struct world *w, struct prng *p);

/* ---- After healing ---- */

/* Every object must be read and repaired. Then all are deleted, and no fragment may remain. */
void sim_s3_finish(struct world *w);
/* Forgets the reads that may be stale: beside a standstill, and before `until` with skewed clocks. */
void sim_s3_forget_reads(struct world *w, nanos until);
void sim_s3_check(struct world *w, struct findings *findings, u64 coverage[S3_COVERED_COUNT]);
void sim_s3_print_coverage(const u64 coverage[S3_COVERED_COUNT]);
