#include "cli/backup/subject_list.h"

#include "base/bytes.h"
#include "base/hex.h"
#include "model/kv/redis/restore_rows.h"
#include "storage/store/store.h"
#include "wire/resp/resp.h"

#include <stdio.h>
#include <stdlib.h>

enum { SLOT_SHIFT = 48, HEAD_BYTES = CIPHER_NONCE_BYTES + CIPHER_TAG_BYTES };

void subject_list_done(struct subject_list *l)
{
    if (l->keys.len) cipher_forget(buf_bytes(&l->keys), l->keys.len);
    buf_done(&l->keys);
    buf_done(&l->erasures);
}

/* ---- Merging ---- */

static int by_name(const void *a, const void *b) { return memcmp(a, b, SUBJECT_NAME_BYTES); }
static int by_entry(const void *a, const void *b) { return memcmp(a, b, SUBJECT_ENTRY_BYTES); }
static u64 time_of(const u8 *erasure) { return get_u64(erasure + SUBJECT_NAME_BYTES); }

u64 subject_erased_at(const struct buf *erasures, const u8 name[SUBJECT_NAME_BYTES])
{
    if (!erasures->len) return 0;
    const u8 *found = bsearch(name, buf_bytes(erasures), erasures->len / SUBJECT_ERASURE_BYTES,
                              SUBJECT_ERASURE_BYTES, by_name);
    return found ? time_of(found) : 0;
}

static void keep_latest(struct buf *erasures)
{
    if (!erasures->len) return;
    u8 *first = buf_bytes(erasures), *last = first;
    qsort(first, erasures->len / SUBJECT_ERASURE_BYTES, SUBJECT_ERASURE_BYTES, by_name);
    for (const u8 *at = first; at < first + erasures->len; at += SUBJECT_ERASURE_BYTES) {
        bool is_other = by_name(at, last) != 0;
        if (is_other) last += SUBJECT_ERASURE_BYTES;
        if (is_other || time_of(at) > time_of(last)) memmove(last, at, SUBJECT_ERASURE_BYTES);
    }
    erasures->len = (size_t)(last - first) + SUBJECT_ERASURE_BYTES;
}

static void drop_erased_keys(struct subject_list *l, const struct buf *other_erasures)
{
    size_t kept = l->live_bytes;

    for (size_t at = kept; at < l->keys.len; at += SUBJECT_ENTRY_BYTES) {
        const u8 *entry = buf_bytes(&l->keys) + at;
        if (subject_erased_at(other_erasures, entry) > subject_erased_at(&l->erasures, entry))
            continue;
        memmove(buf_bytes(&l->keys) + kept, entry, SUBJECT_ENTRY_BYTES);
        kept += SUBJECT_ENTRY_BYTES;
    }
    l->keys.len = kept;
}

void subject_list_merge(struct subject_list *l, struct subject_list *other)
{
    struct subject_list sorted = {0};

    drop_erased_keys(l, &other->erasures);
    drop_erased_keys(other, &l->erasures);
    size_t count = l->keys.len / SUBJECT_ENTRY_BYTES;
    buf_append_str(&sorted.keys, buf_str(&l->keys));
    if (count) qsort(buf_bytes(&sorted.keys), count, SUBJECT_ENTRY_BYTES, by_entry);
    for (size_t at = 0; at < other->keys.len; at += SUBJECT_ENTRY_BYTES) {
        const u8 *entry = buf_bytes(&other->keys) + at;
        if (!count ||
            !bsearch(entry, buf_bytes(&sorted.keys), count, SUBJECT_ENTRY_BYTES, by_entry))
            buf_append(&l->keys, entry, SUBJECT_ENTRY_BYTES);
    }
    buf_append_str(&l->erasures, buf_str(&other->erasures));
    keep_latest(&l->erasures);
    subject_list_done(&sorted);
    subject_list_done(other);
}

/* ---- From a keyspace ---- */

/* Appends the page at *cursor, and moves the cursor on; 0 after the last page. */
static bool fetch_page(struct restore_sink *sink, str verb, size_t item_bytes, u64 *cursor,
                       struct buf *out)
{
    struct subject_name slot = subject_name_in_slot((u16)(*cursor >> SLOT_SHIFT));
    char number[24];
    struct buf replies = {0};
    str whole, page = {0};

    (void)snprintf(number, sizeof number, "%lu", *cursor);
    const str words[] = {STR("Q.SUBJECT"), verb, subject_name_str(&slot), str_of(number)};
    bool ok = restore_send_words(sink, 0, words, ARRAY_LEN(words)) && sink->flush(sink, &replies);
    struct reader r = reader_of(buf_str(&replies));
    str reply = reader_str(&r, reader_u32(&r));
    ok = ok && resp_take_bulk(&reply, &whole, &page) && page.len % item_bytes == sizeof(u64);
    if (ok) {
        *cursor = get_u64(page.at);
        buf_append(out, page.at + sizeof(u64), page.len - sizeof(u64));
    }
    buf_done(&replies);
    return ok;
}

static bool fetch_all(struct restore_sink *sink, str verb, size_t item_bytes, const bool *skipped,
                      struct buf *out)
{
    u64 cursor = 0;

    do {
        u64 slot = cursor >> SLOT_SHIFT;
        if (skipped && skipped[slot])
            cursor = (slot + 1) << SLOT_SHIFT;
        else if (!fetch_page(sink, verb, item_bytes, &cursor, out))
            return false;
    } while (cursor && cursor >> SLOT_SHIFT < SLOTS);
    return true;
}

bool subject_fetch_keys(struct restore_sink *sink, const bool *skipped, struct buf *keys)
{
    return fetch_all(sink, STR("RECORDS"), SUBJECT_ENTRY_BYTES, skipped, keys);
}

bool subject_fetch_erasures(struct restore_sink *sink, const bool *skipped, struct buf *erasures)
{
    bool ok = fetch_all(sink, STR("ERASURES"), SUBJECT_ERASURE_BYTES, skipped, erasures);

    keep_latest(erasures);
    return ok;
}

/* ---- In the keys file ---- */

static const struct member {
    const char *name, *purpose;
    size_t item_bytes;
} keys_member = {"subjects", "subject keys", SUBJECT_ENTRY_BYTES},
  erasures_member = {"erasures", "subject erasures", SUBJECT_ERASURE_BYTES};

static void seal(const struct member *m, struct buf *items, struct cipher *cipher,
                 const u8 backup_key[CIPHER_KEY_BYTES], struct buf *out)
{
    u8 key[CIPHER_KEY_BYTES], head[HEAD_BYTES];

    cipher_derive(backup_key, m->purpose, NULL, 0, key);
    cipher_random(head, CIPHER_NONCE_BYTES);
    cipher_seal(cipher, key, head, buf_bytes(items), items->len, head + CIPHER_NONCE_BYTES);
    cipher_forget(key, sizeof key);
    buf_printf(out, ",\"%s\":\"", m->name);
    hex_append(out, head, sizeof head);
    hex_append(out, buf_bytes(items), items->len);
    buf_append_u8(out, '"');
}

void subject_list_seal(struct subject_list *l, struct cipher *cipher,
                       const u8 backup_key[CIPHER_KEY_BYTES], struct buf *out)
{
    seal(&keys_member, &l->keys, cipher, backup_key, out);
    if (l->erasures.len) seal(&erasures_member, &l->erasures, cipher, backup_key, out);
}

static bool unseal(const struct member *m, str hex, struct cipher *cipher,
                   const u8 backup_key[CIPHER_KEY_BYTES], struct buf *out)
{
    size_t len = hex.len / 2;
    u8 key[CIPHER_KEY_BYTES];

    if (len < HEAD_BYTES || (len - HEAD_BYTES) % m->item_bytes) return false;
    u8 *bytes = buf_reserve(out, len);
    cipher_derive(backup_key, m->purpose, NULL, 0, key);
    bool ok = hex_read(hex, bytes, len) &&
              cipher_unseal(cipher, key, bytes, bytes + HEAD_BYTES, len - HEAD_BYTES,
                            bytes + CIPHER_NONCE_BYTES);
    cipher_forget(key, sizeof key);
    buf_extend(out, len);
    buf_consume(out, HEAD_BYTES);
    return ok;
}

bool subject_list_open(const struct json *file, u32 entry, struct cipher *cipher,
                       const u8 backup_key[CIPHER_KEY_BYTES], struct subject_list *out)
{
    str erasures = json_get_str(file, entry, erasures_member.name);

    *out = (struct subject_list){0};
    bool ok = unseal(&keys_member, json_get_str(file, entry, keys_member.name), cipher, backup_key,
                     &out->keys) &&
              (!erasures.len ||
               unseal(&erasures_member, erasures, cipher, backup_key, &out->erasures));
    if (!ok) subject_list_done(out);
    return ok;
}
