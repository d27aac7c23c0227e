/* Inside the folder: the state of a replica's segments and of the pool, and what the files ask of
 * each other. Each sub-struct has one writing file, named beside it. */
#pragma once

#include "base/mem.h"
#include "base/mutant.h"
#include "base/search.h"
#include "storage/segments/segments.h"

#define PAGE_EXTENTS 64 /* in one row of the index */

/* Whole batches in memory: all of them that have offsets in [first, end). */
struct block {
    struct segments *owner;
    u64 first, end;
    u8 *data;
    u32 len, cap;
    bool is_loaded;  /* from the disk (load.c); else it was appended (queue.c) */
    struct list age; /* in pool.cache once it may be evicted */
};

struct dropped_file { /* no longer in the list, but perhaps in a checkpoint */
    u64 number;
    u32 extents;
    u32 key_id;      /* 0 also for an orphan, whose key is unknown */
    bool is_frozen;  /* the running checkpoint does not list it */
    bool is_expired; /* nothing would be lost if it were deleted now: segments_free_space */
};

struct segments {
    struct segment_pool *pool;
    u64 part;
    u32 replica;
    struct list link; /* in pool.replicas */
    u32 tasks;        /* queued or running */
    err failed;

    /* segments.c */
    struct segment_list list;
    u64 bytes, index_bytes;
    u32 damaged;
    struct dropped_file *dropped;
    u32 dropped_count, dropped_cap;
    bool is_frozen;                       /* a checkpoint is running */
    bool has_changed, frozen_has_changed; /* in another way than by appends */

    struct queue *queue; /* queue.c; NULL: nothing was appended since the load */

    struct {                /* load.c */
        struct list blocks; /* struct loaded */
        bool has_fresh;     /* blocks that have arrived since the last turn */
        nanos used_until;   /* somebody has read lately */
    } load;
};

struct found_file {
    struct segment_name name;
    bool is_claimed;
};

struct segment_pool {
    struct segment_disk disk;
    struct segment_pool_options options;
    struct segment_pool_stats stats;
    nanos now;

    /* pool.c */
    struct list replicas;
    u64 next_number;
    struct list waiting, running; /* struct segment_task */
    u32 bulk_count;               /* of those running */
    struct list cache;            /* struct block, the oldest first */
    bool is_closing;

    struct directory {            /* directory.c */
        struct found_file *found; /* by part and number; after the start only staged ones */
        u32 found_count, found_cap;
        bool has_started;
        struct deletion *deletions;
        u32 deletion_count, deletion_cap;
        bool may_delete; /* some of them may be due */
        bool is_deleting;
        u64 *pins; /* partitions, once for each pin */
        u32 pin_count, pin_cap;
    } directory;

    struct {                 /* queue.c */
        struct list idle;    /* queues with unwritten blocks and no job, the oldest first */
        struct list starved; /* the same, whose last write found no space */
        u64 writing_bytes;   /* of stats.dirty_bytes, those that jobs have */
        nanos retry_at;
    } queues;

    struct { /* load.c: being read, or not yet offered to their readers */
        u64 bytes;
        u32 count;
    } loads;

    struct pass *pass; /* pass.c; NULL: none runs */

    struct { /* scrub.c */
        struct segment_scrub at;
        nanos next_at;
    } scrub;

    struct {        /* reseal.c */
        u32 key_id; /* that all files are known to have; 0: none */
        nanos began, next_at;
        struct segment_pass pass;
    } reseal;
};

static inline struct segment_name segments_name(const struct segments *s, u64 number)
{
    return (struct segment_name){.part = s->part, .number = number};
}

/* list.c */
void list_trim_file(struct segment_file *f); /* it takes no more extents */
void list_put_state(const struct segment_list *l, segment_row_fn fn, void *context);
void list_put_file(const struct segment_file *f, segment_row_fn fn, void *context);
void list_put_index(const struct segment_file *f, u32 from_extent, segment_row_fn fn,
                    void *context);
void list_delete_rows(u64 number, u32 extents, segment_row_fn fn, void *context);

/* segments.c */
struct segment_file *segments_file_numbered(const struct segments *s, u64 number); /* or NULL */
void segments_adopt_orphan(struct segments *s, u64 number);
void segments_wake(const struct segments *s);

/* pool.c */
void pool_submit_background(struct segment_pool *pool, struct segment_task *t);
void pool_submit_read(struct segment_pool *pool, struct segment_task *t); /* a request waits */
void pool_cache(struct segment_pool *pool, struct block *b);              /* it may be evicted */
void pool_uncache(struct segment_pool *pool, struct block *b);            /* if it is cached */

/* directory.c */
MUST_USE err directory_open(struct segment_pool *pool);
void directory_done(struct segment_pool *pool);
bool directory_claim(struct segment_pool *pool, struct segment_name name); /* false: missing */
bool directory_has_work(const struct segment_pool *pool);
void directory_turn(struct segment_pool *pool);

/* queue.c */
struct queue_progress { /* of a file that is being written: the index of what is written */
    u32 count;
    struct segment_extent last;
};
u32 queue_open_file(struct segments *s, u64 number); /* returns the id of its key */
bool queue_has_open_file(const struct segments *s);
void queue_close_file(struct segments *s);
/* `f` is the open file, and has just indexed the batch. No batch lies in [from, b->first). */
void queue_append(struct segments *s, const struct segment_file *f, const struct segment_batch *b,
                  u64 from);
void queue_drop_file(struct segments *s, u64 number);
const struct queue_progress *queue_progress(const struct segments *s, u64 number); /* NULL: all */
const struct block *queue_find(const struct segments *s, u64 offset);
void queue_evict(struct segments *s, u64 offset); /* the written blocks that begin below it */
void queue_begin_sync(struct segments *s);
void queue_end_sync(struct segments *s);
bool queue_release_dropped(struct segments *s); /* false: it may still write to such files */
void queue_turn(struct segments *s);
void queue_forget(struct segments *s);
void queues_turn(struct segment_pool *pool);
nanos queues_deadline(const struct segment_pool *pool);

/* slice.c: adjoining extents of one file, copied so that a worker can read them. */
struct slice {
    const struct segment_disk *disk;
    struct segment_name name;
    struct segment_extent *extents;
    u32 count, bytes;
    u8 *data; /* set by slice_read */
};
/* From the extent that has `offset` or follows it; at least one. False: none of that is written. */
bool slice_init(struct slice *x, const struct segments *s, u64 offset, u64 bytes_max);
void slice_done(struct slice *x);
/* Blocks. Shortens the slice to the extents before the first bad one; an error only if that is the
 * first, and then the slice has only this one. */
MUST_USE err slice_read(struct slice *x);
u64 slice_end(const struct slice *x);

/* load.c */
void load_turn(struct segments *s);
void load_evict(struct block *b);
void load_forget(struct segments *s, u64 first, u64 end);

/* pass.c */
void pass_invalidate(struct segments *s, u64 first, u64 end);

/* scrub.c, reseal.c */
void scrub_init(struct segment_pool *pool);
void scrub_turn(struct segment_pool *pool);
nanos scrub_deadline(const struct segment_pool *pool);
void reseal_turn(struct segment_pool *pool);
nanos reseal_deadline(const struct segment_pool *pool);
