/* The keys and erasures of data subjects, as a keyspace or an entry of the keys file has them
 * (docs/formats/subjects.md). Each key of a list is newer than the list's erasure of that subject. */
#pragma once

#include "model/kv/subject.h"
#include "replica/machine/backup.h"
#include "security/crypt/cipher.h"
#include "wire/json/json.h"

enum {
    SUBJECT_ENTRY_BYTES = SUBJECT_NAME_BYTES + SUBJECT_KEY_BYTES,
    SUBJECT_ERASURE_BYTES = SUBJECT_NAME_BYTES + sizeof(u64),
};

struct subject_list {
    struct buf keys;     /* name | key; a subject may have several */
    struct buf erasures; /* name | timestamp; sorted, and only the latest of a subject */
    size_t live_bytes;   /* the first keys are those of a visible keyspace, and stay in a merge */
};

void subject_list_done(struct subject_list *l);
/* Moves `other` behind `l`, and drops each key that is older than an erasure in either list. */
void subject_list_merge(struct subject_list *l, struct subject_list *other);
u64 subject_erased_at(const struct buf *erasures, const u8 name[SUBJECT_NAME_BYTES]); /* 0: never */

/* Both add what the sink's keyspace has. `skipped` is NULL, or has a flag for each slot. */
bool subject_fetch_keys(struct restore_sink *sink, const bool *skipped, struct buf *keys);
bool subject_fetch_erasures(struct restore_sink *sink, const bool *skipped, struct buf *erasures);

/* Appends members to an entry of the keys file. The list is encrypted in place. */
void subject_list_seal(struct subject_list *l, struct cipher *cipher,
                       const u8 backup_key[CIPHER_KEY_BYTES], struct buf *out);
/* False: the entry is damaged, and `out` is empty. */
bool subject_list_open(const struct json *file, u32 entry, struct cipher *cipher,
                       const u8 backup_key[CIPHER_KEY_BYTES], struct subject_list *out);
