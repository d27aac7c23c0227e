/* Keys of backups: one of each keyspace. The cluster has them, encrypted with the master key, and a file of the operator's has a
 * copy; a backup has none. So whoever drops a key in both has erased the keyspace's part of every backup. */
#pragma once

#include "cli/common/master_key.h"
#include "security/crypt/wrap.h"
#include "wire/json/json.h"

struct backup_cut;
struct verb_call;
struct subject_key;

struct key_name { /* zero: there is no key */
    u8 bytes[MASTER_NAME_BYTES];
};

static inline bool key_name_is_set(struct key_name name)
{
    return !mem_equal(&name, &(struct key_name){0}, sizeof name);
}

struct archive_key {
    struct key_name name;
    u8 secret[CIPHER_KEY_BYTES];
};

struct backup_key {
    u64 keyspace; /* of the cluster that was asked */
    u8 name[MASTER_NAME_BYTES], secret[CIPHER_KEY_BYTES];
    u64 subjects_us; /* the keys file has the keys of its subjects as of this time; 0: it has none */
    struct buf erasures; /* of its subjects: subject_list.h */
    /* The backup key itself, or with subjects a key that also needs a salt of the keys file. */
    struct archive_key archive;
    bool has_salt;
};

struct backup_keys {
    struct master_keys masters;
    struct cipher *cipher; /* NULL: backups are plain */
    struct backup_key *at;
    u32 count, cap;
    struct subject_key *subjects; /* of a keys file: subject_keys.h */
    u32 subject_count, subject_cap;
    u64 file_epoch, file_timeline; /* of the map from which a keys file was written; 0: unknown */
    u64 data_stamp; /* of a replayed archive: later erasures count, whatever the files say; or 0 */
    str archive;    /* the schedule whose salts are read and made; empty: none */
    str renewed; /* the name of a key that gets a new salt when the file is written; empty: none */
};

/* The master key that the command line names, if it does. False: said. */
bool backup_keys_open(struct backup_keys *k, struct verb_call *call);
bool backup_keys_read_master(struct backup_keys *k, struct verb_call *call); /* its second half */
/* Those of the keyspaces in a cluster's answer; who has none gets one there, and one of an older master key is encrypted anew.
 * False: said. */
bool backup_keys_take(struct backup_keys *k, struct verb_call *call, const struct json *keyspaces);
/* Those of a file, or with NULL of the cluster that is asked, as far as they are there. False: said. */
bool backup_keys_find(struct backup_keys *k, struct verb_call *call, const char *file);
/* Writes the backup keys that the cluster has now. `cut` may be NULL. Subjects need a master key,
 * and get the time *listed_us, which is later than any that the file had. False: said. */
bool backup_keys_write(const struct backup_keys *k, struct verb_call *call, const char *file,
                       const struct backup_cut *cut, u64 *listed_us);
const struct backup_key *backup_keys_of(const struct backup_keys *k,
                                        u64 keyspace); /* NULL: it is plain */
const struct backup_key *backup_keys_named(const struct backup_keys *k,
                                           const u8 name[MASTER_NAME_BYTES]);
/* From which an archive's key of this name comes; NULL: none does. `k` may be NULL. */
const struct backup_key *backup_keys_of_archive_key(const struct backup_keys *k,
                                                    struct key_name name);
bool backup_keys_find_archive_key(const struct backup_keys *k, struct key_name name,
                                  struct archive_key *out);
/* In hex, encrypted with the newest master key, as a cluster stores a key. */
void backup_keys_append_wrapped(const struct backup_keys *k, const u8 secret[CIPHER_KEY_BYTES],
                                struct buf *out);
/* The reverse, with any of the master keys; *place says with which. */
err backup_keys_unwrap(const struct backup_keys *k, str hex, u8 secret[CIPHER_KEY_BYTES],
                       u32 *place);
void backup_keys_done(struct backup_keys *k);

/* ---- a file of rows: docs/formats/backup.md ---- */

#define BACKUP_SEAL_BYTES 24 /* behind its header */

struct backup_seal {
    struct cipher *cipher; /* NULL: the file is plain */
    u8 key[CIPHER_KEY_BYTES];
    u32 keyspace; /* the place of its key in backup_keys.at */
    u64 blocks;
};

void backup_seal_new(struct backup_seal *s, const struct backup_keys *k,
                     const struct backup_key *key, str header, u8 out[BACKUP_SEAL_BYTES]);
/* False: its key is not there. */
bool backup_seal_open(struct backup_seal *s, const struct backup_keys *k, str header,
                      const u8 from[BACKUP_SEAL_BYTES]);
/* The next block in place; its tag is the last CIPHER_TAG_BYTES of `count`. */
void backup_seal_block(struct backup_seal *s, u8 *at, size_t count);
bool backup_unseal_block(struct backup_seal *s, u8 *at, size_t count);
