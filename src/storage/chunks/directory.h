/* The fragment files of one member of a chunk group. All calls block, so they belong in jobs.
 *
 *     ROOT/GROUP.REPLICA/BUCKET-BLOB-NUMBER     a fragment, whole and durable
 *     ROOT/GROUP.REPLICA/SERIAL.tmp             one that is being written
 *     ROOT/GROUP.REPLICA/fence                  writes under an older epoch are refused
 *     ROOT/GROUP.REPLICA/scrubbed               when all fragments were last verified */
#pragma once

#include "runtime/env/env.h"
#include "storage/chunks/fragment.h"

#define CHUNK_DIR_FRAGMENTS_MAX 500000
/* The fence of a former member. Its empty directory stays, so that a node that restarts with an old
 * map does not take writes for it again. */
#define CHUNK_FENCE_RETIRED UINT64_MAX

struct chunk_dir {
    struct env *env;
    const char *root;
    u64 group;
    u32 replica;
};

struct chunk_dir_state {
    u64 fence, scrubbed_s;
    u32 fragments;
    u64 bytes; /* estimated from a sample of the files */
};

/* Creates the directory if it is missing, and removes temporary files. */
MUST_USE err chunk_dir_open(const struct chunk_dir *d, struct chunk_dir_state *out);
MUST_USE err chunk_dir_set_fence(const struct chunk_dir *d, u64 epoch);
MUST_USE err chunk_dir_set_scrubbed(const struct chunk_dir *d, u64 wall_s);
/* Appends up to `count` ids in ascending order. `after` may be NULL. */
MUST_USE err chunk_dir_list(const struct chunk_dir *d, const struct chunk_id *after, u32 count,
                            struct buf *ids);
/* Appends a struct chunk_dir for each directory under the root. A missing root has none. */
MUST_USE err chunk_root_list(struct env *env, const char *root, struct buf *dirs);
bool chunk_root_is_full(struct env *env, const char *root);

/* ---- Reading. ERR_NOT_FOUND: there is no such fragment ---- */

/* Appends up to `length` bytes. */
MUST_USE err fragment_read(const struct chunk_dir *d, const struct chunk_id *id, u32 offset,
                           u32 length, struct buf *out);
/* Appends the footer. ERR_CORRUPT: it is damaged, or does not fit the file's name or size. */
MUST_USE err fragment_read_footer(const struct chunk_dir *d, const struct chunk_id *id,
                                  struct buf *out);
MUST_USE err fragment_size(const struct chunk_dir *d, const struct chunk_id *id, u64 *out);
MUST_USE err fragment_delete(const struct chunk_dir *d, const struct chunk_id *id, u64 *bytes);

/* ---- Writing: append, then commit or discard ---- */

struct fragment_writer { /* zero but for the first two fields */
    struct chunk_dir dir;
    u64 serial; /* unique among the writers of this directory */
    struct file *file;
    u64 bytes, synced_bytes;
    u64 started_bytes; /* whose writeback has begun */
};
MUST_USE err fragment_append(struct fragment_writer *w, str bytes);
/* Makes the fragment durable under its name, in place of any other. */
MUST_USE err fragment_commit(struct fragment_writer *w, const struct chunk_id *id);
void fragment_discard(struct fragment_writer *w);
void fragment_writer_done(struct fragment_writer *w); /* only closes the file */
