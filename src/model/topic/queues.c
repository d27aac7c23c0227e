/* See queues.h. The row of a queue:
 *
 *     key    'q' | group
 *     value  next:u64 | dead letters | for each range: first:u64 end:u64 until_us:u64 member:u64
 *                                                      deliveries:u16 state:u8 */
#include "model/topic/queues.h"

#include "base/search.h"

#define ROW_HEAD_BYTES 55
#define PIECE_RANGES   16384 /* below the 1 MiB that any cluster takes */

static void queue_done(struct topic_queue *q)
{
    str_free(&q->group);
    mem_free(q->ranges.at);
    mem_free(q->pages);
}

void topic_queues_clear(struct topic_queues *t)
{
    for (u32 i = 0; i < t->count; i++) queue_done(&t->items[i]);
    mem_free(t->items);
    *t = (struct topic_queues){.rows = t->rows};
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

    return is_found ? &t->items[at] : NULL;
}

/* NULL: the partition has too many. */
static struct topic_queue *add(struct topic_queues *t, str group, u64 start)
{
    u32 at = place_of(t, group);

    if (t->count >= SHARE_QUEUES_MAX) return NULL;
    t->items = mem_insert(t->items, at, &t->count, &t->cap, sizeof *t->items);
    t->items[at] = (struct topic_queue){.group = str_copy(group)};
    queue_reset(&t->items[at], start);
    return &t->items[at];
}

static str key_of(u8 out[1 + SHARE_GROUP_BYTES_MAX], const struct topic_queue *q)
{
    out[0] = TOPIC_QUEUE_ROW;
    mem_copy(out + 1, q->group.at, q->group.len);
    return str_from(out, 1 + q->group.len);
}

static void save(struct topic_queues *t, const struct topic_queue *q)
{
    u8 key[1 + SHARE_GROUP_BYTES_MAX];
    struct buf value = {0};

    buf_reserve(&value, ROW_HEAD_BYTES + q->ranges.count * QUEUE_RANGE_BYTES);
    buf_append_u64(&value, q->next);
    share_dead_letters_append(&q->dead, &value);
    queue_ranges_encode(&q->ranges, &value);
    row_table_put(&t->rows->table, key_of(key, q), buf_str(&value));
    buf_done(&value);
}

static void delete_queue(struct topic_queues *t, struct topic_queue *q)
{
    u8 key[1 + SHARE_GROUP_BYTES_MAX];

    row_table_delete(&t->rows->table, key_of(key, q));
    queue_done(q);
    mem_remove(t->items, (u32)(q - t->items), &t->count, sizeof *q);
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
    delayed_page_in(t->rows, q, r->delivery.policy.window, at);
    bool is_accepted = queue_deliver(q, &r->delivery, at, body);
    buf_bytes(body)[accepted_at] = is_accepted;
    delayed_page_out(t->rows, q, at->now_us);
    save(t, q);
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
    delayed_drop_before(t->rows, q, UINT64_MAX);
    queue_reset(q, r->start);
    if (deletes)
        delete_queue(t, q);
    else
        save(t, q);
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
        save(t, q);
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
        if (group.len && !str_equal(group, t->items[i].group)) continue;
        struct share_summary summary = queue_summary(&t->items[i], at);
        share_summary_append(&summary, out);
    }
}

/* ---- Rows ---- */

bool topic_queue_row_piece(str value, u32 number, struct buf *out)
{
    size_t piece_bytes = PIECE_RANGES * QUEUE_RANGE_BYTES,
           at = ROW_HEAD_BYTES + number * piece_bytes;

    if (value.len < ROW_HEAD_BYTES || (number && at >= value.len)) return false;
    buf_append(out, value.at, ROW_HEAD_BYTES);
    buf_append(out, value.at + at, size_min(piece_bytes, value.len - at));
    return true;
}

/* *out borrows the group, and the caller frees the ranges. */
static bool decode(str key, str value, struct topic_queue *out)
{
    struct reader r = reader_of(value);

    *out = (struct topic_queue){str_from(key.at + 1, key.len - 1), .next = reader_u64(&r)};
    share_dead_letters_read(&r, &out->dead);
    queue_ranges_decode(&r, out->next, &out->ranges);
    return !r.bad && out->group.len && out->group.len <= SHARE_GROUP_BYTES_MAX;
}

bool topic_queue_row_is_valid(str key, str value)
{
    struct topic_queue row = {0};
    bool is_valid = key.at[0] == TOPIC_PAGE_ROW ? delayed_decode(value, UINT64_MAX, &row.ranges)
                                                : decode(key, value, &row);

    mem_free(row.ranges.at);
    return is_valid;
}

/* Adds the queue, or the row's further ranges. NULL: the row is malformed. */
static struct topic_queue *take_row(struct topic_queues *t, str key, str value,
                                    struct share_dead_letters *dead)
{
    struct topic_queue row, *q = NULL;

    if (decode(key, value, &row) && !(q = topic_queues_find(t, row.group)))
        q = add(t, row.group, row.next);
    if (q && q->next != row.next) q = NULL;
    for (u32 i = 0; q && i < row.ranges.count; i++)
        if (!q->ranges.count || row.ranges.at[i].first >= q->ranges.at[q->ranges.count - 1].end)
            queue_ranges_append(&q->ranges, &row.ranges.at[i]);
    if (q) queue_recount(q, 0);
    mem_free(row.ranges.at);
    *dead = row.dead;
    return q;
}

bool topic_queues_restore(struct topic_queues *t, str key, str value)
{
    if (key.at[0] == TOPIC_PAGE_ROW) {
        struct topic_queue *q = topic_queues_find(t, delayed_group_of(key));
        return q && t->rows->is_paged && delayed_restore(t->rows, q, value);
    }
    /* The dead letters are left out. Their topic may have later batches of the backup's producer, and
     * would take new letters for repetitions of those. */
    struct topic_queue *q = take_row(t, key, value, &(struct share_dead_letters){0});
    if (q) save(t, q);
    return q;
}

void topic_queues_read(struct topic_queues *t)
{
    const u8 kind = TOPIC_QUEUE_ROW;
    struct row_cursor c = row_cursor_open(
        &t->rows->table, (struct row_range){str_from(&kind, 1), 1, SHARE_QUEUES_MAX});
    struct share_dead_letters dead;

    while (row_cursor_next(&c)) {
        struct topic_queue *q = take_row(t, c.key, c.value, &dead);
        row_table_require(c.table, q);
        if (q) q->dead = dead;
    }
    row_cursor_close(&c);
    for (c = topic_rows_from(t->rows, TOPIC_PAGE_INDEX_ROW, 0); t->count && row_cursor_next(&c);) {
        struct topic_queue *q = topic_queues_find(t, delayed_group_of(c.key));
        if (q) row_table_require(c.table, delayed_read_index(q, c.value));
    }
    row_cursor_close(&c);
}

void topic_queues_repair(struct topic_queues *t)
{
    struct row_cursor c = topic_rows_from(t->rows, TOPIC_PAGE_INDEX_ROW, 0);

    for (u32 i = 0; i < t->count; i++) {
        t->items[i].page_count = 0;
        t->items[i].pages_due_us = UINT64_MAX;
    }
    while (row_cursor_next(&c)) row_table_delete(c.table, c.key);
    row_cursor_close(&c);
    for (c = topic_rows_from(t->rows, TOPIC_PAGE_ROW, 0); row_cursor_next(&c);)
        if (!topic_queues_restore(t, c.key, c.value)) row_table_delete(c.table, c.key);
    row_cursor_close(&c);
}
