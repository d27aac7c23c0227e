/* The subjects' keys and erasures, from the keys file into a cluster: subject_keys.h. */
#include "cli/backup/subject_keys.h"

#include "base/mutant.h"
#include "base/search.h"
#include "cli/backup/restore_client.h"
#include "model/kv/redis/restore_rows.h"

#include <stdlib.h>

enum { RESTORE_BATCH = 4096 };

/* ---- From the file ---- */

bool subject_keys_add(struct backup_keys *k, const struct json *file, u32 entry)
{
    struct backup_key *of = &k->at[k->count - 1];
    struct subject_list list;

    if (!subject_list_open(file, entry, k->cipher, of->secret, &list)) return false;
    for (size_t at = 0; at < list.keys.len; at += SUBJECT_ENTRY_BYTES) {
        const u8 *name = buf_bytes(&list.keys) + at;
        k->subjects = mem_grow(k->subjects, k->subject_count, &k->subject_cap, sizeof *k->subjects);
        struct subject_key *s = &k->subjects[k->subject_count++];
        *s = (struct subject_key){.keyspace = k->count - 1,
                                  .rank = k->subject_count,
                                  .erased_at = subject_erased_at(&list.erasures, name)};
        mem_copy(s->name.bytes, name, SUBJECT_NAME_BYTES);
        mem_copy(s->secret, name + SUBJECT_NAME_BYTES, SUBJECT_KEY_BYTES);
        subject_key_label(s);
    }
    buf_append_str(&of->erasures, buf_str(&list.erasures));
    subject_list_done(&list);
    return true;
}

static int by_label(const void *a, const void *b)
{
    const struct subject_key *x = a, *y = b;

    if (x->keyspace != y->keyspace) return x->keyspace < y->keyspace ? -1 : 1;
    return memcmp(x->label, y->label, SUBJECT_LABEL_BYTES);
}

void subject_keys_sort(struct backup_keys *k)
{
    if (k->subject_count) qsort(k->subjects, k->subject_count, sizeof *k->subjects, by_label);
}

struct subject_key *subject_keys_find(const struct backup_keys *k, u32 keyspace, const u8 *label)
{
    struct subject_key wanted = {.keyspace = keyspace};

    if (!k->subject_count) return NULL;
    mem_copy(wanted.label, label, sizeof wanted.label);
    return bsearch(&wanted, k->subjects, k->subject_count, sizeof *k->subjects, by_label);
}

bool subject_key_is_erased(const struct subject_key *s, u64 stamp)
{
    return s->erased_at > stamp && !MUTANT(restore_ignores_later_erasure);
}

/* ---- Erasures ---- */

static void mark_erased_keys(struct backup_keys *k, const struct backup_key *of)
{
    for (u32 i = 0; i < k->subject_count; i++) {
        struct subject_key *s = &k->subjects[i];
        if (&k->at[s->keyspace] == of)
            s->erased_at = u64_max(s->erased_at, subject_erased_at(&of->erasures, s->name.bytes));
    }
}

bool subject_erasures_read(struct backup_keys *k, const struct backup_key *of,
                           struct restore_client *client)
{
    bool ok = subject_fetch_erasures(&client->sink, NULL, &k->at[of - k->at].erasures);

    mark_erased_keys(k, of);
    return ok;
}

void subject_keys_add_erasures(struct backup_keys *k, const struct backup_keys *other)
{
    for (struct backup_key *key = k->at; key < k->at + k->count; key++) {
        const struct backup_key *same = backup_keys_named(other, key->name);
        if (!same || !same->erasures.len || MUTANT(restore_at_ignores_later_erasure)) continue;
        struct subject_list own = {.erasures = key->erasures}, later = {0};
        buf_append_str(&later.erasures, buf_str(&same->erasures));
        subject_list_merge(&own, &later);
        key->erasures = own.erasures;
        mark_erased_keys(k, key);
    }
}

bool subject_erasures_restore(const struct backup_key *of, struct restore_client *client)
{
    char number[24];
    bool ok = true;

    for (struct reader r = reader_of(buf_str(&of->erasures)); ok && reader_left(&r);) {
        str name = reader_str(&r, SUBJECT_NAME_BYTES);
        (void)snprintf(number, sizeof number, "%lu", reader_u64(&r));
        const str words[] = {STR("Q.SUBJECT"), STR("ERASED"), name, str_of(number)};
        ok = restore_send_words(&client->sink, 0, words, ARRAY_LEN(words));
    }
    return ok && client->sink.flush(&client->sink, NULL);
}

/* ---- Keys ---- */

static bool send_key(struct restore_sink *sink, const struct subject_key *s, u64 stamp)
{
    char number[24];

    (void)snprintf(number, sizeof number, "%lu", stamp);
    const str adopt[] = {STR("Q.SUBJECT"), STR("ADOPT"), subject_name_str(&s->name),
                         str_from(s->secret, sizeof s->secret), str_of(number)};
    const str read[] = {STR("Q.SUBJECT"), STR("RECORD"), subject_name_str(&s->name)};
    return subject_key_is_erased(s, stamp) ||
           (restore_send_words(sink, 0, adopt, ARRAY_LEN(adopt)) &&
            restore_send_words(sink, 0, read, ARRAY_LEN(read)));
}

/* An erased subject stays out. Another key in the cluster would orphan what producers have
 * encrypted with the backup's key. */
static bool take_record(struct subject_key *s, const struct subject_record *record, u64 stamp,
                        struct restore_sink *sink)
{
    s->erased_at = u64_max(s->erased_at, record->erased_at);
    if (subject_key_is_erased(s, stamp) || !record->has_key ||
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

/* Of a subject's keys, that of the backup's rows comes first. */
static int by_preference(const void *a, const void *b)
{
    const struct subject_key *x = a, *y = b;

    if (by_name(x, y)) return by_name(x, y);
    if (x->is_used != y->is_used) return x->is_used ? -1 : 1;
    return (x->rank > y->rank) - (x->rank < y->rank);
}

/* The keys are sorted by name, and the replies come in any order. */
static bool restore_batch(struct subject_key *first, u32 count, u64 stamp,
                          struct restore_sink *sink)
{
    struct buf replies = {0};
    struct subject_record record;
    struct subject_key wanted;
    bool ok = true;

    for (u32 i = 0; i < count && ok; i++) ok = send_key(sink, &first[i], stamp);
    ok = ok && sink->flush(sink, &replies);
    for (struct reader r = reader_of(buf_str(&replies));
         ok && subject_next_record(&r, &wanted.name, &record);) {
        struct subject_key *s = bsearch(&wanted, first, count, sizeof *first, by_name);
        ok = !s || take_record(s, &record, stamp, sink);
    }
    buf_done(&replies);
    return ok;
}

bool subject_keys_restore(struct backup_keys *k, const struct backup_key *of, u64 stamp,
                          struct restore_client *client)
{
    u32 first, end, chosen = 0;
    bool ok = true;

    LOWER_BOUND(first, k->subject_count, &k->at[k->subjects[first].keyspace] < of);
    LOWER_BOUND(end, k->subject_count, &k->at[k->subjects[end].keyspace] <= of);
    if (first == end) return true;
    struct subject_key *own = k->subjects + first;
    qsort(own, end - first, sizeof *own, by_preference);
    for (u32 i = 0; i < end - first; i++) { /* one key of each subject moves to the front */
        struct subject_key s = own[i];
        if (chosen && !by_name(&s, &own[chosen - 1])) continue;
        own[i] = own[chosen];
        own[chosen++] = s;
    }
    for (u32 at = 0; at < chosen && ok; at += RESTORE_BATCH)
        ok = restore_batch(own + at, (u32)u64_min(RESTORE_BATCH, chosen - at), stamp,
                           &client->sink);
    qsort(own, end - first, sizeof *own, by_label);
    return ok;
}
