/* See subject.h. */
#include "model/kv/subject.h"

#include "security/crypt/sha256.h"
#include "storage/store/store.h"

enum { FMT = 1, TAG_BYTES = 4, CRC16_POLYNOMIAL = 0x1021 };

str subject_of(str key)
{
    str tag = store_slot_part(key);

    return tag.len == key.len ? STR("") : tag;
}

bool subject_is_valid(str subject) { return subject.len && !memchr(subject.at, '}', subject.len); }

/* The CRC of two bytes is a permutation, and this runs it backwards. */
static u16 bytes_with_crc(u16 crc)
{
    for (u32 bit = 0; bit < 16; bit++)
        crc = crc & 1 ? (u16)((crc ^ CRC16_POLYNOMIAL) >> 1 | 0x8000) : crc >> 1;
    return crc;
}

/* Four CRCs give the slot. The first whose bytes can stand in a tag is taken. */
struct subject_name subject_name_in_slot(u16 slot)
{
    u16 tag = bytes_with_crc(slot);

    for (u32 crc = slot; tag >> 8 == '}' || (tag & 0xff) == '}';)
        tag = bytes_with_crc((u16)(crc += SLOTS));
    return (struct subject_name){{'{', (u8)(tag >> 8), (u8)tag, '}'}};
}

struct subject_name subject_name_of(str subject)
{
    struct subject_name name = subject_name_in_slot(store_slot(subject));
    struct sha256 *hash = sha256_new();
    u8 digest[SHA256_BYTES];

    sha256_add(hash, subject);
    sha256_end(hash, digest);
    sha256_free(hash);
    mem_copy(name.bytes + TAG_BYTES, digest, SUBJECT_NAME_BYTES - TAG_BYTES);
    return name;
}

void subject_record_encode(const struct subject_record *r, struct buf *out)
{
    buf_append_u8(out, FMT);
    buf_append_u64(out, r->erased_at);
    buf_append_u64(out, r->mark);
    if (r->has_key) buf_append(out, r->key, sizeof r->key);
    if (r->begun_at) buf_append_u64(out, r->begun_at);
}

bool subject_record_decode(str bytes, struct subject_record *out)
{
    struct reader r = reader_of(bytes);
    bool is_known = reader_u8(&r) == FMT;

    *out = (struct subject_record){.erased_at = reader_u64(&r)};
    out->mark = reader_u64(&r);
    out->has_key = reader_left(&r) >= sizeof out->key;
    if (out->has_key) mem_copy(out->key, reader_str(&r, sizeof out->key).at, sizeof out->key);
    if (reader_left(&r)) out->begun_at = reader_u64(&r);
    return is_known && !reader_end(&r);
}
