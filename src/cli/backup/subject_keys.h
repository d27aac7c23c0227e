/* Crypto-shredding. A backup encrypts each row of a data subject, its name included, with the
 * subject's key. The cluster and the keys file have that key, and an erasure removes it from the
 * cluster. Once the file is rewritten, no backup gives the subject's rows back. */
#pragma once

#include "cli/backup/backup_file.h"
#include "cli/client/http.h"
#include "model/kv/subject.h"

#define BACKUP_SUBJECT_ROW  27 /* the type of such a row: docs/formats/subjects.md */
#define SUBJECT_LABEL_BYTES 16

struct restore_client;

struct subject_key {
    u8 label[SUBJECT_LABEL_BYTES]; /* names the key in a backup, and says nothing of the subject */
    struct subject_name name;
    u8 secret[SUBJECT_KEY_BYTES];
    u32 keyspace;   /* its place in backup_keys.at */
    bool is_erased; /* in the cluster that is restored into */
};

/* ---- subject_keys.c: the keys file ---- */

/* For --skip-damaged: the keys file stands in for a hidden keyspace that does not answer. */
struct subject_fallback {
    str hex; /* the file's list for this backup key; may be empty */
    bool is_used;
};

/* Appends the keyspace's keys, encrypted with its backup key, as hex. False: `problem`.
 * `fallback` may be NULL. */
bool subject_keys_fetch(const struct backup_keys *k, const u8 backup_key[CIPHER_KEY_BYTES],
                        const struct http_place *node, const struct json *keyspaces, u32 keyspace,
                        struct subject_fallback *fallback, struct buf *out,
                        char problem[BACKUP_PROBLEM_MAX]);
/* Adds those to k->subjects, for the latest of k->at. False: the text is damaged. */
bool subject_keys_add(struct backup_keys *k, str hex);
void subject_keys_sort(struct backup_keys *k); /* after the last subject_keys_add */
const struct subject_key *subject_keys_find(const struct backup_keys *k, const u8 *label);

/* Gives a cluster the keys of that backup key's subjects. A subject that the cluster has erased
 * after the backup's timestamp gets none, and its rows become unreadable here. */
bool subject_keys_restore(struct backup_keys *k, const struct backup_key *of, u64 stamp,
                          struct restore_client *client);

/* Only reads the erasures of the client's keyspace. */
bool subject_keys_mark_erased(struct backup_keys *k, const struct backup_key *of, u64 stamp,
                              struct restore_client *client);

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
MUST_USE err subject_row_open(const struct backup_keys *k, const struct backup_row *row,
                              struct buf *plain);
