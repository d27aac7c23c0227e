/* The files of a backup, docs/formats/backup.md: a file of rows per group, and a manifest that is
 * written last. */
#pragma once

#include "base/buf.h"
#include "cli/backup/backup_keys.h"
#include "cli/common/verb_args.h"
#include "replica/machine/backup.h"

#include <stdio.h>

struct target_file;

#define BACKUP_PATH_MAX    (BACKUP_DIR_MAX + 64)
#define BACKUP_PROBLEM_MAX 1024

/* ---- writing ---- */

struct backup_writer {
    struct target_file *file;
    char path[BACKUP_PATH_MAX];
    struct buf part; /* of a block that is not whole yet */
    struct buf put;  /* rows of backup_writer_put that are in no block yet */
    u32 put_count;
    struct backup_seal seal;
    struct buf sealed; /* a block, encrypted */
    u64 bytes;         /* of the file */
    u32 crc;           /* of the whole file */
    u64 rows, row_bytes;
    u64 missing;                 /* records of BACKUP_MISSING_ROW */
    struct delta_encoder *delta; /* owned; NULL: the file is a full one */
    u64 base_bytes;              /* of the delta's base */
    bool ended;                  /* the block of totals was there, and fits */
    bool has_newer_types;        /* than a manifest of format 1 allows */
    bool has_feed_state; /* a subscription, a cursor or a consumer, which differ by partition */
    bool broke_off;      /* the node failed, not the file: backup_rows.c */
    bool is_unknown;     /* the node's program does not serve such rows */
    /* Optional: takes the rows of each block that is checked, in place of a file. */
    bool (*divert)(void *context, str rows);
    void *context;
    char problem[BACKUP_PROBLEM_MAX];
};

/* The file KIND-GROUP.rows. Encrypted, if keys has one of the keyspace; it may be NULL. False: problem says why. */
bool backup_writer_open(struct backup_writer *w, const char *dir, const char *kind, u64 group,
                        u32 keyspace, u64 stamp, const struct backup_keys *keys);
/* The same for a writer that is zero, apart from its delta. */
bool backup_writer_begin(struct backup_writer *w, const char *dir, const char *kind, u64 group,
                         u32 keyspace, u64 stamp, const struct backup_keys *keys);
/* Bytes of blocks as a node sends them, in any pieces; each block is checked before it is written.
 */
bool backup_writer_take(struct backup_writer *w, str bytes);
/* Instead of that, for rows that no node sends: each of them, and then the end. */
bool backup_writer_put(struct backup_writer *w, const struct backup_row *row);
bool backup_writer_put_missing(struct backup_writer *w, str what);
bool backup_writer_end(struct backup_writer *w);
/* Durable, or not: problem. */
bool backup_writer_close(struct backup_writer *w);
void backup_writer_abandon(struct backup_writer *w);

/* Atomically, and durable with everything in the directory. `manifest` is one JSON object. */
bool backup_manifest_write(const char *dir, str manifest, char *problem, size_t size);

/* ---- reading ---- */

struct backup_reader {
    struct target_file *file;
    struct buf block;
    struct reader rows;
    u64 group, stamp, row_count, row_bytes, bytes;
    u64 key_count; /* a large collection has several rows */
    /* Of the latest row. `format` is NULL for a user or a role. */
    const struct backup_format *format;
    enum backup_item item;
    struct buf last; /* its key */
    u32 keyspace, crc;
    bool ended;
    bool is_snapshot; /* a trailer follows the last block */
    bool is_locked;   /* encrypted, and the key is not there: it can be skipped, and counted */
    const struct backup_keys *keys;
    bool is_delta;
    struct delta_decoder *delta;
    struct buf missing; /* a line for each record of BACKUP_MISSING_ROW so far */
    struct buf opened;  /* the latest row of a subject */
    u64 shredded;       /* rows that were passed by, because their subject's key is gone */
    struct backup_seal seal;
    char problem[BACKUP_PROBLEM_MAX];
};
bool backup_reader_open(struct backup_reader *r, const char *dir, str file,
                        const struct backup_keys *keys);
/* The same for a file that is open, or NULL. The reader owns it. `path` is for messages. */
bool backup_reader_begin(struct backup_reader *r, struct target_file *file, const char *path,
                         const struct backup_keys *keys);
/* False: the end, or with a problem a damaged file. */
bool backup_reader_next(struct backup_reader *r, struct backup_row *out);
/* In place of that, for a base: the rows of the next block, which are not inspected. */
bool backup_reader_next_block(struct backup_reader *r, str *rows);
/* To the end, with all checksums. False: a damaged file. */
bool backup_reader_skip(struct backup_reader *r);
void backup_reader_close(struct backup_reader *r);

/* The rows of the file of users: a name, and rules. All other types are state machines'. */
enum { BACKUP_USER = 11, BACKUP_ROLE };

/* For a command with --endpoint: prepares for DIR, its first word, which loses a final slash. False: said. */
bool backup_reach_target(struct verb_call *call);

struct backup_totals {
    u64 keys, bytes, value_bytes_max;
    u64 compared; /* by a rehearsal */
    u64 missing;  /* items that --skip-damaged has left out */
    u32 locked;   /* files whose key is missing */
    u64 shredded; /* rows of subjects whose key is missing */
};

/* Reads the manifest and all files, and names any damage on standard error. The caller frees
 * `manifest` in any case. backup_verify.c */
bool backup_verify(const char *dir, const struct backup_keys *k, struct json *manifest, u32 *root,
                   struct backup_totals *out);

/* The manifest: item *root in j. False: problem. */
bool backup_manifest_read(const char *dir, struct json *j, u32 *root, char *problem, size_t size);

/* The timestamp of a backup's data. The files of a replayed archive have a later one. */
static inline u64 backup_data_stamp(const struct json *manifest, u32 root)
{
    return json_get_u64(manifest, root,
                        json_get(manifest, root, "point-stamp") ? "point-stamp" : "stamp");
}
