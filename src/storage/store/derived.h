/* Derived rows: data that a replica computes from other rows, such as an index. A snapshot carries
 * derived rows, but the rows may differ between replicas. Derived rows bypass the front table: the
 * owner buffers the changes, and each checkpoint writes the changes in its own atomic step. The loss
 * of a derived row is no loss of data. */
#pragma once

#include "storage/store/store.h"

enum { STORE_LOCAL_DERIVED = 0x80, STORE_DERIVED_LEVEL = 4 };

/* ---- Writing ---- */

struct derived_batch;

struct derived_owner {
    /* A checkpoint begins. True: there is more to write, in `write`. */
    bool (*freeze)(struct derived_owner *o, struct derived_batch *b);
    void (*write)(const struct derived_owner *o, struct derived_batch *b); /* on a worker */
    void (*done)(struct derived_owner *o, bool is_written);

    /* The owner sets these. */
    bool wants_checkpoint; /* also if no entry was applied since the last checkpoint */
    bool is_idle;          /* the owner has nothing to derive, and needs no turns */
    bool is_full;          /* entries must wait for a checkpoint */
    bool is_behind;        /* the stored rows may show data that the last checkpoint lacks */
    bool has_query;        /* the machine's latest long read is a query, which may begin again */
    bool awaits_space;     /* the owner has deleted its rows on a full disk */
    /* The replica sets these. */
    bool has_waiting_queries;
    bool lacks_space;
    u64 free_bytes; /* of the disk, while the owner awaits space; 0: unknown */
    nanos measure_at;
};

void store_set_derived(struct store *s, struct derived_owner *o); /* NULL: none */
struct derived_owner *store_derived(const struct store *s);       /* or NULL */

/* All copy their arguments. The last put or delete of a key counts, and follows all drops. */
void derived_put(struct derived_batch *b, str key, str value);
void derived_delete(struct derived_batch *b, str key);
void derived_drop(struct derived_batch *b, str prefix); /* only in `freeze` */
/* The row with the empty key, for the child of a split that this checkpoint creates, if any. */
void derived_put_for_child(struct derived_batch *b, str value); /* only in `freeze` */

/* At a start after damage: deletes all derived rows if any row of the store is lost. Blocks. */
MUST_USE err store_repair_derived(struct store *s);

/* ---- Reading: both calls block ---- */

struct derived_source {
    struct kvs *kvs;
    u64 part;
    struct kvs_snapshot *snapshot; /* NULL: the latest checkpoint */
    struct meter *meter;           /* of the reading store; NULL in a job */
};

struct derived_source derived_source_of(struct store *s);
/* The present rows of another replica on this node. They stay readable until derived_unpin. */
struct derived_source derived_pin(struct store *s, u64 part);
void derived_unpin(struct derived_source *source);

/* Replaces *value. */
MUST_USE err derived_get(const struct derived_source *source, str key, struct buf *value,
                         bool *found);
/* Visits rows of [*from, to) until `visit` returns false, or many deleted rows were passed. *from
 * becomes the key at which to continue, or empty at the end. */
MUST_USE err derived_scan(const struct derived_source *source, struct buf *from, str to,
                          store_visit_fn visit, void *context);

bool store_has_free_moment(const struct store *s); /* store_moment would succeed */

/* For a backup. */
void store_snapshot_skip_derived(struct store_snapshot *sn);
