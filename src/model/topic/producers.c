/* See producers.h. The rules are those of KIP-98. The row of a producer:
 *
 *     key    'p' | id:u64, big-endian
 *     value  active_us:u64 | epoch:u16 | up to 5 times: first:u32 last:u32 offset:u64 timestamp:i64
 *            | after a transaction: serial:u64 open_from:u64 */
#include "model/topic/producers.h"

#include "base/mutant.h"
#include "base/search.h"

#define KEY_BYTES   9
#define BATCH_BYTES 24

/* A full table forgets producers that have been idle for this long. Clients give up a batch after
 * two to five minutes by default. A transactional producer is never forgotten sooner, because its
 * serial keeps late batches out. */
#define CROWDED_IDLE_US ((u64)15 * 60 * 1000000)

void topic_producers_done(struct topic_producers *t)
{
    mem_free(t->items);
    mem_free(t->open);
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

    return at < t->count && t->items[at].id == id && !t->items[at].is_expired ? &t->items[at]
                                                                              : NULL;
}

const struct topic_producer *topic_producers_find(const struct topic_producers *t, u64 id)
{
    return find_live(t, id);
}

static u32 open_place_of(const struct topic_producers *t, u64 offset)
{
    u32 at;

    LOWER_BOUND(at, t->open_count, t->open[at] < offset);
    return at;
}

static void set_open_from(struct topic_producers *t, struct topic_producer *p, u64 offset)
{
    if (p->open_from != PRODUCER_NOT_OPEN)
        mem_remove(t->open, open_place_of(t, p->open_from), &t->open_count, sizeof *t->open);
    p->open_from = offset;
    if (offset == PRODUCER_NOT_OPEN) return;
    u32 at = open_place_of(t, offset);
    t->open = mem_insert(t->open, at, &t->open_count, &t->open_cap, sizeof *t->open);
    t->open[at] = offset;
}

/* The caller gives it a batch or a serial. */
static struct topic_producer *add(struct topic_producers *t, u64 id, u64 active_us)
{
    u32 at = place_of(t, id);

    if (at == t->count || t->items[at].id != id)
        t->items = mem_insert(t->items, at, &t->count, &t->cap, sizeof *t->items);
    t->items[at] = (struct topic_producer){
        .id = id, .active_us = active_us, .open_from = PRODUCER_NOT_OPEN};
    t->oldest_us = t->live++ ? u64_min(t->oldest_us, active_us) : active_us;
    return &t->items[at];
}

static void remember(struct topic_producers *t, struct topic_producer *p,
                     const struct producer_write *w)
{
    if (w->serial && p->open_from == PRODUCER_NOT_OPEN) {
        p->serial = w->serial;
        set_open_from(t, p, w->batch.base_offset);
    }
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
static enum topic_status admit_first(struct topic_producers *t, struct topic_producer *p,
                                     const struct producer_write *w, u32 live_max)
{
    bool may_have_expired = w->id < t->expired_end ||
                            MUTANT(topic_unknown_producer_starts_anywhere);

    if (w->batch.first_sequence && !may_have_expired && !w->may_continue)
        return TOPIC_OUT_OF_SEQUENCE;
    if (!p && t->live >= live_max && w->now_us > CROWDED_IDLE_US)
        topic_producers_expire(t, w->now_us - CROWDED_IDLE_US, w->now_us);
    if (!p && t->live >= live_max) return TOPIC_TOO_MANY_PRODUCERS;
    remember(t, p ? p : add(t, w->id, w->now_us), w);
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

enum topic_status topic_producers_admit(struct topic_producers *t, const struct producer_write *w,
                                        u32 live_max, const struct producer_batch **duplicate)
{
    struct topic_producer *p = find_live(t, w->id);
    enum topic_status status = p ? check_transaction(p, w->serial) : TOPIC_OK;
    u32 expected = 0;

    *duplicate = NULL;
    if (status) return status;
    if (!p || !p->count) return admit_first(t, p, w, live_max);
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
    remember(t, p, w);
    return TOPIC_OK;
}

void topic_producers_end(struct topic_producers *t, const struct topic_marker *m, u64 now_us)
{
    struct topic_producer *p = find_live(t, m->producer_id);

    if (!p) p = add(t, m->producer_id, now_us);
    if (!p->count) p->epoch = m->epoch;
    set_open_from(t, p, PRODUCER_NOT_OPEN);
    p->serial = m->serial;
    p->active_us = now_us;
    p->is_changed = true;
}

static bool may_expire(const struct topic_producer *p, u64 now_us)
{
    return !p->serial ||
           (p->open_from == PRODUCER_NOT_OPEN && p->active_us + CROWDED_IDLE_US <= now_us);
}

void topic_producers_expire(struct topic_producers *t, u64 before_us, u64 now_us)
{
    if (!before_us) return;
    t->oldest_us = UINT64_MAX;
    for (u32 i = 0; i < t->count; i++) {
        struct topic_producer *p = &t->items[i];
        if (p->is_expired) continue;
        if (p->active_us >= before_us || !may_expire(p, now_us)) {
            t->oldest_us = u64_min(t->oldest_us, u64_max(p->active_us, before_us));
            continue;
        }
        p->is_expired = p->is_changed = true;
        t->live--;
        t->expired_end = u64_max(t->expired_end, p->id + 1);
    }
}

void topic_producers_describe(const struct topic_producers *t, struct buf *out)
{
    for (u32 i = 0; i < t->count; i++) {
        const struct topic_producer *p = &t->items[i];
        if (p->is_expired) continue;
        const struct producer_batch *last = p->count ? &p->batches[p->count - 1] : NULL;
        struct topic_producer_info info = {.id = (i64)p->id,
                                           .last_timestamp = last ? last->timestamp : -1,
                                           .last_sequence = last ? (i32)last->last_sequence : -1,
                                           .epoch = p->epoch,
                                           .open_from = (i64)p->open_from};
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
    if (p->serial) {
        buf_append_u64(value, p->serial);
        buf_append_u64(value, p->open_from);
    }
    fn(context, str_from(key, sizeof key), p->is_expired ? (str){0} : buf_str(value));
}

/* An expired producer that is not marked as changed has lost its row in an earlier checkpoint. */
static void forget_deleted(struct topic_producers *t)
{
    u32 kept = 0;

    if (t->live == t->count) return;
    for (u32 i = 0; i < t->count; i++)
        if (!t->items[i].is_expired || t->items[i].is_changed) t->items[kept++] = t->items[i];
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
            if (!p->is_expired) give_row(p, &value, fn, context);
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
    struct topic_producer p = {.active_us = reader_u64(&r), .open_from = PRODUCER_NOT_OPEN};

    if (key.len != KEY_BYTES || key.at[0] != 'p') return ERR_MALFORMED;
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

static void add_decoded(struct topic_producers *t, const struct topic_producer *decoded)
{
    struct topic_producer *p = add(t, decoded->id, decoded->active_us);

    set_open_from(t, p, decoded->open_from);
    *p = *decoded;
}

err topic_producers_restore(struct topic_producers *t, str key, str value)
{
    struct topic_producer p;

    if (decode_row(key, value, &p) || find_live(t, p.id)) return ERR_MALFORMED;
    add_decoded(t, &p);
    return OK;
}

enum topic_status topic_producers_load(struct topic_producers *t, str key, str value, u64 now_us,
                                       u32 live_max)
{
    struct topic_producer p;

    if (decode_row(key, value, &p)) return TOPIC_MALFORMED;
    if (find_live(t, p.id)) return TOPIC_OK;
    if (t->live >= live_max && !p.serial) return TOPIC_TOO_MANY_PRODUCERS;
    p.active_us = now_us;
    p.is_changed = true;
    add_decoded(t, &p);
    return TOPIC_OK;
}
