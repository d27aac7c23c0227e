/* The container of all files of an archive but the blobs: a list of compressed, encrypted and
 * checksummed blocks (docs/formats/archive.md). */
#pragma once

#include "base/problem.h"
#include "cli/backup/backup_file.h"
#include "cli/backup/backup_keys.h"

#define ARCHIVE_SALT_BYTES 16

enum archive_block_kind {                 /* stored; the comments name what `label` is */
                          BLOCK_HEAD = 1, /* the number of the log file */
                          BLOCK_MAP,      /* the time of the point */
                          BLOCK_ENTRIES,  /* likewise */
                          BLOCK_POINT,    /* likewise */
                          BLOCK_IMAGE,    /* the partition */
                          BLOCK_INDEX,
                          BLOCK_END,
};

struct archive_block {
    u8 kind;
    u32 keyspace;
    u64 label;
    struct key_name key; /* zero: the block is plain */
};

struct archive_writer {          /* zero to begin */
    struct buf bytes;            /* the caller may consume these */
    u8 salt[ARCHIVE_SALT_BYTES]; /* random, so it also identifies the file */
    u64 blocks;
    struct cipher *cipher;
    struct ZSTD_CCtx_s *zstd;
};

void archive_writer_begin(struct archive_writer *w); /* a new file */
/* `key` is NULL or zero for a plain block. */
void archive_writer_put(struct archive_writer *w, struct archive_block block,
                        const struct archive_key *key, str payload);
void archive_writer_end(struct archive_writer *w);
void archive_writer_done(struct archive_writer *w);

struct archive_reader {
    char path[BACKUP_PATH_MAX];
    u8 salt[ARCHIVE_SALT_BYTES];
    struct problem problem; /* names the file. The code is CORRUPT if the bytes are wrong */

    struct target_file *file;
    u64 blocks;
    u32 raw_bytes;
    struct buf stored, raw;
    struct cipher *cipher;
    struct ZSTD_DCtx_s *zstd;
};

/* Takes over `file`, which is NULL if it could not be opened. */
bool archive_reader_open(struct archive_reader *r, const char *path, struct target_file *file);
/* Verifies the next block's checksums. False: the file has ended, or there is a problem. */
bool archive_reader_next(struct archive_reader *r, struct archive_block *out);
/* Of that block, once; borrowed until the next. `keys` may be NULL. */
bool archive_reader_payload(struct archive_reader *r, const struct archive_block *block,
                            const struct backup_keys *keys, str *out);
bool archive_reader_damaged(struct archive_reader *r, const char *what); /* returns false */
/* Moves the reader's problem into `problem`. False: there was one. */
bool archive_reader_close(struct archive_reader *r, struct problem *problem);
