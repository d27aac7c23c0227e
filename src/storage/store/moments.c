/* Readers that rest between two turns, and go on to see the store as it was when they began. While there are any, the
 * first change of a row leaves the old one here, where it was: who has borrowed its bytes may rest, too. Nothing is evicted
 * or freed meanwhile and no checkpoint begins, so what is not in memory is in the kvs as it was.
 *
 * A moment is a number. A row here was valid up to its `until`, the latest moment by then: a reader wants the first one
 * that is not before its own, or, if there is none, what the tables have. */
#include "storage/store/derived.h"
#include "storage/store/past_copies.h"
#include "storage/store/store_internal.h"

#include "base/arena.h"
#include "base/hash.h"

#define MOMENTS_IN_A_ROW 16         /* then checkpoints and tidying have their turn */
#define KEPT_BYTES_MAX   (64 * MIB) /* of old rows */
#define NO_ROW           UINT32_MAX

struct old_row {
    struct row *row;
    u64 hash, until;
    u32 next;     /* of the same bucket: an older one */
    bool is_ours; /* else a checkpoint's generation holds it, which waits for us */
};

/* ---- a table of old rows ---- */

static u32 *bucket_of(struct moments *m, u64 hash)
{
    return &m->buckets[hash & (m->bucket_count - 1)];
}

static void grow(struct moments *m)
{
    m->bucket_count = m->bucket_count ? 2 * m->bucket_count : 64;
    m->buckets = mem_resize_array(m->buckets, m->bucket_count, sizeof *m->buckets);
    for (u32 i = 0; i < m->bucket_count; i++) m->buckets[i] = NO_ROW;
    for (u32 i = 0; i < m->count; i++) {
        u32 *bucket = bucket_of(m, m->all[i].hash);
        m->all[i].next = *bucket;
        *bucket = i;
    }
}

static void add(struct store *s, struct row *r, u64 hash, bool is_ours)
{
    struct moments *m = &s->moments;

    if (m->count == m->bucket_count) grow(m);
    m->all = mem_grow(m->all, m->count, &m->cap, sizeof *m->all);
    u32 *bucket = bucket_of(m, hash);
    m->all[m->count] = (struct old_row){r, hash, m->latest, *bucket, is_ours};
    *bucket = m->count++;
    m->bytes += row_memory(r);
}

/* The row that a reader of `moment` sees; the latest are found first. */
static const struct old_row *find(struct moments *m, str key, u64 moment)
{
    const struct old_row *found = NULL;

    if (!m->count) return NULL;
    u64 hash = hash64(key.at, key.len);
    for (u32 i = *bucket_of(m, hash); i != NO_ROW && m->all[i].until >= moment; i = m->all[i].next)
        if (m->all[i].hash == hash && row_has_key(m->all[i].row, key)) found = &m->all[i];
    return found;
}

/* ---- what changes ---- */

void store_put_clone(struct store *s, struct keyspace *ks, struct place at)
{
    struct row *old = table_row(at);
    struct row *clone = row_clone(s->slabs, old);

    s->memory += row_memory(clone);
    table_replace(ks, at, clone);
    if (old->flags & ROW_DIRTY) generation_replace(&s->current, old, clone);
}

static err keep_from_kvs(struct store *s, struct keyspace *ks, str encoded)
{
    bool found = false;
    err e = OK;

    buf_clear(&s->value);
    if (!ks->complete) e = kvs_get(s->kvs, &s->meter, NULL, encoded, &s->value, &found);
    if (e) return e;
    struct row *r = row_new(
        found ? ROW_VALUE : ROW_TOMBSTONE, ks, get_u64be(encoded.at + 5),
        str_from(encoded.at + HEAD_PREFIX_BYTES, encoded.len - HEAD_PREFIX_BYTES),
        buf_str(&s->value), (str){0});
    s->memory += row_memory(r);
    add(s, r, hash64(encoded.at, encoded.len), true);
    return OK;
}

void moments_keep(struct store *s, struct keyspace *ks, struct place at, u64 position, str key)
{
    struct moments *m = &s->moments;
    struct buf encoded = {0};

    if (MUTANT(resting_reader_sees_writes)) return;
    head_key_append(&encoded, ks->id, position, key);
    buf_bytes(&encoded)[0] = ks->zone;
    if (!find(m, buf_str(&encoded), m->latest)) {
        if (!at.found) {
            if (!m->failed) m->failed = keep_from_kvs(s, ks, buf_str(&encoded));
        } else {
            struct row *old = table_row(at);
            bool is_frozen = row_is_frozen(s, old);
            if (!is_frozen) store_put_clone(s, ks, at);
            add(s, old, hash64(buf_bytes(&encoded), encoded.len), !is_frozen);
        }
    }
    buf_done(&encoded);
}

/* ---- readers ---- */

bool store_has_free_moment(const struct store *s)
{
    return s->moments.in_a_row < MOMENTS_IN_A_ROW && s->moments.bytes < KEPT_BYTES_MAX;
}

u64 store_moment(struct store *s)
{
    struct moments *m = &s->moments;

    if (!store_has_free_moment(s)) return 0;
    m->in_a_row++;
    m->active++;
    return ++m->latest;
}

void store_moment_end(struct store *s)
{
    struct moments *m = &s->moments;

    assert(m->active);
    if (--m->active) return;
    for (u32 i = 0; i < m->count; i++)
        if (m->all[i].is_ours) store_row_free(s, m->all[i].row);
    mem_free(m->all);
    mem_free(m->buckets);
    *m = (struct moments){.latest = m->latest, .in_a_row = m->in_a_row};
}

bool store_has_moments(const struct store *s) { return s->moments.active; }

void store_at(struct store *s, u64 moment) { s->moments.reader = moment; }

/* Of rows that are not kept here such a reader sees what there is now. */
#define READER_OF_THE_PAST UINT64_MAX

void store_read_past(struct store *s, store_past_fn fn, void *context)
{
    s->moments.past = fn;
    s->moments.past_context = context;
    s->moments.reader = fn ? READER_OF_THE_PAST : 0;
}

const struct row *moments_old_row(struct store *s, str encoded)
{
    const struct old_row *old = find(&s->moments, encoded, s->moments.reader);

    return old ? old->row : NULL;
}

bool moments_get(struct store *s, const struct keyspace *ks, u64 position, str key, str *value,
                 bool *found)
{
    struct moments *m = &s->moments;
    struct buf encoded = {0};

    head_key_append(&encoded, ks->id, position, key);
    buf_bytes(&encoded)[0] = ks->zone;
    if (m->past && m->past(m->past_context, buf_str(&encoded), value, found)) {
        /* Writes move and free the history's bytes. A reader with an overflow arena frees its
         * copies as it goes; any other reader keeps them to its end. */
        if (*found && s->overflow) {
            u8 *copy = mem_arena_alloc(s->overflow, value->len + 1);
            mem_copy(copy, value->at, value->len);
            value->at = copy;
        } else if (*found && s->past_copies) {
            *value = past_copy(s->past_copies, buf_str(&encoded), *value);
        }
        buf_done(&encoded);
        return true;
    }
    const struct row *old = moments_old_row(s, buf_str(&encoded));
    buf_done(&encoded);
    if (!old) return false;
    *found = old->kind == ROW_VALUE;
    if (*found) *value = row_value(old);
    return true;
}
