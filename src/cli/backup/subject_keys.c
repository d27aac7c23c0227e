/* The subjects' keys between a cluster and the keys file: subject_keys.h. */
#include "cli/backup/subject_keys.h"

#include "base/hex.h"
#include "cli/backup/restore_client.h"
#include "model/kv/redis/restore_rows.h"
#include "wire/resp/resp.h"

#include <stdlib.h>

enum { ENTRY_BYTES = SUBJECT_NAME_BYTES + SUBJECT_KEY_BYTES, RESTORE_BATCH = 4096 };

/* ---- From the cluster ---- */

/* Appends the page at *cursor, and moves the cursor on; 0 after the last page. */
static bool fetch_page(struct restore_sink *sink, u64 *cursor, struct buf *entries)
{
    struct subject_name slot = subject_name_in_slot((u16)(*cursor >> 48));
    char number[24];
    struct buf replies = {0};
    str whole, page = {0};

    (void)snprintf(number, sizeof number, "%lu", *cursor);
    const str words[] = {STR("Q.SUBJECT"), STR("RECORDS"), subject_name_str(&slot), str_of(number)};
    bool ok = restore_send_words(sink, 0, words, ARRAY_LEN(words)) && sink->flush(sink, &replies);
    struct reader r = reader_of(buf_str(&replies));
    str reply = reader_str(&r, reader_u32(&r));
    ok = ok && resp_take_bulk(&reply, &whole, &page) && page.len % ENTRY_BYTES == sizeof(u64);
    if (ok) {
        *cursor = get_u64(page.at);
        buf_append(entries, page.at + sizeof(u64), page.len - sizeof(u64));
    }
    buf_done(&replies);
    return ok;
}

static void derive(const u8 backup_key[CIPHER_KEY_BYTES], u8 out[CIPHER_KEY_BYTES])
{
    cipher_derive(backup_key, "subject keys", NULL, 0, out);
}

static int by_entry_name(const void *a, const void *b) { return memcmp(a, b, SUBJECT_NAME_BYTES); }

/* Removes the entries whose names are in `others`, which gets sorted. */
static void subtract(struct buf *entries, struct buf *others, size_t other_bytes)
{
    struct buf kept = {0};
    size_t count = others->len / other_bytes;

    if (!count) return;
    qsort(buf_bytes(others), count, other_bytes, by_entry_name);
    for (size_t at = 0; at < entries->len; at += ENTRY_BYTES)
        if (!bsearch(buf_bytes(entries) + at, buf_bytes(others), count, other_bytes, by_entry_name))
            buf_append(&kept, buf_bytes(entries) + at, ENTRY_BYTES);
    buf_done(entries);
    *entries = kept;
}

static bool fetch_all(struct restore_sink *sink, struct buf *entries)
{
    u64 cursor = 0;

    while (fetch_page(sink, &cursor, entries))
        if (!cursor) return true;
    return false;
}

static bool remove_erased(struct restore_sink *sink, struct buf *entries)
{
    struct buf replies = {0}, erased = {0};
    struct subject_record record;
    struct subject_name name;
    bool ok = true;

    for (size_t at = 0; ok && at < entries->len;) {
        for (u32 i = 0; ok && i < RESTORE_BATCH && at < entries->len; i++, at += ENTRY_BYTES) {
            const str words[] = {STR("Q.SUBJECT"), STR("RECORD"),
                                 str_from(buf_bytes(entries) + at, SUBJECT_NAME_BYTES)};
            ok = restore_send_words(sink, 0, words, ARRAY_LEN(words));
        }
        ok = ok && sink->flush(sink, &replies);
        for (struct reader r = reader_of(buf_str(&replies));
             subject_next_record(&r, &name, &record);)
            if (record.erased_at) buf_append_str(&erased, subject_name_str(&name));
        buf_clear(&replies);
    }
    subtract(entries, &erased, SUBJECT_NAME_BYTES);
    buf_done(&replies);
    buf_done(&erased);
    return ok;
}

struct listing {
    const struct http_place *node;
    const struct json *keyspaces;
    u32 newest; /* of the keyspaces that share a backup key */
    char *problem;
    struct subject_fallback *fallback;
};

/* The client calls this before a retry. */
static bool use_fallback(void *fallback, u64 bytes)
{
    (void)bytes;
    ((struct subject_fallback *)fallback)->is_used = true;
    return false;
}

static bool ask_keyspace(const struct listing *l, u32 k,
                         bool (*ask)(struct restore_sink *sink, struct buf *entries),
                         struct buf *entries)
{
    str name = json_get_str(l->keyspaces, k, "name");
    struct restore_client client;

    bool ok = restore_client_open_subject_keys(&client, l->node, name);
    if (l->fallback && json_get(l->keyspaces, k, "state")) {
        client.progress = use_fallback;
        client.context = l->fallback;
    }
    ok = ok && ask(&client.sink, entries);
    if (!ok)
        (void)snprintf(l->problem, BACKUP_PROBLEM_MAX, "cannot read the subjects' keys of %.*s: %s",
                       STR_ARG(name), client.sink.problem);
    restore_client_close(&client);
    return ok;
}

/* The hidden keyspace after `k` with subjects and with the name of the newest; 0: none. */
static u32 next_namesake(const struct listing *l, u32 k)
{
    const struct json *j = l->keyspaces;
    u32 all = json_get(j, 0, "hidden");
    str name = json_get_str(j, l->newest, json_get(j, l->newest, "state") ? "public-name" : "name");

    while (all && (k = json_each(j, all, k)))
        if (k != l->newest && json_get(j, k, "subjects") &&
            str_equal(json_get_str(j, k, "public-name"), name))
            return k;
    return 0;
}

/* The backups of a replaced keyspace need the keys of subjects that its successor has never seen. */
static bool add_replaced(const struct listing *l, u32 k, struct buf *entries)
{
    str key = json_get_str(l->keyspaces, l->newest, "backup-key");
    struct buf more = {0};

    if (!str_begins(json_get_str(l->keyspaces, k, "backup-key"),
                    str_from(key.at, 2UL * MASTER_NAME_BYTES)))
        return true;
    bool ok = ask_keyspace(l, k, fetch_all, &more);
    subtract(&more, entries, ENTRY_BYTES);
    ok = ok && ask_keyspace(l, l->newest, remove_erased, &more);
    for (u32 other = 0; ok && more.len && (other = next_namesake(l, other));)
        ok = other == k || ask_keyspace(l, other, remove_erased, &more);
    if (ok) buf_append_str(entries, buf_str(&more));
    buf_done(&more);
    return ok;
}

/* Adds the keys of the file, except for subjects that the visible keyspace has erased. */
static bool add_listed(const struct listing *l, struct cipher *cipher,
                       const u8 backup_key[CIPHER_KEY_BYTES], struct buf *entries)
{
    struct backup_key key = {0};
    struct backup_keys file = {.cipher = cipher, .at = &key, .count = 1};
    struct buf more = {0};

    mem_copy(key.secret, backup_key, sizeof key.secret);
    bool ok = !l->fallback->hex.len || subject_keys_add(&file, l->fallback->hex);
    cipher_forget(&key, sizeof key);
    if (!ok) (void)snprintf(l->problem, BACKUP_PROBLEM_MAX, "the keys file is damaged");
    for (u32 i = 0; i < file.subject_count; i++) {
        buf_append_str(&more, subject_name_str(&file.subjects[i].name));
        buf_append(&more, file.subjects[i].secret, SUBJECT_KEY_BYTES);
        cipher_forget(&file.subjects[i], sizeof *file.subjects);
    }
    mem_free(file.subjects);
    subtract(&more, entries, ENTRY_BYTES);
    if (ok && !json_get(l->keyspaces, l->newest, "state"))
        ok = ask_keyspace(l, l->newest, remove_erased, &more);
    buf_append_str(entries, buf_str(&more));
    buf_done(&more);
    return ok;
}

bool subject_keys_fetch(const struct backup_keys *k, const u8 backup_key[CIPHER_KEY_BYTES],
                        const struct http_place *node, const struct json *keyspaces, u32 keyspace,
                        struct subject_fallback *fallback, struct buf *out,
                        char problem[BACKUP_PROBLEM_MAX])
{
    u8 key[CIPHER_KEY_BYTES], nonce[CIPHER_NONCE_BYTES], tag[CIPHER_TAG_BYTES];
    const struct listing l = {node, keyspaces, keyspace, problem, fallback};
    struct buf entries = {0};

    problem[0] = 0;
    bool ok = ask_keyspace(&l, keyspace, fetch_all, &entries);
    for (u32 other = 0; ok && (other = next_namesake(&l, other));)
        ok = add_replaced(&l, other, &entries);
    if (fallback && fallback->is_used) ok = add_listed(&l, k->cipher, backup_key, &entries);
    if (ok) {
        derive(backup_key, key);
        cipher_random(nonce, sizeof nonce);
        cipher_seal(k->cipher, key, nonce, buf_bytes(&entries), entries.len, tag);
        cipher_forget(key, sizeof key);
        hex_append(out, nonce, sizeof nonce);
        hex_append(out, tag, sizeof tag);
        hex_append(out, buf_bytes(&entries), entries.len);
    }
    buf_done(&entries);
    return ok;
}

/* ---- From the file ---- */

bool subject_keys_add(struct backup_keys *k, str hex)
{
    enum { HEAD_BYTES = CIPHER_NONCE_BYTES + CIPHER_TAG_BYTES };
    size_t len = hex.len / 2;
    u8 key[CIPHER_KEY_BYTES], *bytes = mem_zalloc(len + 1);

    derive(k->at[k->count - 1].secret, key);
    bool ok = len >= HEAD_BYTES && (len - HEAD_BYTES) % ENTRY_BYTES == 0 &&
              hex_read(hex, bytes, len) &&
              cipher_unseal(k->cipher, key, bytes, bytes + HEAD_BYTES, len - HEAD_BYTES,
                            bytes + CIPHER_NONCE_BYTES);
    for (const u8 *at = bytes + HEAD_BYTES; ok && at < bytes + len; at += ENTRY_BYTES) {
        k->subjects = mem_grow(k->subjects, k->subject_count, &k->subject_cap, sizeof *k->subjects);
        struct subject_key *s = &k->subjects[k->subject_count++];
        *s = (struct subject_key){.keyspace = k->count - 1};
        mem_copy(s->name.bytes, at, SUBJECT_NAME_BYTES);
        mem_copy(s->secret, at + SUBJECT_NAME_BYTES, SUBJECT_KEY_BYTES);
        subject_key_label(s);
    }
    cipher_forget(key, sizeof key);
    cipher_forget(bytes, len);
    mem_free(bytes);
    return ok;
}

static int by_label(const void *a, const void *b) { return memcmp(a, b, SUBJECT_LABEL_BYTES); }

void subject_keys_sort(struct backup_keys *k)
{
    if (k->subject_count) qsort(k->subjects, k->subject_count, sizeof *k->subjects, by_label);
}

const struct subject_key *subject_keys_find(const struct backup_keys *k, const u8 *label)
{
    if (!k->subject_count) return NULL;
    return bsearch(label, k->subjects, k->subject_count, sizeof *k->subjects, by_label);
}

/* ---- Into a cluster ---- */

static bool send_key(struct restore_sink *sink, const struct subject_key *s, u64 stamp, bool adopts)
{
    char number[24];

    (void)snprintf(number, sizeof number, "%lu", stamp);
    const str adopt[] = {STR("Q.SUBJECT"), STR("ADOPT"), subject_name_str(&s->name),
                         str_from(s->secret, sizeof s->secret), str_of(number)};
    const str read[] = {STR("Q.SUBJECT"), STR("RECORD"), subject_name_str(&s->name)};
    return (!adopts || s->is_erased || restore_send_words(sink, 0, adopt, ARRAY_LEN(adopt))) &&
           restore_send_words(sink, 0, read, ARRAY_LEN(read));
}

/* An erased subject stays out. Another key in the cluster would orphan what producers have
 * encrypted with the backup's key. */
static bool take_record(struct subject_key *s, const struct subject_record *record, u64 stamp,
                        bool adopts, struct restore_sink *sink)
{
    s->is_erased |= record->erased_at > stamp;
    if (!adopts || s->is_erased || !record->has_key ||
        mem_equal(record->key, s->secret, sizeof s->secret))
        return true;
    (void)snprintf(sink->problem, sizeof sink->problem,
                   "the keyspace has another key for one of them; restore with --replace");
    return false;
}

static int by_name(const void *a, const void *b)
{
    return memcmp(&((const struct subject_key *)a)->name, &((const struct subject_key *)b)->name,
                  SUBJECT_NAME_BYTES);
}

/* The replies come in any order. */
static bool restore_batch(struct subject_key *first, u32 count, u64 stamp, bool adopts,
                          struct restore_sink *sink)
{
    struct buf replies = {0};
    struct subject_record record;
    struct subject_key wanted;
    bool ok = true;

    qsort(first, count, sizeof *first, by_name);
    for (u32 i = 0; i < count && ok; i++) ok = send_key(sink, &first[i], stamp, adopts);
    ok = ok && sink->flush(sink, &replies);
    for (struct reader r = reader_of(buf_str(&replies));
         ok && subject_next_record(&r, &wanted.name, &record);) {
        struct subject_key *s = bsearch(&wanted, first, count, sizeof *first, by_name);
        ok = !s || take_record(s, &record, stamp, adopts, sink);
    }
    buf_done(&replies);
    return ok;
}

static bool visit_all(struct backup_keys *k, const struct backup_key *of, u64 stamp, bool adopts,
                      struct restore_client *client)
{
    u32 count = 0;
    bool ok = true;

    for (u32 i = 0; i < k->subject_count; i++) { /* the keyspace's keys move to the front */
        struct subject_key s = k->subjects[i];
        if (&k->at[s.keyspace] != of) continue;
        k->subjects[i] = k->subjects[count];
        k->subjects[count++] = s;
    }
    for (u32 at = 0; at < count && ok; at += RESTORE_BATCH)
        ok = restore_batch(k->subjects + at, (u32)u64_min(RESTORE_BATCH, count - at), stamp, adopts,
                           &client->sink);
    subject_keys_sort(k);
    return ok;
}

bool subject_keys_restore(struct backup_keys *k, const struct backup_key *of, u64 stamp,
                          struct restore_client *client)
{
    return visit_all(k, of, stamp, true, client);
}

bool subject_keys_mark_erased(struct backup_keys *k, const struct backup_key *of, u64 stamp,
                              struct restore_client *client)
{
    return visit_all(k, of, stamp, false, client);
}
