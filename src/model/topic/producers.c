/* See producers.h. The rules are those of KIP-98. The row of a producer:
 *
 *     key    'p' | id:u64, big-endian
 *     value  active_us:u64 | epoch:u16 | up to 5 times: first:u32 last:u32 offset:u64 timestamp:i64
 *            | after a transaction: serial:u64 open_from:u64 */
#include "model/topic/producers.h"

#include "base/mutant.h"
#include "base/search.h"

#define BATCH_BYTES   24
#define ROW_BYTES_MAX (26 + PRODUCER_WINDOW * BATCH_BYTES)

/* Below level 4 a full table forgets producers that have been idle for this long. Clients give up a batch after
 * two to five minutes by default. A transactional producer is never forgotten sooner, because its
 * serial keeps late batches out. */
#define CROWDED_IDLE_US ((u64)15 * 60 * 1000000)

void topic_producers_clear(struct topic_producers *t)
{
    mem_free(t->open);
    *t = (struct topic_producers){.rows = t->rows};
}

/* ---- Rows ---- */

static str encode(const struct topic_producer *p, u8 out[ROW_BYTES_MAX])
{
    u8 *at = out + 10;

    put_u64(out, p->active_us);
    put_u16(out + 8, p->epoch);
    for (u32 i = 0; i < p->count; i++, at += BATCH_BYTES) {
        put_u32(at, p->batches[i].first_sequence);
        put_u32(at + 4, p->batches[i].last_sequence);
        put_u64(at + 8, p->batches[i].base_offset);
        put_u64(at + 16, (u64)p->batches[i].timestamp);
    }
    put_u64(at, p->serial);
    put_u64(at + 8, p->open_from);
    return str_from(out, (size_t)(at - out) + (p->serial ? 16 : 0));
}

err topic_producer_decode(str key, str value, struct topic_producer *out)
{
    struct reader r = reader_of(value);
    struct topic_producer p = {.active_us = reader_u64(&r), .open_from = PRODUCER_NOT_OPEN};

    if (key.len != TOPIC_KEY_BYTES || key.at[0] != TOPIC_PRODUCER_ROW) return ERR_MALFORMED;
    p.id = get_u64be(key.at + 1);
    p.epoch = reader_u16(&r);
    for (; reader_left(&r) >= BATCH_BYTES && p.count < PRODUCER_WINDOW; p.count++) {
        struct producer_batch *batch = &p.batches[p.count];
        batch->first_sequence = reader_u32(&r);
        batch->last_sequence = reader_u32(&r);
        batch->base_offset = reader_u64(&r);
        batch->timestamp = (i64)reader_u64(&r);
    }
    if (reader_left(&r)) {
        p.serial = reader_u64(&r);
        p.open_from = reader_u64(&r);
        r.bad |= !p.serial;
    }
    if (reader_end(&r) || (!p.count && !p.serial) || p.id > INT64_MAX) return ERR_MALFORMED;
    *out = p;
    return OK;
}

static bool next_producer(struct row_cursor *c, struct topic_producer *out)
{
    return row_cursor_next(c) &&
           row_table_require(c->table, !topic_producer_decode(c->key, c->value, out));
}

static bool is_known(const struct topic_producer *p) { return p->count || p->serial; }

bool topic_producers_find(struct topic_producers *t, u64 id, struct topic_producer *out)
{
    u8 bytes[TOPIC_KEY_BYTES];
    str key = topic_key(bytes, TOPIC_PRODUCER_ROW, id), value;

    *out = (struct topic_producer){.id = id, .open_from = PRODUCER_NOT_OPEN};
    if (MUTANT(topic_uncached_producer_is_new) && row_table_fetch(&t->rows->table, key))
        return false;
    return row_table_get(&t->rows->table, key, &value) &&
           row_table_require(&t->rows->table, !topic_producer_decode(key, value, out));
}

u64 topic_producers_fetch(const struct topic_producers *t, u64 id)
{
    u8 key[TOPIC_KEY_BYTES];

    return row_table_fetch(&t->rows->table, topic_key(key, TOPIC_PRODUCER_ROW, id));
}

/* ---- Open transactions ---- */

static u32 open_place_of(const struct topic_producers *t, const struct topic_producer *p)
{
    u32 at;

    LOWER_BOUND(at, t->open_count,
                t->open[at].first < p->open_from ||
                    (t->open[at].first == p->open_from && t->open[at].producer_id < p->id));
    return at;
}

/* Returns whether the producer has an open transaction that was not listed before. */
static bool list_open(struct topic_producers *t, const struct topic_producer *p)
{
    if (p->open_from == PRODUCER_NOT_OPEN) return false;
    u32 at = open_place_of(t, p);
    bool is_new = at == t->open_count || t->open[at].producer_id != p->id;
    if (is_new) t->open = mem_insert(t->open, at, &t->open_count, &t->open_cap, sizeof *t->open);
    t->open[at] = (struct open_transaction){p->open_from, p->id, p->serial, p->epoch};
    return is_new;
}

static void index_open(struct topic_producers *t, u64 id)
{
    u8 key[TOPIC_KEY_BYTES];

    if (t->rows->is_paged && !MUTANT(topic_open_transaction_not_indexed))
        row_table_put(&t->rows->table, topic_key(key, TOPIC_OPEN_ROW, id), STR(""));
}

static void close_transaction(struct topic_producers *t, struct topic_producer *p)
{
    u8 key[TOPIC_KEY_BYTES];

    mem_remove(t->open, open_place_of(t, p), &t->open_count, sizeof *t->open);
    if (t->rows->is_paged) row_table_delete(&t->rows->table, topic_key(key, TOPIC_OPEN_ROW, p->id));
    p->open_from = PRODUCER_NOT_OPEN;
}

void topic_producers_write_index(struct topic_producers *t)
{
    for (u32 i = 0; i < t->open_count; i++) index_open(t, t->open[i].producer_id);
}

void topic_producers_read_index(struct topic_producers *t)
{
    struct row_cursor c = topic_rows_from(t->rows, TOPIC_OPEN_ROW, 0);
    struct topic_producer p;

    while (row_cursor_next(&c) && row_table_require(c.table, c.key.len == TOPIC_KEY_BYTES))
        if (topic_producers_find(t, get_u64be(c.key.at + 1), &p)) list_open(t, &p);
    row_cursor_close(&c);
}

/* ---- Batches and markers ---- */

static void count_new(struct topic_producers *t, u64 active_us)
{
    t->oldest_us = t->count++ ? u64_min(t->oldest_us, active_us) : active_us;
}

static bool is_full(const struct topic_producers *t, u32 count_max)
{
    return !t->rows->is_paged && t->count >= count_max;
}

static void save(struct topic_producers *t, struct topic_producer *p, u64 now_us)
{
    u8 key[TOPIC_KEY_BYTES], value[ROW_BYTES_MAX];

    p->active_us = now_us;
    if (list_open(t, p)) index_open(t, p->id);
    row_table_put(&t->rows->table, topic_key(key, TOPIC_PRODUCER_ROW, p->id), encode(p, value));
}

static void remember(struct topic_producers *t, struct topic_producer *p,
                     const struct producer_write *w)
{
    if (!is_known(p)) count_new(t, w->now_us);
    if (w->serial && p->open_from == PRODUCER_NOT_OPEN) {
        p->serial = w->serial;
        p->open_from = w->batch.base_offset;
    }
    if (p->epoch != w->epoch) p->count = 0;
    if (p->count == PRODUCER_WINDOW)
        memmove(p->batches, p->batches + 1, --p->count * sizeof *p->batches);
    p->batches[p->count++] = w->batch;
    p->epoch = w->epoch;
    save(t, p, w->now_us);
}

static const struct producer_batch *find_duplicate(const struct topic_producer *p,
                                                   const struct producer_batch *batch)
{
    for (u32 i = 0; i < p->count; i++)
        if (p->batches[i].first_sequence == batch->first_sequence &&
            p->batches[i].last_sequence == batch->last_sequence)
            return &p->batches[i];
    return NULL;
}

/* A producer that cannot have expired must begin at 0. Otherwise its second batch could be appended
 * while the first was refused, and the first would be lost. */
static enum topic_status admit_first(struct topic_producers *t, struct topic_producer *p,
                                     const struct producer_write *w, u32 count_max)
{
    bool may_have_expired = w->id < t->expired_end ||
                            MUTANT(topic_unknown_producer_starts_anywhere);

    if (w->batch.first_sequence && !may_have_expired && !w->may_continue)
        return TOPIC_OUT_OF_SEQUENCE;
    if (!is_known(p) && is_full(t, count_max)) {
        if (w->now_us > t->least_active_us + CROWDED_IDLE_US)
            topic_producers_expire(t, w->now_us - CROWDED_IDLE_US, w->now_us);
        if (is_full(t, count_max)) return TOPIC_TOO_MANY_PRODUCERS;
    }
    remember(t, p, w);
    return TOPIC_OK;
}

static enum topic_status check_transaction(const struct topic_producer *p, u64 serial)
{
    bool is_open = p->open_from != PRODUCER_NOT_OPEN;

    if (!serial) return is_open ? TOPIC_OUTSIDE_TRANSACTION : TOPIC_OK;
    if (MUTANT(topic_batch_ignores_serial)) return TOPIC_OK;
    if (topic_producer_has_ended(p, serial)) return TOPIC_TRANSACTION_ENDED;
    return is_open && serial != p->serial ? TOPIC_TRANSACTION_OPEN : TOPIC_OK;
}

enum topic_status topic_producers_admit(struct topic_producers *t, struct producer_write *w,
                                        u32 count_max, bool *is_duplicate)
{
    struct topic_producer p;
    enum topic_status status = topic_producers_find(t, w->id, &p) ? check_transaction(&p, w->serial)
                                                                  : TOPIC_OK;
    u32 expected = 0;

    *is_duplicate = false;
    if (status) return status;
    if (!p.count) return admit_first(t, &p, w, count_max);
    if (w->epoch < p.epoch && !MUTANT(topic_old_producer_epoch_accepted))
        return TOPIC_OLD_PRODUCER_EPOCH;
    if (w->epoch == p.epoch) {
        const struct producer_batch *earlier = find_duplicate(&p, &w->batch);
        *is_duplicate = earlier && !MUTANT(topic_duplicate_appended);
        if (*is_duplicate) w->batch = *earlier;
        if (earlier) return TOPIC_OK;
        expected = (p.batches[p.count - 1].last_sequence + 1) & PRODUCER_SEQUENCE_MASK;
    }
    if (w->batch.first_sequence != expected && !MUTANT(topic_sequence_gap_accepted))
        return TOPIC_OUT_OF_SEQUENCE;
    remember(t, &p, w);
    return TOPIC_OK;
}

void topic_producers_end(struct topic_producers *t, struct topic_producer p,
                         const struct topic_marker *m, u64 now_us)
{
    if (!is_known(&p)) count_new(t, now_us);
    if (!p.count) p.epoch = m->epoch;
    if (p.open_from != PRODUCER_NOT_OPEN) close_transaction(t, &p);
    p.serial = m->serial;
    save(t, &p, now_us);
}

enum topic_status topic_producers_load(struct topic_producers *t, str key, str value, u64 now_us,
                                       u32 count_max)
{
    struct topic_producer p, present;

    if (topic_producer_decode(key, value, &p)) return TOPIC_MALFORMED;
    if (topic_producers_find(t, p.id, &present)) return TOPIC_OK;
    if (is_full(t, count_max) && !p.serial) return TOPIC_TOO_MANY_PRODUCERS;
    count_new(t, now_us);
    save(t, &p, now_us);
    return TOPIC_OK;
}

/* ---- Scans ---- */

static bool may_expire(const struct topic_producer *p, u64 now_us)
{
    return !p->serial ||
           (p->open_from == PRODUCER_NOT_OPEN && p->active_us + CROWDED_IDLE_US <= now_us);
}

void topic_producers_expire(struct topic_producers *t, u64 before_us, u64 now_us)
{
    u64 left = t->rows->is_paged ? t->rows->page_rows : UINT64_MAX;
    struct topic_producer p;

    if (!before_us) return;
    struct row_cursor c = topic_rows_from(t->rows, TOPIC_PRODUCER_ROW, t->pass_from);
    if (!t->pass_from) t->pass_oldest_us = t->least_active_us = now_us;
    for (t->pass_from = 0; !t->pass_from && next_producer(&c, &p); left--) {
        if (!left) {
            t->pass_from = p.id;
        } else if (p.active_us >= before_us || !may_expire(&p, now_us)) {
            t->pass_oldest_us = u64_min(t->pass_oldest_us, u64_max(p.active_us, before_us));
            t->least_active_us = u64_min(t->least_active_us, p.active_us);
        } else {
            row_table_delete(c.table, c.key);
            t->count--;
            t->expired_end = u64_max(t->expired_end, p.id + 1);
        }
    }
    row_cursor_close(&c);
    if (!t->pass_from) t->oldest_us = t->pass_oldest_us;
}

static void describe(const struct topic_producer *p, struct buf *out)
{
    const struct producer_batch *last = p->count ? &p->batches[p->count - 1] : NULL;
    struct topic_producer_info info = {.id = (i64)p->id,
                                       .last_timestamp = last ? last->timestamp : -1,
                                       .last_sequence = last ? (i32)last->last_sequence : -1,
                                       .epoch = p->epoch,
                                       .open_from = (i64)p->open_from};

    topic_producer_info_encode(&info, out);
}

void topic_producers_describe(struct topic_producers *t, u32 count, struct buf *out)
{
    struct row_cursor c = topic_rows_from(t->rows, TOPIC_PRODUCER_ROW, 0);
    struct topic_producer p;
    u64 end = 0;

    for (; count && next_producer(&c, &p); count--, end = p.id + 1) describe(&p, out);
    row_cursor_close(&c);
    for (u32 i = 0; i < t->open_count; i++)
        if (t->open[i].producer_id >= end && topic_producers_find(t, t->open[i].producer_id, &p))
            describe(&p, out);
}

void topic_producers_recount(struct topic_producers *t)
{
    struct row_cursor c = topic_rows_from(t->rows, TOPIC_PRODUCER_ROW, 0);
    struct topic_producer p;

    for (t->count = 0; next_producer(&c, &p); list_open(t, &p)) count_new(t, p.active_us);
    row_cursor_close(&c);
}
