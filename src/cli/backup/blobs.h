/* The chunked blobs of buckets in a backup (docs/formats/backup.md): a file for each, beside the rows
 * that name it. After a false result, `problem` says why. */
#pragma once

#include "cli/backup/backup_cut.h"
#include "cli/backup/backup_file.h"
#include "cli/common/progress.h"

struct backup_blobs {
    const char *dir;
    const struct backup_keys *keys;
    struct progress *progress;
    struct http_place place; /* of a node */

    /* Only while a backup is taken: */
    const char *base; /* an earlier backup, or NULL */
    struct backup_cut *cut;
    struct json held; /* the keyspaces at the time of the hold */
    u64 hold;
    nanos renew_at;
    bool wants_new_cut;
    struct buf lost;    /* the ids of the blobs that --skip-damaged has left out */
    bool is_unreadable; /* by a node's answer to the latest request */
    bool has_waited;    /* in vain; with --skip-damaged, later requests try each node only once */

    str sources; /* directories, each followed by a NUL, that have the blobs in place of the nodes */

    /* Only for an archive: sends one request for a piece. False: out->problem. */
    bool (*read)(void *context, str body, struct http_answer *out);
    void *context;

    u64 count, bytes, shared_bytes;
    char problem[BACKUP_PROBLEM_MAX];
};

bool backup_is_bucket(const struct json *keyspaces, u32 k);

/* Before the cut: no blob that dies from now on is deleted. */
bool backup_blobs_hold(struct backup_blobs *b);
bool backup_blobs_hold_covers_cut(struct backup_blobs *b);
void backup_blobs_renew(void *blobs); /* if it is due */

/* Each of these reads a file of rows, and handles the blobs that it names. */
bool backup_blobs_take(struct backup_blobs *b, str bucket, str file);
bool backup_blobs_verify(struct backup_blobs *b, str file);
bool backup_blobs_restore(struct backup_blobs *b, str bucket, str file);

/* For an archive: the blob of one row, unless `dir` has it already or no object has ever had it. */
bool backup_blob_take(struct backup_blobs *b, str bucket, const struct backup_row *row);

#define BACKUP_BLOB_TAG_BYTES 16
/* Verifies the chunked blob of this row. The tag depends on the blob's key, id and bytes. */
bool backup_blob_read_tag(struct backup_blobs *b, const struct backup_row *row,
                          u8 out[BACKUP_BLOB_TAG_BYTES]);

struct object_id;
/* Stores the chunked blob of this record as a pending blob with a new id. */
bool backup_blob_restore_as(struct backup_blobs *b, str bucket, const struct backup_row *row,
                            const struct object_id *id);
