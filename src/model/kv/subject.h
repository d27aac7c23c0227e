/* Data subjects of a keyspace with subjects=hashtag. A key belongs to the subject that its hash tag
 * names, so all keys of a subject lie in one slot. A subject that has a key for backups, or was
 * erased, has a record in that slot of a reserved database. The record's name does not contain the
 * subject, only a hash of it. docs/formats/subjects.md has the bytes. */
#pragma once

#include "base/buf.h"

#define SUBJECT_DB         15
#define SUBJECT_KEY_BYTES  32
#define SUBJECT_NAME_BYTES 20
#define SUBJECT_IS_INVALID "ERR a subject is the text of a hash tag, without its braces"
#define SUBJECT_IS_HELD    "ERR the subject is under a legal hold"

struct subject_name { /* of a record; it begins with a hash tag of the subject's slot */
    u8 bytes[SUBJECT_NAME_BYTES];
};

struct subject_record {
    u64 erased_at; /* the timestamp of the latest erasure; 0: there was none */
    u64 mark;      /* a purge up to this mark covers that erasure */
    u64 begun_at;  /* the timestamp of the first page of a paged erasure; else 0 */
    bool has_key;
    u8 key[SUBJECT_KEY_BYTES];
};

str subject_of(str key); /* empty: the key has no hash tag */
bool subject_is_valid(str subject);

struct subject_name subject_name_of(str subject);
struct subject_name subject_name_in_slot(u16 slot); /* of no subject; it routes a request */
static inline str subject_name_str(const struct subject_name *name)
{
    return str_from(name->bytes, sizeof name->bytes);
}

void subject_record_encode(const struct subject_record *r, struct buf *out);
bool subject_record_decode(str bytes, struct subject_record *out);
