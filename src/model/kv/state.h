/* The state of a keyspace group besides its rows, for the files of this folder. */
#pragma once

#include "model/kv/kv.h"
#include "replica/machine/feed.h"

struct kv_segment { /* these slots' rows lie under this keyspace id of the store */
    u32 keyspace;
    u16 first, last;
};

struct kv_piece { /* of a database by key: the keys from `from` on, up to the next piece's */
    str from;     /* owned; empty of the first: the span's */
    u32 keyspace; /* their rows lie under this keyspace id */
    u32 keys, expires;
    u64 bytes;            /* of keys and values */
    u64 label, label_max; /* what a cursor names: pieces.c */
};
#define KV_LABELS ((u64)1 << 62)

struct kv_slot_counts {
    u32 keys, expires;
};

struct kv_db {
    struct kv_segment *segments; /* in order, covering the span */
    u32 segment_count;
    struct kv_slot_counts *slots; /* of the span's, from its first; NULL: no key yet */
    struct kv_piece *pieces;      /* by key, instead of both */
    u32 piece_count, piece_cap;
    u64 label_end;     /* labels are below it */
    u64 keys, expires; /* of all */
    u64 bytes;         /* the same; by slot this node's own count: meter.c */
    /* For WATCH of an absent key when the whole contents go away (FLUSHDB, SWAPDB): */
    u64 created_ver; /* when a key was last created in this keyspace */
    u64 gone_ver;    /* the greatest created_ver of keyspaces this database lost */
};

struct history;
struct images;
struct kv_origin;
struct kv_txns;

struct kv {
    struct store *store;
    struct meter *work; /* the store's */
    struct feed *feed;  /* what somebody waits for; NULL: nobody does */
    struct kv_options options;

    /* the state, besides rows: kv_state_encode */
    u64 clock;       /* highest applied hlc */
    u64 ahead_us;    /* it is so far ahead of the time it tells */
    u64 applied_ver; /* of the last entry applied here */
    u64 ver_base;    /* a version is an entry's index plus this */
    u64 generation;  /* of the span: greater than those of the partitions it was made of */
    struct span span;
    u32 next_keyspace;
    struct kv_db dbs[KV_DATABASES];
    struct kv_txns *txns; /* owned, prepared.h; NULL: there was none over several partitions yet */
    u64 *deletes; /* owned, by bucket: version of the last removal of a key of it; NULL: none yet */

    bool records;     /* what happens to keys is kept: kv/redis/changes.h; follows from rows */
    bool has_history; /* what rows were is kept, too: */
    struct history *history;  /* owned; NULL: it never was */
    struct images *images;    /* images.h; NULL: no key is watched */
    struct kv_origin *origin; /* owned, origin.h; NULL: the keyspace has none */
    bool is_mirror;           /* kv/redis/mirror.h; follows from rows */
    bool has_subjects;        /* SUBJECT_DB is reserved: subject.h; follows from rows */

    /* this node's own */
    u64 past;          /* readers see the state as of this stamp: history_enter; 0: as it is */
    kv_lacks_fn lacks; /* NULL: all keys that there are, are here */
    void *lacks_context;
    struct feed recorded; /* by the entry at work */
    struct {
        u8 db;
        u64 cursor;
    } sweep; /* where active expiry looks next */
    struct {
        bool is_partial; /* rows of db from the cursor on are not in kv_db.bytes */
        u8 db;
        u64 cursor, keys; /* so many are */
    } meter;
    struct {
        bool is_on, is_all, is_first_new;
        struct buf keys;
        size_t latest_len;
    } changed;              /* changed.c */
    struct kv_cache *cache; /* NULL: it is none */
    struct kv_counts counts, reset_at;
    struct buf awaited; /* keys that somebody waits to be rid of: waiting.c */
    struct buf kept;    /* view_keep_value */
    struct buf notes;   /* notes.h, of the command at work */
    struct buf undo;    /* undo.c, while a view lasts */
    u64 *noted;         /* of a long one: where pages were noted last */
};

/* Does anybody want to know what happens to keys? */
static inline bool kv_tells(const struct kv *kv) { return kv->feed || kv->records; }

/* A stamp of this log as one of another log has it that tells the same time, and back. */
static inline u64 kv_told(const struct kv *kv, u64 stamp)
{
    return stamp - u64_min(stamp, hlc_from_us(kv->ahead_us));
}
static inline u64 kv_stamp(const struct kv *kv, u64 told)
{
    return told + hlc_from_us(kv->ahead_us);
}

static inline u64 kv_time_us(const struct kv *kv) { return hlc_us(kv->clock) - kv->ahead_us; }

struct kv_change { /* of what a database's rows come to */
    i64 keys, expires, bytes;
};

u64 *kv_deletes(struct kv *kv); /* made when first needed */
/* Where the last removal of a key like this one is noted: view.c. */
u64 *kv_delete_bucket(struct kv *kv, u32 keyspace, str key);

/* meter.c */
void kv_meter_begin(struct kv *kv); /* its rows are not those of before */
bool kv_meter_has_seen(const struct kv *kv, const struct kv_db *d, str key);

/* No keyspace id stands for two databases, one of x and one of y. */
bool kv_ids_are_apart(const struct kv *x, const struct kv *y);
