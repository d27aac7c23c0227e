/* Crypto-shredding. A backup encrypts each row of a data subject, its name included, with the
 * subject's key. The cluster and the keys file have that key, and an erasure removes it from the
 * cluster. Once the file is rewritten, no backup gives the subject's rows back. */
#pragma once

#include "cli/backup/backup_file.h"
#include "cli/backup/subject_list.h"
#include "cli/client/http.h"

#define BACKUP_SUBJECT_ROW  27 /* the type of such a row: docs/formats/subjects.md */
#define SUBJECT_LABEL_BYTES 16

struct restore_client;

struct subject_key {
    u8 label[SUBJECT_LABEL_BYTES]; /* names the key in a backup, and says nothing of the subject */
    struct subject_name name;
    u8 secret[SUBJECT_KEY_BYTES];
    u32 keyspace;  /* its place in backup_keys.at */
    u32 rank;      /* its place in the keys file, where a subject's present key comes first */
    u64 erased_at; /* the subject's latest erasure, by the keys file or the cluster */
    bool is_used;  /* by a row of the backup; the verification sets this */
};

/* ---- subject_collect.c: from the cluster ---- */

struct subject_collector {
    struct tool_env *env;
    const struct http_place *node;
    const struct json *keyspaces;
    u32 newest;                   /* of the keyspaces that share a backup key */
    bool lists_erasures;          /* the cluster has format level 4 */
    const struct backup_cut *cut; /* what this backup lacks need not answer; may be NULL */

    bool is_partial; /* some partition was not read */
    bool is_stale;   /* the newest keyspace was given up */
    char problem[BACKUP_PROBLEM_MAX];
};

bool subject_collect(struct subject_collector *c, struct subject_list *out);

/* ---- subject_keys.c: from the keys file into a cluster ---- */

/* Reads the file's entry of the latest of k->at. False: the entry is damaged. */
bool subject_keys_add(struct backup_keys *k, const struct json *file, u32 entry);
void subject_keys_sort(struct backup_keys *k); /* after the last subject_keys_add */
/* `keyspace` is a place in k->at. A copy of the keyspace may still have a key that is erased here. */
struct subject_key *subject_keys_find(const struct backup_keys *k, u32 keyspace, const u8 *label);
/* Was the subject erased after the backup of this timestamp? */
bool subject_key_is_erased(const struct subject_key *s, u64 stamp);

/* Adds the erasures that `other` has for the same backup keys. */
void subject_keys_add_erasures(struct backup_keys *k, const struct backup_keys *other);

/* Gives the client's keyspace a key for each subject of `of` that is not erased. */
bool subject_keys_restore(struct backup_keys *k, const struct backup_key *of, u64 stamp,
                          struct restore_client *client);
/* Level 4: the first adds the erasures of the client's keyspace to those of `of`, and the second
 * records all erasures of `of` in the client's keyspace. */
bool subject_erasures_read(struct backup_keys *k, const struct backup_key *of,
                           struct restore_client *client);
bool subject_erasures_restore(const struct backup_key *of, struct restore_client *client);

/* ---- subject_seal.c: rows ---- */

void subject_key_label(struct subject_key *key); /* from its secret */
/* `replies` as restore_sink.flush gives them for Q.SUBJECT RECORD. False: the end. */
bool subject_next_record(struct reader *replies, struct subject_name *name,
                         struct subject_record *record);

struct subject_sealer;
/* Takes the rows of one file and writes them to `out`. NULL: out->problem. */
struct subject_sealer *subject_sealer_new(struct backup_writer *out, const struct backup_keys *k,
                                          const struct http_place *node, str keyspace, u64 stamp);
bool subject_sealer_take(void *sealer, str rows);   /* of a block; false: out->problem */
void subject_sealer_free(struct subject_sealer *s); /* accepts NULL */

/* Decrypts a row of BACKUP_SUBJECT_ROW into `plain`, which is then an encoded row.
 * ERR_NOT_FOUND: its key is gone. ERR_CORRUPT. */
MUST_USE err subject_row_open(const struct backup_reader *file, const struct backup_row *row,
                              struct buf *plain);
