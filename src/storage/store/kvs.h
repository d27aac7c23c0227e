/* The ordered key-value engine under the store, behind one table of operations: rocks.c (RocksDB,
 * its write-ahead log off) and memory.c (an ordered map with a durable image, for the simulator).
 * Only checkpoints and snapshot installs write, each as one atomic and durable step. get runs on the reactor
 * or in any job, iterators on the reactor; ingest and stage_commit run inside jobs, one at a time per store. */
#pragma once

#include "base/buf.h"
#include "base/err.h"
#include "base/list.h"

struct keys;
struct kvs;
struct kvs_iter;
struct kvs_snapshot;
struct kvs_stage;

struct kvs_row {
    str key, value;
    bool is_delete;
    struct kvs_form *form; /* NULL: the row is as it stands here */
};

/* Rows that are shorter in memory than they are stored. Whoever takes one makes it whole when its turn comes, so that never all of them
 * are there twice. */
struct kvs_form {
    struct kvs_row (*whole)(struct kvs_form *f, const struct kvs_row *row, struct buf *bytes); /* borrows the bytes */
};
static inline struct kvs_row kvs_row_whole(const struct kvs_row *row, struct buf *bytes)
{
    if (!row->form) return *row;
    buf_clear(bytes);
    return row->form->whole(row->form, row, bytes);
}

struct kvs_range { /* [lower, upper) */
    str lower, upper;
};

/* What an engine could not read when it was opened: rows of these ranges are lost, all others are there. Nothing has been changed yet, and
 * there may be readers only, until ops->mend; ops->close leaves everything as it was. */
struct kvs_loss {
    struct kvs_range *ranges;
    u32 count;
    char what[256]; /* in the engine's words */
};

/* What an iterator shows. LIVE is what readers see, but it may pass rows by without a word when the beginning of a file cannot
 * be read (RocksDB before 8.7). ALL tells of that for certain; it shows deleted rows too where a range deleted them and the
 * engine has not swept them away yet. Whoever needs rows, and all of them, has a kvs_walk (kvs_walk.h). */
enum kvs_view { KVS_LIVE, KVS_ALL };

struct kvs_scrubbed {
    u64 number, bytes; /* of the file; number 0: there is none */
    u64 highest;       /* number of any file */
    struct kvs_range range; /* with ERR_CORRUPT: of its rows. The caller frees both ends */
};

enum kvs_pass { KVS_PASS_RESTS, KVS_PASS_IS_DUE, KVS_PASS_RUNS };

/* A compaction needs space for its output before its input goes. So files are small on a small disk,
 * and a compaction takes in about KVS_COMPACTION_FILES of them at most. */
#define KVS_COMPACTION_FILES 16
static inline u64 kvs_file_bytes(u64 disk_bytes) { return u64_max(MIB, u64_min(disk_bytes / 128, 64 * MIB)); }

struct kvs_ops {
    /* Appends the value to out. Not found is an answer: *found = false. */
    err (*get)(struct kvs *k, str key, struct buf *out, bool *found);
    /* The same from the engine's caches alone; ERR_WOULD_BLOCK: they do not tell. */
    err (*get_cached)(struct kvs *k, str key, struct buf *out, bool *found);
    /* A hint: the first rows of the range are in the engine's caches, among few deleted ones. */
    bool (*is_cached)(struct kvs *k, struct kvs_range range, u32 rows);

    struct kvs_snapshot *(*snapshot_new)(struct kvs *k);
    void (*snapshot_free)(struct kvs *k, struct kvs_snapshot *s);
    err (*snapshot_get)(struct kvs *k, struct kvs_snapshot *s, str key, struct buf *out, bool *found);

    /* snapshot NULL: the latest state, pinned at creation. Iterators do not outlive a turn unless
     * they come from a snapshot. They end before `end` (copied), and look no further. */
    struct kvs_iter *(*iter_new)(struct kvs *k, struct kvs_snapshot *s, enum kvs_view view, str end);
    u64 (*version)(struct kvs *k); /* while it stays, new iterators of the latest state show the same */
    void (*iter_seek)(struct kvs_iter *i, str key); /* first key >= key */
    bool (*iter_valid)(const struct kvs_iter *i);
    void (*iter_next)(struct kvs_iter *i);
    str (*iter_key)(const struct kvs_iter *i); /* borrowed until the next move */
    str (*iter_value)(const struct kvs_iter *i);
    err (*iter_error)(const struct kvs_iter *i);
    void (*iter_free)(struct kvs_iter *i);

    /* Delete the ranges, then put and delete the rows (ascending keys, none twice): all or nothing,
     * durable on return. */
    err (*ingest)(struct kvs *k, const struct kvs_range *ranges, u32 range_count,
                  const struct kvs_row *rows, size_t row_count);

    /* Replace the whole of the ranges (ascending, copied) by rows added in ascending order: nothing is
     * visible before stage_commit, which is atomic and durable; abort or a crash leaves the old rows. */
    err (*stage_new)(struct kvs *k, const struct kvs_range *ranges, u32 range_count,
                     struct kvs_stage **out);
    err (*stage_add)(struct kvs_stage *s, str key, str value);
    /* Nobody reads the old rows any more: some may go before the commit, for their space. NULL: none do. */
    void (*stage_hurry)(struct kvs_stage *s);
    err (*stage_commit)(struct kvs_stage *s); /* frees s, whatever it returns */
    void (*stage_abort)(struct kvs_stage *s);

    const struct kvs_loss *(*loss)(struct kvs *k); /* NULL: none */
    err (*mend)(struct kvs *k); /* Go on without these rows. Blocks; nothing is open on it. */
    err (*forget_loss)(struct kvs *k); /* Whoever had them knows it, durably: the next open does not speak of them. */

    /* Write one of the files anew that lack the newest key; how many are left. One job at a time. Blocks. NULL: it has no files. */
    u32 (*reseal)(struct kvs *k);
    /* Rewrite all files without the rows that were deleted or replaced before the call. ERR_WOULD_BLOCK: a
     * snapshot still shows such rows; call again. Both block, one job at a time, and are NULL if it has no files. */
    err (*drop_deleted)(struct kvs *k);
    /* After reseal: replace the list of files, which has an old key and names rows of files that are gone. */
    err (*renew_manifest)(struct kvs *k);

    /* Gives back the space of deleted rows in the range (copied), in the background. Any thread may ask. NULL: a delete does. */
    void (*reclaim)(struct kvs *k, struct kvs_range range);
    /* The same for all rows, with only kvs_file_bytes of free space. The engine rests between two passes,
     * and less if `is_urgent`. Both are NULL where `reclaim` is. */
    enum kvs_pass (*pass_state)(struct kvs *k, bool is_urgent, nanos now);
    void (*begin_pass)(struct kvs *k, nanos now);

    /* Verifies the file with the lowest number above `after`. ERR_CORRUPT: the file is damaged, and the
     * next open repairs that. Blocks. NULL: the engine has no files. */
    err (*scrub)(struct kvs *k, u64 after, struct kvs_scrubbed *out);

    u64 (*bytes_on_disk)(struct kvs *k);
    u64 (*range_bytes)(struct kvs *k, struct kvs_range range); /* the range's share, to a block in each file; blocks */
    const char *(*problem)(struct kvs *k); /* the engine's words for its first failure, or "" */
    void (*close)(struct kvs *k);
};

struct kvs {
    const struct kvs_ops *ops;
    struct list stores; /* open on it, from the first on: extents.c */
    struct list cut_stores; /* those of them that may have less or more than their own block */
};

struct kvs_rocks_options {
    size_t block_cache_bytes;
    u64 disk_bytes; /* the size of the file system; 0: large */
    u32 threads; /* background compaction */
    u32 deleted_files_max; /* that may be held open to give them back piece by piece; 0: as many as that can use */
    const struct keys *keys; /* new files are encrypted by the newest; NULL: they are plain */
};

/* Open or create the RocksDB in dir (an absolute or working-directory path). The sentence of a
 * failure goes to problem. */
MUST_USE err kvs_rocks_open(const char *dir, const struct kvs_rocks_options *options,
                            struct kvs **out, char *problem, size_t problem_size);
/* Something that cannot be read is noted there: the next open mends it. */
bool kvs_rocks_is_damaged(const char *dir);

/* The durable image of a memory engine outlives the engine, as a disk outlives a process. One
 * engine at a time; single-threaded: jobs run between events. */
struct kvs_image;
struct kvs_image *kvs_image_new(void);
void kvs_image_free(struct kvs_image *image); /* closes what is open on it, as a crash does */
struct kvs_image *kvs_image_copy(const struct kvs_image *image);
struct kvs *kvs_memory_open(struct kvs_image *image);
/* Some rows that follow each other cannot be read any more, as in a block of a file: kvs_loss of the next open. False: there are
 * none, or that was so already. Not while it is open. */
bool kvs_image_damage(struct kvs_image *image, u64 chance);
u64 kvs_image_hash(const struct kvs_image *image); /* of all rows, in order */

/* The process dies: the engine goes, with all its iterators, snapshots and stages, and the image
 * keeps what ingest and stage_commit had returned. Both are one step here, so a job that had not
 * run has left nothing and one that had has left everything. Accepts an image that is not open. */
void kvs_image_crash(struct kvs_image *image);

/* From now on ingest, stage_add and stage_commit change nothing and return e, until e is OK again:
 * ERR_NO_SPACE, a disk that is full; anything else, one that is broken. Reads go on. */
void kvs_image_fail(struct kvs_image *image, err e);
