/* See producers.h. The rules are those of KIP-98. The row of a producer:
 *
 *     key    'p' | id:u64, big-endian
 *     value  active_us:u64 | epoch:u16 | 1 to 5 times: first:u32 last:u32 offset:u64 timestamp:i64 */
#include "model/topic/producers.h"

#include "base/mutant.h"
#include "base/search.h"

#define KEY_BYTES 9

/* A full table forgets producers that have been idle for this long. Clients give up a batch after
 * two to five minutes by default. */
#define CROWDED_IDLE_US ((u64)15 * 60 * 1000000)

void topic_producers_done(struct topic_producers *t)
{
    mem_free(t->items);
    *t = (struct topic_producers){0};
}

static u32 place_of(const struct topic_producers *t, u64 id)
{
    u32 at;

    LOWER_BOUND(at, t->count, t->items[at].id < id);
    return at;
}

static struct topic_producer *find_live(const struct topic_producers *t, u64 id)
{
    u32 at = place_of(t, id);

    return at < t->count && t->items[at].id == id && t->items[at].count ? &t->items[at] : NULL;
}

/* The caller gives it a batch. */
static struct topic_producer *add(struct topic_producers *t, u64 id, u64 active_us)
{
    u32 at = place_of(t, id);

    if (at == t->count || t->items[at].id != id)
        t->items = mem_insert(t->items, at, &t->count, &t->cap, sizeof *t->items);
    t->items[at] = (struct topic_producer){.id = id, .active_us = active_us};
    t->oldest_us = t->live++ ? u64_min(t->oldest_us, active_us) : active_us;
    return &t->items[at];
}

static void remember(struct topic_producer *p, const struct producer_write *w)
{
    if (p->epoch != w->epoch) p->count = 0;
    if (p->count == PRODUCER_WINDOW)
        memmove(p->batches, p->batches + 1, --p->count * sizeof *p->batches);
    p->batches[p->count++] = w->batch;
    p->epoch = w->epoch;
    p->active_us = w->now_us;
    p->is_changed = true;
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
static enum topic_status admit_unknown(struct topic_producers *t, const struct producer_write *w,
                                       u32 live_max)
{
    bool may_have_expired = w->id < t->expired_end ||
                            MUTANT(topic_unknown_producer_starts_anywhere);

    if (w->batch.first_sequence && !may_have_expired) return TOPIC_OUT_OF_SEQUENCE;
    if (t->live >= live_max && w->now_us > CROWDED_IDLE_US)
        topic_producers_expire(t, w->now_us - CROWDED_IDLE_US);
    if (t->live >= live_max) return TOPIC_TOO_MANY_PRODUCERS;
    remember(add(t, w->id, w->now_us), w);
    return TOPIC_OK;
}

enum topic_status topic_producers_admit(struct topic_producers *t, const struct producer_write *w,
                                        u32 live_max, const struct producer_batch **duplicate)
{
    struct topic_producer *p = find_live(t, w->id);
    u32 expected = 0;

    *duplicate = NULL;
    if (!p) return admit_unknown(t, w, live_max);
    if (w->epoch < p->epoch && !MUTANT(topic_old_producer_epoch_accepted))
        return TOPIC_OLD_PRODUCER_EPOCH;
    if (w->epoch == p->epoch) {
        const struct producer_batch *earlier = find_duplicate(p, &w->batch);
        if (!MUTANT(topic_duplicate_appended)) *duplicate = earlier;
        if (earlier) return TOPIC_OK;
        expected = (p->batches[p->count - 1].last_sequence + 1) & PRODUCER_SEQUENCE_MASK;
    }
    if (w->batch.first_sequence != expected && !MUTANT(topic_sequence_gap_accepted))
        return TOPIC_OUT_OF_SEQUENCE;
    remember(p, w);
    return TOPIC_OK;
}

void topic_producers_expire(struct topic_producers *t, u64 before_us)
{
    if (t->oldest_us >= before_us) return;
    t->oldest_us = UINT64_MAX;
    for (u32 i = 0; i < t->count; i++) {
        struct topic_producer *p = &t->items[i];
        if (!p->count) continue;
        if (p->active_us >= before_us) {
            t->oldest_us = u64_min(t->oldest_us, p->active_us);
            continue;
        }
        p->count = 0;
        p->is_changed = true;
        t->live--;
        t->expired_end = u64_max(t->expired_end, p->id + 1);
    }
}

void topic_producers_describe(const struct topic_producers *t, struct buf *out)
{
    for (u32 i = 0; i < t->count; i++) {
        const struct topic_producer *p = &t->items[i];
        if (!p->count) continue;
        const struct producer_batch *last = &p->batches[p->count - 1];
        struct topic_producer_info info = {.id = (i64)p->id,
                                           .last_timestamp = last->timestamp,
                                           .last_sequence = (i32)last->last_sequence,
                                           .epoch = p->epoch};
        topic_producer_info_encode(&info, out);
    }
}

/* ---- Rows ---- */

static void give_row(const struct topic_producer *p, struct buf *value, machine_row_fn fn,
                     void *context)
{
    u8 key[KEY_BYTES] = {'p'};

    put_u64be(key + 1, p->id);
    buf_clear(value);
    buf_append_u64(value, p->active_us);
    buf_append_u16(value, p->epoch);
    for (u32 i = 0; i < p->count; i++) {
        buf_append_u32(value, p->batches[i].first_sequence);
        buf_append_u32(value, p->batches[i].last_sequence);
        buf_append_u64(value, p->batches[i].base_offset);
        buf_append_u64(value, (u64)p->batches[i].timestamp);
    }
    fn(context, str_from(key, sizeof key), p->count ? buf_str(value) : (str){0});
}

/* An expired producer that is not marked as changed has lost its row in an earlier checkpoint. */
static void forget_deleted(struct topic_producers *t)
{
    u32 kept = 0;

    if (t->live == t->count) return;
    for (u32 i = 0; i < t->count; i++)
        if (t->items[i].count || t->items[i].is_changed) t->items[kept++] = t->items[i];
    t->count = kept;
}

void topic_producers_rows(struct topic_producers *t, enum machine_rows which, machine_row_fn fn,
                          void *context)
{
    struct buf value = {0};

    if (which == MACHINE_ROWS_CHANGED) forget_deleted(t);
    for (u32 i = 0; i < t->count; i++) {
        struct topic_producer *p = &t->items[i];
        if (which == MACHINE_ROWS_FAILED) {
            p->is_changed = true;
        } else if (which == MACHINE_ROWS_ALL) {
            if (p->count) give_row(p, &value, fn, context);
        } else if (p->is_changed) {
            if (!MUTANT(topic_checkpoint_without_producers)) give_row(p, &value, fn, context);
            p->is_changed = false;
        }
    }
    buf_done(&value);
}

static err decode_row(str key, str value, struct topic_producer *out)
{
    struct reader r = reader_of(value);
    struct topic_producer p = {.active_us = reader_u64(&r)};

    if (key.len != KEY_BYTES || key.at[0] != 'p') return ERR_MALFORMED;
    p.id = get_u64be(key.at + 1);
    p.epoch = reader_u16(&r);
    for (; !r.bad && reader_left(&r) && p.count < PRODUCER_WINDOW; p.count++) {
        struct producer_batch *batch = &p.batches[p.count];
        batch->first_sequence = reader_u32(&r);
        batch->last_sequence = reader_u32(&r);
        batch->base_offset = reader_u64(&r);
        batch->timestamp = (i64)reader_u64(&r);
    }
    if (reader_end(&r) || !p.count || p.id > INT64_MAX) return ERR_MALFORMED;
    *out = p;
    return OK;
}

err topic_producers_restore(struct topic_producers *t, str key, str value)
{
    struct topic_producer p;

    if (decode_row(key, value, &p) || find_live(t, p.id)) return ERR_MALFORMED;
    *add(t, p.id, p.active_us) = p;
    return OK;
}

enum topic_status topic_producers_load(struct topic_producers *t, str key, str value, u64 now_us,
                                       u32 live_max)
{
    struct topic_producer p;

    if (decode_row(key, value, &p)) return TOPIC_MALFORMED;
    if (find_live(t, p.id)) return TOPIC_OK;
    if (t->live >= live_max) return TOPIC_TOO_MANY_PRODUCERS;
    p.active_us = now_us;
    p.is_changed = true;
    *add(t, p.id, now_us) = p;
    return TOPIC_OK;
}
