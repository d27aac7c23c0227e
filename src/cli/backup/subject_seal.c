/* Encrypts the rows of subjects on their way into a backup, a block at a time: subject_keys.h. */
#include "cli/backup/subject_keys.h"

#include "cli/backup/restore_client.h"
#include "model/kv/redis/restore_rows.h"
#include "model/kv/redis/subjects.h"
#include "wire/resp/resp.h"

#include <sodium.h>
#include <stdlib.h>

enum { HEAD_BYTES = CIPHER_NONCE_BYTES + CIPHER_TAG_BYTES };

struct known { /* a subject of the block */
    struct subject_key key;
    bool has_key, is_erased;
    u64 mark; /* of its latest erasure */
};

struct subject_sealer {
    struct backup_writer *out;
    struct cipher *cipher;
    struct restore_client client;
    u64 stamp;
    struct known *known; /* by name */
    u32 count, cap;
    struct buf value;
};

/* Producers may encrypt with the secret itself, so backups use keys that are derived from it. */
static void derive(const struct subject_key *key, const char *purpose, u8 out[CIPHER_KEY_BYTES])
{
    cipher_derive(key->secret, purpose, NULL, 0, out);
}

void subject_key_label(struct subject_key *key)
{
    u8 hash[CIPHER_KEY_BYTES];

    derive(key, "subject label", hash);
    mem_copy(key->label, hash, sizeof key->label);
}

bool subject_next_record(struct reader *replies, struct subject_name *name,
                         struct subject_record *record)
{
    str reply = reader_left(replies) ? reader_str(replies, reader_u32(replies)) : STR(""), whole,
        both;

    if (!resp_take_bulk(&reply, &whole, &both) || both.len < sizeof name->bytes) return false;
    mem_copy(name->bytes, both.at, sizeof name->bytes);
    return subject_record_decode(
        str_from(both.at + sizeof name->bytes, both.len - sizeof name->bytes), record);
}

/* ---- The keys of a block ---- */

static int by_name(const void *a, const void *b)
{
    return memcmp(&((const struct known *)a)->key.name, &((const struct known *)b)->key.name,
                  SUBJECT_NAME_BYTES);
}

static struct known *find(const struct subject_sealer *s, struct subject_name name)
{
    return bsearch(&(struct known){.key.name = name}, s->known, s->count, sizeof *s->known,
                   by_name);
}

static bool note_subject(void *context, str subject, const struct backup_row *row)
{
    struct subject_sealer *s = context;

    (void)row;
    if (!subject.len) return true;
    s->known = mem_grow(s->known, s->count, &s->cap, sizeof *s->known);
    s->known[s->count++] = (struct known){.key.name = subject_name_of(subject)};
    return true;
}

static void sort_subjects(struct subject_sealer *s)
{
    u32 last = 0;

    qsort(s->known, s->count, sizeof *s->known, by_name);
    for (u32 i = 1; i < s->count; i++)
        if (by_name(&s->known[last], &s->known[i])) s->known[++last] = s->known[i];
    s->count = last + 1;
}

static bool is_settled(const struct known *k) { return k->has_key || k->is_erased; }

/* A subject that was erased after the backup's timestamp may have a new key by now. That key must
 * not open its old rows. */
static bool read_keys(struct subject_sealer *s)
{
    struct restore_sink *sink = &s->client.sink;
    struct buf replies = {0};
    struct subject_record record;
    struct subject_name name;
    bool ok = true;

    for (u32 i = 0; i < s->count && ok; i++) {
        const struct known *k = &s->known[i];
        const str words[] = {STR("Q.SUBJECT"), STR("RECORD"), subject_name_str(&k->key.name)};
        ok = is_settled(k) || restore_send_words(sink, 0, words, ARRAY_LEN(words));
    }
    ok = ok && sink->flush(sink, &replies);
    for (struct reader r = reader_of(buf_str(&replies)); subject_next_record(&r, &name, &record);) {
        struct known *k = find(s, name);
        if (!k) continue;
        k->is_erased = record.erased_at > s->stamp;
        k->has_key = record.has_key;
        k->mark = record.mark;
        mem_copy(k->key.secret, record.key, sizeof record.key);
        subject_key_label(&k->key);
    }
    buf_done(&replies);
    return ok;
}

static bool create_keys(struct subject_sealer *s)
{
    struct restore_sink *sink = &s->client.sink;
    u8 secret[SUBJECT_KEY_BYTES];
    char stamp[24];
    bool ok = true;

    (void)snprintf(stamp, sizeof stamp, "%lu", s->stamp);
    for (u32 i = 0; i < s->count && ok; i++) {
        const struct known *k = &s->known[i];
        if (is_settled(k)) continue;
        cipher_random(secret, sizeof secret);
        const str words[] = {STR("Q.SUBJECT"), STR("ADOPT"), subject_name_str(&k->key.name),
                             str_from(secret, sizeof secret), str_of(stamp)};
        ok = restore_send_words(sink, 0, words, ARRAY_LEN(words));
    }
    cipher_forget(secret, sizeof secret);
    return ok && sink->flush(sink, NULL);
}

/* ---- Rows ---- */

/* A subscription's log may still have changes of a subject from before its erasure. */
static bool is_erased(const struct known *k, const struct backup_row *row)
{
    return k->is_erased || subjects_change_time(row) <= k->mark;
}

static bool seal_row(void *context, str subject, const struct backup_row *row)
{
    struct subject_sealer *s = context;
    u8 key[CIPHER_KEY_BYTES];

    if (!subject.len) return backup_writer_put(s->out, row);
    const struct known *k = find(s, subject_name_of(subject));
    if (is_erased(k, row)) return true;
    if (!k->has_key) return false;
    buf_clear(&s->value);
    buf_append(&s->value, (const u8[HEAD_BYTES]){0}, HEAD_BYTES);
    backup_row_encode(row, &s->value);
    u8 *at = buf_bytes(&s->value);
    /* A synthetic nonce: an unchanged row has the same ciphertext, which --base needs. */
    u8 nonce[crypto_generichash_BYTES_MIN];
    derive(&k->key, "subject nonces", key);
    crypto_generichash(nonce, sizeof nonce, at, s->value.len, key, sizeof key);
    mem_copy(at, nonce, CIPHER_NONCE_BYTES);
    derive(&k->key, "subject rows", key);
    cipher_seal(s->cipher, key, at, at + HEAD_BYTES, s->value.len - HEAD_BYTES,
                at + CIPHER_NONCE_BYTES);
    cipher_forget(key, sizeof key);
    return backup_writer_put(
        s->out, &(struct backup_row){.type = BACKUP_SUBJECT_ROW,
                                     .key = str_from(k->key.label, SUBJECT_LABEL_BYTES),
                                     .value = buf_str(&s->value)});
}

static bool each_row(struct subject_sealer *s, str rows, subject_row_fn fn)
{
    struct backup_row row;
    bool ok = true;

    for (struct reader r = reader_of(rows); ok && reader_left(&r);)
        ok = backup_row_decode(&r, &row) && subjects_split_row(&row, fn, s);
    return ok;
}

static bool fail(struct subject_sealer *s)
{
    const char *why = s->client.sink.problem;

    if (s->out->problem[0]) return false;
    (void)snprintf(s->out->problem, sizeof s->out->problem, "cannot encrypt the subjects of %s: %s",
                   s->client.keyspace, why[0] ? why : "a row is damaged");
    s->out->broke_off = why[0] && !s->client.sink.is_refused;
    return false;
}

bool subject_sealer_take(void *sealer, str rows)
{
    struct subject_sealer *s = sealer;

    s->count = 0;
    if (!each_row(s, rows, note_subject)) return fail(s);
    if (s->count) sort_subjects(s);
    return (read_keys(s) && create_keys(s) && read_keys(s) && each_row(s, rows, seal_row)) ||
           fail(s);
}

struct subject_sealer *subject_sealer_new(struct backup_writer *out, const struct backup_keys *k,
                                          const struct http_place *node, str keyspace, u64 stamp)
{
    struct subject_sealer *s = mem_zalloc(sizeof *s);

    *s = (struct subject_sealer){.out = out, .cipher = k->cipher, .stamp = stamp};
    if (restore_client_open_subject_keys(&s->client, NULL, node, keyspace) || fail(s)) return s;
    subject_sealer_free(s);
    return NULL;
}

void subject_sealer_free(struct subject_sealer *s)
{
    if (!s) return;
    restore_client_close(&s->client);
    if (s->known) cipher_forget(s->known, s->cap * sizeof *s->known);
    mem_free(s->known);
    buf_done(&s->value);
    mem_free(s);
}

err subject_row_open(const struct backup_reader *file, const struct backup_row *row,
                     struct buf *plain)
{
    const struct backup_keys *k = file->keys;
    u8 key[CIPHER_KEY_BYTES];

    if (row->key.len != SUBJECT_LABEL_BYTES || row->value.len < HEAD_BYTES) return ERR_CORRUPT;
    struct subject_key *s = k ? subject_keys_find(k, file->seal.keyspace, row->key.at) : NULL;
    if (!s || subject_key_is_erased(s, k->data_stamp ? k->data_stamp : file->stamp))
        return ERR_NOT_FOUND;
    if (!s->is_used) s->is_used = true; /* so the threads of a restore only read */
    buf_clear(plain);
    buf_append(plain, row->value.at + HEAD_BYTES, row->value.len - HEAD_BYTES);
    derive(s, "subject rows", key);
    bool is_open = cipher_unseal(k->cipher, key, row->value.at, buf_bytes(plain), plain->len,
                                 row->value.at + CIPHER_NONCE_BYTES);
    cipher_forget(key, sizeof key);
    return is_open ? OK : ERR_CORRUPT;
}
