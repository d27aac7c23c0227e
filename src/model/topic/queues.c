/* See queues.h. The row of a queue:
 *
 *     key    'q' | group
 *     value  next:u64 | dead letters | for each range: first:u64 end:u64 until_us:u64 member:u64
 *                                                      deliveries:u16 state:u8 */
#include "model/topic/queues.h"

#include "base/search.h"

#define ROW_HEAD_BYTES 55
#define RANGE_BYTES    ((size_t)35)
#define PIECE_RANGES   16384 /* below the 1 MiB that any cluster takes */

static void queue_done(struct topic_queue *q)
{
    str_free(&q->group);
    mem_free(q->ranges.at);
}

void topic_queues_done(struct topic_queues *t)
{
    for (u32 i = 0; i < t->count; i++) queue_done(&t->items[i]);
    mem_free(t->items);
    *t = (struct topic_queues){0};
}

static u32 place_of(const struct topic_queues *t, str group)
{
    u32 at;

    LOWER_BOUND(at, t->count, str_compare(t->items[at].group, group) < 0);
    return at;
}

struct topic_queue *topic_queues_find(const struct topic_queues *t, str group)
{
    u32 at = place_of(t, group);
    bool is_found = at < t->count && str_equal(t->items[at].group, group);

    return is_found && !t->items[at].is_deleted ? &t->items[at] : NULL;
}

/* NULL: the partition has too many. */
static struct topic_queue *add(struct topic_queues *t, str group, u64 start)
{
    u32 at = place_of(t, group);

    if (t->live >= SHARE_QUEUES_MAX) return NULL;
    if (at == t->count || !str_equal(t->items[at].group, group)) {
        t->items = mem_insert(t->items, at, &t->count, &t->cap, sizeof *t->items);
        t->items[at] = (struct topic_queue){.group = str_copy(group)};
    }
    t->live++;
    t->items[at].is_deleted = false;
    queue_reset(&t->items[at], start);
    return &t->items[at];
}

/* ---- Requests ---- */

static enum topic_status deliver(struct topic_queues *t, const struct share_request *r,
                                 const struct queue_context *at, struct buf *body)
{
    struct topic_queue *q = topic_queues_find(t, r->group);
    size_t accepted_at = body->len;

    if (!q && r->delivery.acquire_max) {
        q = add(t, r->group, u64_min(r->delivery.policy.initial, at->offsets.end));
        if (!q) return TOPIC_TOO_MANY_QUEUES;
    }
    buf_append_u8(body, !r->delivery.acks.len);
    if (!q) return TOPIC_OK;
    bool is_accepted = queue_deliver(q, &r->delivery, at, body);
    buf_bytes(body)[accepted_at] = is_accepted;
    q->is_changed = true;
    return TOPIC_OK;
}

static enum topic_status reset(struct topic_queues *t, const struct share_request *r,
                               const struct queue_context *at)
{
    struct topic_queue *q = topic_queues_find(t, r->group);
    bool deletes = r->start == SHARE_FROM_END;

    if (!deletes && r->start > at->offsets.end) return TOPIC_BEYOND_END;
    if (!q && deletes) return TOPIC_OK;
    if (!q && !(q = add(t, r->group, r->start))) return TOPIC_TOO_MANY_QUEUES;
    queue_reset(q, r->start);
    q->is_changed = true;
    q->is_deleted = deletes;
    t->live -= deletes;
    return TOPIC_OK;
}

enum topic_status topic_queues_apply(struct topic_queues *t, const struct topic_request *request,
                                     const struct queue_context *at, struct buf *body)
{
    if (request->kind == TOPIC_SHARE) return deliver(t, &request->share, at, body);
    if (request->kind == TOPIC_RESET_QUEUE) return reset(t, &request->share, at);
    struct topic_queue *q = topic_queues_find(t, request->share.group);
    if (q) {
        queue_step_dead_letters(q, &request->share.dead, at->now_us);
        q->is_changed = true;
    }
    share_dead_letters_append(q ? &q->dead : &(struct share_dead_letters){0}, body);
    return TOPIC_OK;
}

enum topic_status topic_queues_begin(struct topic_queues *t, str group)
{
    if (!group.len || group.len > SHARE_GROUP_BYTES_MAX) return TOPIC_MALFORMED;
    if (topic_queues_find(t, group)) return TOPIC_OK;
    return reset(t, &(struct share_request){group, .start = 0}, &(struct queue_context){0});
}

void topic_queues_describe(const struct topic_queues *t, str group, const struct queue_context *at,
                           struct buf *out)
{
    for (u32 i = 0; i < t->count; i++) {
        if (t->items[i].is_deleted || (group.len && !str_equal(group, t->items[i].group))) continue;
        struct share_summary summary = queue_summary(&t->items[i], at);
        share_summary_append(&summary, out);
    }
}

/* ---- Rows ---- */

static void give_row(const struct topic_queue *q, machine_row_fn fn, void *context)
{
    struct buf key = {0}, value = {0};

    buf_append_u8(&key, TOPIC_QUEUE_ROW);
    buf_append_str(&key, q->group);
    buf_append_u64(&value, q->next);
    share_dead_letters_append(&q->dead, &value);
    for (u32 i = 0; i < q->ranges.count; i++) {
        const struct queue_range *r = &q->ranges.at[i];
        buf_append_u64(&value, r->first);
        buf_append_u64(&value, r->end);
        buf_append_u64(&value, r->until_us);
        buf_append_u64(&value, r->member);
        buf_append_u16(&value, r->deliveries);
        buf_append_u8(&value, r->state);
    }
    fn(context, buf_str(&key), q->is_deleted ? (str){0} : buf_str(&value));
    buf_done(&key);
    buf_done(&value);
}

/* A deleted queue that is not marked as changed has lost its row in an earlier checkpoint. */
static void forget_deleted(struct topic_queues *t)
{
    for (u32 i = t->count; i-- > 0;) {
        if (!t->items[i].is_deleted || t->items[i].is_changed) continue;
        queue_done(&t->items[i]);
        mem_remove(t->items, i, &t->count, sizeof *t->items);
    }
}

void topic_queues_rows(struct topic_queues *t, enum machine_rows which, machine_row_fn fn,
                       void *context)
{
    if (which == MACHINE_ROWS_CHANGED) forget_deleted(t);
    for (u32 i = 0; i < t->count; i++) {
        struct topic_queue *q = &t->items[i];
        if (which == MACHINE_ROWS_ALL ? !q->is_deleted
                                      : which == MACHINE_ROWS_CHANGED && q->is_changed)
            give_row(q, fn, context);
        if (which != MACHINE_ROWS_ALL) q->is_changed = which == MACHINE_ROWS_FAILED;
    }
}

static void read_ranges(struct reader *r, u64 next, struct queue_ranges *out)
{
    for (u64 end = 0; !r->bad && reader_left(r);) {
        struct queue_range range = {.first = reader_u64(r)};
        range.end = reader_u64(r);
        range.until_us = reader_u64(r);
        range.member = reader_u64(r);
        range.deliveries = reader_u16(r);
        range.state = reader_u8(r);
        r->bad |= range.first < end || range.first >= range.end || range.end > next ||
                  range.state >= QUEUE_STATES ||
                  (range.state == QUEUE_LOCKED) != (range.member && range.deliveries);
        out->at = mem_grow(out->at, out->count, &out->cap, sizeof range);
        out->at[out->count++] = range;
        end = range.end;
    }
}

static void append_if_later(struct queue_ranges *to, const struct queue_range *range)
{
    if (to->count && range->first < to->at[to->count - 1].end) return;
    to->at = mem_grow(to->at, to->count, &to->cap, sizeof *range);
    to->at[to->count++] = *range;
}

bool topic_queue_row_piece(str value, u32 number, struct buf *out)
{
    size_t piece_bytes = PIECE_RANGES * RANGE_BYTES, at = ROW_HEAD_BYTES + number * piece_bytes;

    if (value.len < ROW_HEAD_BYTES || (number && at >= value.len)) return false;
    buf_append(out, value.at, ROW_HEAD_BYTES);
    buf_append(out, value.at + at, size_min(piece_bytes, value.len - at));
    return true;
}

err topic_queues_restore(struct topic_queues *t, str key, str value, bool is_from_backup)
{
    struct reader r = reader_of(value);
    str group = str_from(key.at + 1, key.len - 1);
    struct share_dead_letters dead;
    struct queue_ranges ranges = {0};

    if (!group.len || group.len > SHARE_GROUP_BYTES_MAX) return ERR_MALFORMED;
    struct topic_queue *q = topic_queues_find(t, group);
    if (q && !is_from_backup) return ERR_MALFORMED;
    u64 next = reader_u64(&r);
    share_dead_letters_read(&r, &dead);
    read_ranges(&r, next, &ranges);
    if (!q && !r.bad) q = add(t, group, next);
    bool is_valid = !r.bad && q && q->next == next;
    for (u32 i = 0; is_valid && i < ranges.count; i++) append_if_later(&q->ranges, &ranges.at[i]);
    mem_free(ranges.at);
    if (!is_valid) return ERR_MALFORMED;
    /* The dead-letter topic may have later batches of the backup's producer, and would take new letters
     * for repetitions of those. */
    if (!is_from_backup) q->dead = dead;
    q->is_changed = is_from_backup;
    queue_recount(q, 0);
    return OK;
}
