/* For this folder: the state of a run, and a client's requests. */
#pragma once

#include "model/bucket/records.h"
#include "verify/sim/client.h"
#include "verify/sim/s3/s3.h"

#define SIM_S3_LEVEL   3
#define SIM_S3_PORT    19379
#define SIM_S3_NAMES   4               /* in use at a time; half of them in each lasting bucket */
#define SIM_S3_EPOCH   (3 * NANOS_SEC) /* then other names are used, so each history stays short */
#define SIM_S3_COPIES  "copies"
#define SIM_S3_CODED   "coded"
#define SIM_S3_SCRATCH "scratch" /* clients create and delete it */

enum sim_s3_phase {
    SIM_S3_RUNNING,
    SIM_S3_SETTLING, /* until each lasting bucket has taken a chunked object */
    SIM_S3_READING,
    SIM_S3_DELETING,
};

struct sim_blob;
struct sim_flip;

struct sim_s3 {
    struct history history; /* a key is BUCKET/NAME, and a value the size and hash of a body */
    enum sim_s3_phase phase;
    u32 garbage_delay_s, scrub_interval_s;
    const char *code;
    u32 *keys, key_count, key_cap; /* that have been written to, or may have been */
    u32 keys_done;                 /* in this phase */
    u32 buckets_done;              /* likewise; a bit for each lasting bucket */
    u64 coverage[S3_COVERED_COUNT];

    /* fragments.c */
    struct sim_blob *blobs;
    u32 blob_count, blob_cap;
    struct sim_flip *flips;
    u32 flip_count, flip_cap;
    char description[512]; /* of the latest file that is amiss */
    u64 losses;            /* faults so far that have destroyed fragments */
};

static inline struct sim_s3 *sim_s3_of(const struct client *c) { return c->host->world->s3; }

/* ---- connection.c ---- */

struct s3_reply {
    u32 status;
    str etag, body;
};

struct s3_workload {
    struct workload base;
    void (*on_reply)(struct client *c, const struct client_request *request,
                     const struct s3_reply *reply);
};

struct s3_message {
    const char *method;
    str target, fields; /* the latter as in struct http_fields */
    str body;
    nanos pause; /* in the middle of the body */
};

extern const struct client_protocol s3_protocol;
void s3_send(struct client *c, const struct s3_message *m, u32 tag, u32 place);
bool s3_send_rest(struct client *c); /* of a body, after its pause. False: there is none */
/* Appends a line for each field, from Host to Authorization. */
void s3_sign(const struct s3_message *m, const char *host, nanos at, struct buf *out);
void s3_connection_done(struct client *c);

/* ---- workloads.c ---- */

extern const struct s3_workload s3_objects_workload, s3_buckets_workload, s3_auditor_workload;
void s3_workload_done(struct client *c);

/* ---- fragments.c. The last two return what is still missing, or NULL ---- */

void sim_fragments_start(struct world *w);
void sim_fragments_done(struct sim_s3 *s);
const char *sim_fragments_missing_repairs(const struct world *w);
const char *sim_fragments_missing_deletions(const struct world *w);
