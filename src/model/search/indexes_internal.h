/* What the files behind indexes.h share.
 *
 *   indexes.c      definitions, states and the budget
 *   changes.c      a new version of a document
 *   upkeep.c       following changed keys, and the work in the background
 *   checkpoint.c   what a checkpoint writes, and what a start, a split or a merge takes over
 *   run.c          a request */
#pragma once

#include "model/search/cache.h"
#include "model/search/indexes.h"
#include "model/search/stored.h"
#include "model/search/table.h"

enum residence {
    RESIDENT, /* the table is complete, and stays */
    LOADING,  /* the table is being completed from the store */
    SPILLED,  /* each checkpoint replaces the table by an empty one */
};

struct donor_pin { /* keeps the stored indexes of another replica readable */
    u32 refs;
    struct derived_source source;
};

struct index_changes {
    u32 id;
    struct search_documents pairs; /* the stored version or NULL, then the new version */
    u64 cost;                      /* the memory that writing them takes */
};

/* The newest version of a key is in `table`, else in `frozen`, else in the store. */
struct local_index {
    u32 refs; /* of the replica, and of running queries */
    enum local_state state;
    struct search_schema *schema;
    u64 epoch; /* of a cluster map that has the definition */
    struct search_cache cache;

    struct search_table *table;  /* NULL over the limit */
    struct search_table *frozen; /* until the running checkpoint ends; or NULL */
    struct stored_index stored;
    struct index_changes changes; /* since the latest checkpoint began */
    enum residence residence;

    u64 cursor; /* of the build */
    /* During the build after a split or a merge: the index of the keys' former partition. */
    struct donor_pin *pin; /* NULL: there is none */
    struct stored_index donor;
    bool is_trimming;     /* the index still has keys that a split gave away */
    bool has_childs_keys; /* all of them, until the checkpoint of that split begins */
    struct buf sweep;     /* the cursor of trimming or loading */

    struct search_document *partial; /* of `long_key`, with TERM_RAW; or NULL */
    struct search_expansion expansion;

    u64 reported;                  /* bytes, to the budget */
    u64 failed_bytes, failed_keys; /* of the index and the partition, at the limit */
};

struct index_garbage { /* is freed in steps */
    struct search_table *table;
    struct search_documents documents;
};

struct search_indexes {
    struct derived_owner owner;
    struct kv *kv;
    struct search_budget *budget;
    u64 share; /* search_indexes_set_share */
    struct local_index **at;
    u32 count, cap;
    u64 epoch;      /* of the latest definitions */
    bool may_store; /* by the format level */
    bool stores;    /* false also after a checkpoint found no space */
    /* Free bytes at the start of an attempt to store again; 0 once the attempt has succeeded. */
    u64 tried_space;
    u32 last_id;
    u64 unwritten; /* the cost of all changes outside the running checkpoint */
    u64 reported;  /* of all changes, to the budget */
    bool has_much_to_write;
    struct index_garbage *garbage;
    u32 garbage_count, garbage_cap;

    /* upkeep.c */
    u64 taken;           /* bytes, from the queue of changed keys */
    struct buf long_key; /* taken from that queue, and not yet followed */
    u32 expanding;       /* indexes that work on long_key */
    struct buf terms;
    struct search_scratch scratch;

    /* checkpoint.c */
    u64 checkpoints;    /* that have begun */
    bool has_rows;      /* the store may have derived rows */
    bool is_due;        /* a checkpoint is wanted, however little has changed */
    bool drops_all;     /* the stored rows are useless */
    struct buf dropped; /* ids, as u32 */
    struct {
        bool is_unwritten;
        u64 applied_ver;
        struct buf pending; /* the pending keys of both halves, as in a manifest */
    } split;
    struct {
        bool is_running, has_rows, is_behind, has_split, has_build;
        struct index_changes *changes;
        u32 count;
        u64 cost;
    } checkpoint;
};

/* ---- indexes.c ---- */

struct local_index *indexes_find(const struct search_indexes *x, str definition);     /* or NULL */
struct local_index *indexes_add(struct search_indexes *x, str definition, u64 epoch); /* or NULL */
void indexes_set_state(struct search_indexes *x, struct local_index *l, enum local_state state);
void indexes_reset(struct search_indexes *x, struct local_index *l, enum local_state state);
void indexes_rebuild_all(struct search_indexes *x);
void indexes_discard(struct search_indexes *x, struct search_table **table,
                     struct search_documents *documents);       /* each may be NULL; empties both */
bool indexes_free_garbage(struct search_indexes *x, u64 steps); /* true: there is more */
/* Reports to the budget, and decides what stays in memory and whether a checkpoint is needed. */
void indexes_review(struct search_indexes *x);
void indexes_review_changes(struct search_indexes *x); /* only the latter */
void local_index_unref(struct local_index *l);
void donor_pin_unref(struct donor_pin *pin); /* NULL is accepted */
u64 local_index_bytes(const struct local_index *l);

/* ---- changes.c ---- */

/* Takes the reference to `d`. `is_new` saves a read: the index has no such key. */
MUST_USE err indexes_put(struct search_indexes *x, struct local_index *l, struct search_document *d,
                         bool is_new);

/* ---- upkeep.c ---- */

/* Keys whose latest change some index lacks. */
bool indexes_have_pending(const struct search_indexes *x);
void indexes_each_pending(const struct search_indexes *x, machine_key_fn fn, void *context);
void indexes_forget_pending(struct search_indexes *x);
void indexes_end_expansion(struct search_indexes *x, struct local_index *l);
bool indexes_are_behind(const struct search_indexes *x); /* by pending keys, or by trimming */

/* ---- checkpoint.c ---- */

void indexes_attach(struct search_indexes *x);
void indexes_detach(struct search_indexes *x);
