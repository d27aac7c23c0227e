/* What a state machine says about the records of its backups (docs/formats/backup.md). machine.h
 * writes them. The tables here read and restore them. They are static, because the command line has
 * no replica, and the node that takes a restore may have none.
 *
 *   command line    struct backup_format: verifies records, and turns them into restore requests
 *   node            struct restore_model: checks a request, and says which entry it is, and where
 *   replicas        apply that entry like any other
 *
 * Requests are opaque to everything in between. The tables are registered in
 * server/node/backup_formats.c. */
#pragma once

#include "replica/machine/span.h"

#include "base/buf.h"

struct auth_request;

struct backup_row { /* one record; all machines share this frame */
    u8 type, db;
    u64 expire_us;
    str key, value; /* borrowed until the next record */
};

void backup_row_encode(const struct backup_row *row, struct buf *out);
bool backup_row_decode(struct reader *r, struct backup_row *out);

enum backup_file_format {
    BACKUP_FILE_PLAIN = 1,
    BACKUP_FILE_SEALED = 2,
    BACKUP_FILE_SNAPSHOT = 3, /* plain, then zeros up to a multiple of the unit, then the SHA-256 */
};
#define BACKUP_MAGIC         "QUORBAK1"
#define BACKUP_HEADER_BYTES  36
#define BACKUP_SNAPSHOT_UNIT 512
void backup_header_encode(enum backup_file_format format, u32 keyspace, u64 group, u64 stamp,
                          u8 out[BACKUP_HEADER_BYTES]);

/* What precedes a block's payload. The last block has no rows. */
#define BACKUP_BLOCK_HEAD_BYTES 12
void backup_block_head_encode(u32 rows, str payload, u8 out[BACKUP_BLOCK_HEAD_BYTES]);

/* ---- in the command line ---- */

/* What a record adds to the counts that people are shown. */
enum backup_item {
    BACKUP_ITEM_NONE, /* another record of the same key is counted */
    BACKUP_ITEM_KEY,
    BACKUP_ITEM_LIBRARY, /* a restore goes on if this or a script is refused */
    BACKUP_ITEM_SCRIPT,
    BACKUP_ITEM_DEFINITION, /* likewise */
    BACKUP_ITEM_OFFSET,     /* committed by a consumer group; the key is the id of the topic */
};

/* The way from a restorer to one keyspace. Between two flushes, requests may run in any order and
 * more than once, and a restorer must send only requests that allow this. After a call has returned
 * false, `problem` says why and the unflushed requests are dropped. */
struct restore_sink {
    bool (*send)(struct restore_sink *s, u8 db, str request);
    /* Waits until all requests are acknowledged. Unless `replies` is NULL, it gains `len:u32 bytes`
     * for each reply to a read, in any order. */
    bool (*flush)(struct restore_sink *s, struct buf *replies);
    u64 value_bytes_max; /* of the cluster */
    u64 seed;            /* random, and new for each restorer */
    u64 stamp;           /* of the backup */
    u64 revision_min;    /* for an etcd keyspace: above all that its clients have seen */
    u32 partition;       /* of a topic: the one that the file belongs to */
    str topic_ids;       /* of the topics that were restored, 16 bytes each */
    bool is_refused;     /* the keyspace has refused a request, and takes further ones */
    char problem[512];
};

bool restore_sink_has_topic(const struct restore_sink *s, str id);

struct backup_format {
    u64 types;          /* bit N: records of type N belong to this format */
    u8 definition_type; /* of the records for the keyspace's definitions; 0: it has none */
    /* Checks a record. `previous_key` is the key of the record before it in the file.
     * ERR_MALFORMED: the record is damaged. */
    err (*inspect)(const struct backup_row *row, str previous_key, enum backup_item *out);

    /* A restorer takes the records of one file in their order. NULL, all: a backup never keeps
     * these records. A false result with an empty problem in the sink means a damaged record. */
    const struct restore_model *model; /* takes the restorer's requests */
    void *(*restorer_new)(struct restore_sink *sink);
    bool (*restore)(void *restorer, const struct backup_row *row);
    bool (*restore_end)(void *restorer); /* true: all is acknowledged */
    void (*restorer_free)(void *restorer);
    bool spans_files; /* one restorer takes all files of a keyspace */

    /* Optional, both: for machines whose backup is read from a majority of replicas. Of the records
     * with one key the newest counts. `resolve` gives the record that the backup keeps in its place,
     * borrowed from `row`, or false for none. */
    bool (*is_newer)(const struct backup_row *row, const struct backup_row *other);
    bool (*resolve)(const struct backup_row *row, struct backup_row *out);
};

/* ---- in the node ---- */

struct restore_policy { /* what a request must obey */
    u32 level;          /* the cluster's format level */
    u64 map_epoch;      /* of a cluster map that has the keyspace */
    u64 keyspace_epoch; /* at which the keyspace last changed */
    u64 value_bytes_max;
    u64 keyspace_value_bytes_max; /* 0: the keyspace has no limit of its own */
    /* The rules of the user, for entries that carry them (entry.h). Empty: no restriction. */
    str rights;
    bool lacks_keys;   /* the user may not read and write all keys of an etcd keyspace */
    bool has_subjects; /* by the keyspace's settings */
    bool is_guarded;   /* no client reaches the keyspace, so the restore may flush the data */
    bool is_dry_run;   /* the request is checked, and not run */
    /* May the user do this in the keyspace? NULL: the user may do everything. */
    bool (*may)(void *context, struct auth_request *request);
    void *context;
};

/* For records that no rule on keys describes. False: a sentence is appended to `reason`. */
bool restore_policy_allows_all(const struct restore_policy *policy, struct buf *reason);

enum restore_place {
    RESTORE_AT_KEY,
    RESTORE_AT_ANY,
    RESTORE_AT_ALL,
    RESTORE_AT_NUMBER,
    RESTORE_IN_CATALOGUE, /* no entry: a definition of the kind `op`, with the name `key` and the text `body` */
};

struct restore_entry {
    enum restore_place place; /* the partition that has `key`, any one, each one, or `partition` */
    str key;                  /* borrowed from the request */
    u32 partition;
    bool is_write;
    u8 op; /* enum entry_op */
    struct buf body;
    struct buf audit; /* a line for the audit log; empty: none */
};

enum restore_verdict { RESTORE_DONE, RESTORE_RETRY, RESTORE_REFUSED };

struct restore_model {
    const char *name;
    /* In the command line: asks whether the sink's keyspace holds anything. NULL for Kafka's
     * coordinator. */
    bool (*has_keys)(struct restore_sink *sink, bool *out);
    /* Likewise, and optional: do clients see any key? If not, but has_keys finds the traces of
     * deleted keys, a restore replaces the keyspace. */
    bool (*has_live_keys)(struct restore_sink *sink, bool *out);

    /* Fills in `out`, whose buffers come empty. The request is untrusted: an entry that passes must
     * not make `apply` fail. False: it is refused, and a sentence is appended to `reason`. */
    bool (*decode)(u8 db, str request, const struct restore_policy *policy,
                   struct restore_entry *out, struct buf *reason);
    /* For RESTORE_AT_ALL, and optional without it: appends a body that only a partition with this
     * span covers, so that no part of a partition that splits meanwhile is left out. */
    void (*for_span)(str body, const struct span *span, struct buf *out);
    /* Reads the machine's reply to a request. `reason` gains a sentence unless the
     * verdict is RESTORE_DONE. */
    enum restore_verdict (*judge)(str request, str reply, struct buf *reason);
};
