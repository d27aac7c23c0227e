/* The indexes of one replica, over database 0. Indexes follow from the rows, and are no replicated
 * state. From format level 4 on, checkpoints store them. Until an index is complete, queries scan. */
#pragma once

#include "model/search/budget.h"
#include "model/search/results.h"

struct search_indexes;

/* Both arguments outlive the result. */
struct search_indexes *search_indexes_new(struct kv *kv, struct search_budget *budget);
void search_indexes_free(struct search_indexes *x); /* NULL is accepted */

struct search_definitions { /* of a keyspace */
    const str *texts;
    u32 count;
    u64 epoch;      /* of the cluster map */
    bool may_store; /* by its format level */
};
/* Keeps the indexes that have one of these definitions, drops the others and begins the new ones. */
void search_indexes_define(struct search_indexes *x, const struct search_definitions *d);

/* Each follows that change of the keyspace's state. */
MUST_USE err search_indexes_load(struct search_indexes *x); /* kv_state_decode */
void search_indexes_split(struct search_indexes *x);
void search_indexes_merge(struct search_indexes *x, const struct kv *right);

/* Both run between entries, and while no read is suspended in the middle of a scan. Each does about
 * a millisecond of work. The first follows the changes of the latest entry; the second does what is
 * left of that, and builds. A held query is suspended without a snapshot. An error is the store's. */
MUST_USE err search_indexes_follow(struct search_indexes *x, size_t entry_bytes);
MUST_USE err search_indexes_work(struct search_indexes *x, bool has_held_query, bool *more);

/* Only an index that is not stored can be over the limit of memory. */
enum local_state { INDEX_BUILDING, INDEX_COMPLETE, INDEX_OVER_LIMIT, INDEX_DROPPED };

/* In both, `x` may be NULL. INDEX_DROPPED: the replica has no such index. */
enum local_state search_indexes_state(const struct search_indexes *x, str definition);
u64 search_indexes_bytes(const struct search_indexes *x); /* in memory */
/* While several keyspaces have indexes, a replica gives up its largest ones down to this share of a
 * full budget. UINT64_MAX: others give way. 0, the default: the index that grows gives way. */
void search_indexes_set_share(struct search_indexes *x, u64 bytes);

/* ---- run.c ---- */

/* Takes each match in place of a share. A document that exceeds a limit of work is left out. */
struct search_visitor {
    const str *fields;
    u32 field_count;
    /* The key, then each field's first value as text, or null. */
    void (*visit)(void *context, const struct search_value *columns);
    void *context;
};

struct search_call {
    struct view *view; /* a reader's */
    enum search_command command;
    str definition;
    const str *args; /* after the index's name */
    u32 count;
    /* The user may read only some keys. `rights` identifies these rules; empty: all keys. */
    str rights;
    bool (*may_read)(const void *context, str key);
    const void *context;
    size_t bytes_max;
    const struct search_visitor *visitor; /* of an FT_SEARCH with NOCONTENT; usually NULL */
};

/* Replies with this partition's share (results.h) as a bulk string, or with an error. The reply is
 * void if the view has failed or needs a tick. `x` may be NULL, or lack the index. False: the reply
 * is an error. With a visitor, only an error is replied. */
bool search_run(struct search_indexes *x, const struct search_call *call, struct resp_writer *w);
