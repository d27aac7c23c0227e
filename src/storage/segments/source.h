/* Reads the batches of one checkpoint for another replica or for a backup. The source pins the
 * partition, so its files stay readable whatever retention and compaction do meanwhile, and also
 * after the replica is gone. It reads one piece at a time, on a worker.
 *
 *     segment_source_read(s, from, to, MIB);
 *     ... `wake` is called ...
 *     const struct segment_piece *piece = segment_source_piece(s);      go on from piece->next */
#pragma once

#include "storage/segments/list.h"
#include "storage/segments/pool.h"

/* Takes the first batch off *bytes, with all of it in out->head. False: they begin with no whole
 * batch. It is called on workers. */
typedef bool (*segment_split_fn)(str *bytes, struct segment_batch *out);

struct segment_user { /* the replica on whose behalf a source or an intake works */
    struct segment_pool *pool;
    u64 part;
    u32 replica;
    u64 recovery; /* for the outline of a source */
    segment_split_fn split;
    void (*wake)(void *context); /* a job has ended. Optional */
    void *context;
};

struct segment_outline {
    u64 first, end; /* the offsets of all files; both 0: there is none */
    u64 removed_to;
    u64 layout; /* differs between replicas, and after any rewrite of a file below `removed_to` */
    /* The term of the latest recovery with data loss that the replica has accepted; 0: none.
     * Replicas that differ in it may have different batches at the same offsets. */
    u64 recovery;
};

struct segment_piece {
    u64 from, next; /* `batches` are all that end beyond `from` and begin before `next` */
    str batches;    /* of one file */
    u64 created_ms, appended_ms;
    bool ends_file;
};

struct segment_source;

/* Takes over and zeroes *list, which must be that of the store's latest checkpoint. */
struct segment_source *segment_source_new(const struct segment_user *user,
                                          struct segment_list *list);
void segment_source_free(struct segment_source *s); /* also while it reads. Accepts NULL */
struct segment_outline segment_source_outline(const struct segment_source *s);

bool segment_source_is_busy(const struct segment_source *s);
/* Starts to read about `bytes` from the range [from, to), and at least one extent. */
void segment_source_read(struct segment_source *s, u64 from, u64 to, u64 bytes);
/* The result of the latest read, borrowed until the next one. A piece ends before a damaged extent,
 * so the error comes with the next read. Then *number is the file that could not be read. */
MUST_USE err segment_source_piece(const struct segment_source *s, struct segment_piece *out,
                                  u64 *number);
void segment_source_drop_piece(struct segment_source *s); /* frees its memory */
