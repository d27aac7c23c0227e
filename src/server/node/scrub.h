/* The scrubber of the store's files, and the file `scrub`, from which all three scrubbers of a node
 * continue after a restart (docs/formats/identity.md#scrub-positions).
 *
 * Only a start can repair a store file. So after damage the node restarts itself, once other nodes can
 * resync each replica with rows in that file. Until then those replicas count as not intact. */
#pragma once

#include "server/objects/objects.h"
#include "storage/segments/pool.h"
#include "storage/store/kvs.h"

struct node;
struct store;

struct scrub_positions { /* only u64s, in the order of the file */
    struct store_scrub {
        u64 began_s;     /* the latest round, by the wall clock; 0: none yet */
        u64 after, last; /* numbers of files. Equal: that round is over */
    } store;
    struct segment_scrub segments;
    struct fragment_scrub fragments;
};

struct scrub {
    struct store_scrub at;
    struct scrub_positions saved;
    nanos started_at, step_at, save_at, repair_at;
    struct env_job step, save; /* run NULL: not now */
    struct kvs_scrubbed file;  /* the step's result */
    struct kvs_range damaged;
    char damaged_file[32]; /* empty: none */
    u64 bytes, rounds;
};

void scrub_begin(struct node *n); /* blocks */
void scrub_step(struct node *n);  /* several times a second */
void scrub_done(struct scrub *s);
bool scrub_doubts(const struct scrub *s, const struct store *store); /* it may have damaged rows */
/* STATUS_DAMAGED: no peer may count on this node to resync a replica. */
bool scrub_reports_damage(const struct node *n, u64 marks_of_peers);
void scrub_metrics(const struct scrub *s, struct buf *out);
