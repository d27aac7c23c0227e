/* One reader for each endpoint asks the nearest replica for the changes after the head, and
 * waits there when there are none. It encodes each event once, and reads a long revision in
 * pieces. A new leader, a snapshot or a moved replica need nothing special: the reader asks
 * again. It runs only while there are watchers. */
#include "frontend/etcd/watch_internal.h"

#include "base/mem.h"
#include "base/mutant.h"
#include "base/search.h"

/* Each watcher that a batch wakes scans the rest of that batch. */
enum { BATCH_ROWS = 512 };
enum { LONG_REVISION_ROWS = 2048 }; /* for each further read of one revision */

/* ---- events ---- */

static size_t number_size(u64 value) { return value ? 1 + protobuf_varint_size(value) : 0; }
static size_t bytes_size(size_t length)
{
    return length ? 1 + protobuf_varint_size(length) + length : 0;
}

static size_t row_size(const struct mvcc_row *row)
{
    return bytes_size(row->key.len) + number_size(row->create_revision) +
           number_size(row->mod_revision) + number_size(row->version) + bytes_size(row->value.len) +
           number_size((u64)row->lease);
}

static u8 *put_bytes(u8 *at, u32 field, str bytes)
{
    if (!bytes.len) return at;
    at = protobuf_put_length(at, field, bytes.len);
    mem_copy(at, bytes.at, bytes.len);
    return at + bytes.len;
}

/* An mvccpb.KeyValue as a field. `key` receives the copy of the key. */
static u8 *put_row(u8 *at, u32 field, const struct mvcc_row *row, str *key)
{
    at = put_bytes(protobuf_put_length(at, field, row_size(row)), 1, row->key);
    *key = str_from(at - row->key.len, row->key.len);
    at = protobuf_put_number(at, 2, row->create_revision);
    at = protobuf_put_number(at, 3, row->mod_revision);
    at = protobuf_put_number(at, 4, row->version);
    at = put_bytes(at, 5, row->value);
    return protobuf_put_number(at, 6, (u64)row->lease);
}

struct watch_event *watch_event_new(const struct mvcc_event *event)
{
    size_t plain = number_size(event->is_delete) + bytes_size(row_size(&event->row));
    size_t bytes = plain + (event->has_previous ? bytes_size(row_size(&event->previous)) : 0);
    struct watch_event *e = mem_alloc(sizeof *e + bytes);

    e->revision = event->row.mod_revision;
    e->is_delete = event->is_delete;
    e->plain_bytes = (u32)plain;
    e->bytes = (u32)bytes;
    u8 *at = put_row(protobuf_put_number(e->encoded, 1, event->is_delete), 2, &event->row, &e->key);
    if (event->has_previous) at = put_row(at, 3, &event->previous, &e->key);
    assert(at == e->encoded + bytes);
    return e;
}

/* ---- the ring ---- */

u32 watch_ring_find(const struct etcd_watches *ws, u64 revision)
{
    u32 at;

    LOWER_BOUND(at, ws->ring_end - ws->ring_start,
                ws->ring[ws->ring_start + at]->revision < revision);
    return ws->ring_start + at;
}

/* Drops whole revisions. */
static void ring_trim(struct etcd_watches *ws, size_t bytes_max)
{
    for (; ws->ring_start < ws->ring_end; ws->ring_start++) {
        struct watch_event *e = ws->ring[ws->ring_start];
        if (ws->ring_bytes <= bytes_max && e->revision >= ws->ring_from) break;
        ws->ring_from = e->revision + 1;
        ws->ring_bytes -= sizeof *e + e->bytes;
        mem_free(e);
    }
    u32 count = ws->ring_end - ws->ring_start;
    if (ws->ring_start <= count) return;
    mem_copy(ws->ring, ws->ring + ws->ring_start, count * sizeof *ws->ring);
    ws->ring_start = 0;
    ws->ring_end = count;
}

static void ring_add(struct etcd_watches *ws, struct watch_event *e)
{
    ws->ring = mem_grow(ws->ring, ws->ring_end, &ws->ring_cap, sizeof *ws->ring);
    ws->ring[ws->ring_end++] = e;
    ws->ring_bytes += sizeof *e + e->bytes;
}

/* The ring has only whole revisions. */
static void end_partial(struct etcd_watches *ws, bool is_complete)
{
    for (u32 i = 0; i < ws->partial.count; i++) {
        if (is_complete)
            ring_add(ws, ws->partial.events[i]);
        else
            mem_free(ws->partial.events[i]);
    }
    mem_free(ws->partial.events);
    memset(&ws->partial, 0, sizeof ws->partial);
}

static void partial_add(struct etcd_watches *ws, struct watch_event *e, size_t reply_bytes)
{
    ws->partial.events = mem_grow(ws->partial.events, ws->partial.count, &ws->partial.cap,
                                  sizeof *ws->partial.events);
    ws->partial.events[ws->partial.count++] = e;
    ws->partial.reply_bytes += reply_bytes;
}

/* ---- matching ---- */

static struct etcd_watcher *take_candidate(struct watch_matching *m)
{
    struct etcd_watcher *w = CONTAINER_OF(m->candidates.next, struct etcd_watcher, link);

    list_remove(&w->link);
    return w;
}

static void check_candidate(struct watch_matching *m)
{
    struct etcd_watcher *w = take_candidate(m);

    if (w->next <= m->through)
        watcher_wake(w, u64_max(w->next, m->from));
    else if (MUTANT(etcd_future_watch_gets_old_events) && m->walk.key)
        watcher_wake(w, m->from);
    else
        list_push(&w->group->idle, &w->link);
}

/* False: the event needs no walk. */
static bool begin_event(struct etcd_watches *ws)
{
    struct watch_matching *m = &ws->matching;
    const struct watch_event *e = ws->ring[m->next_event++];
    struct watch_group *group = watch_index_find_key(&ws->index, e->key);

    m->from = m->through = e->revision;
    m->walk.key = &e->key;
    if (group) list_splice(&m->candidates, &group->idle);
    if (m->has_all_ranges) return false;
    /* With very many overlapping ranges, each watcher searches the rest of the batch itself. */
    m->has_all_ranges = m->walk.steps >= WATCH_TURN_STEPS;
    if (m->has_all_ranges) {
        m->walk.key = NULL;
        m->through = ws->head;
    }
    return true;
}

void watch_feed_match(struct etcd_watches *ws)
{
    struct watch_matching *m = &ws->matching;
    u32 steps_max = watch_part_steps(ws);

    for (u64 steps = 0; m->is_active && steps < steps_max; steps++) {
        u64 before = m->walk.steps;
        if (!list_is_empty(&m->candidates)) {
            check_candidate(m);
        } else if (!m->walk.after && m->next_event == ws->ring_end) {
            m->is_active = false;
            list_splice(&ws->ready, &ws->awaiting_head);
        } else if (m->walk.after || begin_event(ws)) {
            watch_index_walk(&ws->index, &m->walk, steps_max, &m->candidates);
        }
        steps += m->walk.steps - before;
    }
}

/* Moves the head. The events before `first_event` have been matched. */
static void start_matching(struct etcd_watches *ws, u32 first_event, u64 head)
{
    struct watch_matching *m = &ws->matching;

    assert(!m->is_active);
    *m = (struct watch_matching){
        .is_active = true, .next_event = first_event, .from = ws->head + 1, .through = head};
    list_init(&m->candidates);
    ws->head = head;
}

static void stop_matching(struct etcd_watches *ws)
{
    struct watch_matching *m = &ws->matching;

    while (m->is_active && !list_is_empty(&m->candidates)) {
        struct etcd_watcher *w = take_candidate(m);
        list_push(&w->group->idle, &w->link);
    }
    watch_index_end_walk(&ws->index, &m->walk);
    m->is_active = false;
}

/* ---- the reader ---- */

/* The feed does not have the changes up to `revision`. Each watcher must read them for itself. */
static void skip_to(struct etcd_watches *ws, u64 revision)
{
    struct watch_matching *m = &ws->matching;

    end_partial(ws, false);
    ring_trim(ws, 0);
    ws->ring_from = revision + 1;
    start_matching(ws, ws->ring_end, revision);
    watch_index_collect_keys(&ws->index, &m->candidates);
    watch_index_walk(&ws->index, &m->walk, 1, &m->candidates);
}

/* False: there was nothing new. */
static bool take_events(struct etcd_watches *ws, const struct mvcc_reply *reply)
{
    struct mvcc_events events;
    struct mvcc_event event;

    if (mvcc_events_decode(reply->body, &events)) return false;
    if (events.through <= ws->head && !events.next_sub) return false;
    if (events.through > ws->head) {
        ring_trim(ws, watch_config(ws)->etcd_ring_bytes);
        start_matching(ws, ws->ring_end, events.through);
        end_partial(ws, true);
    }
    size_t left = reader_left(&events.events);
    for (; mvcc_event_next(&events.events, &event); left = reader_left(&events.events)) {
        struct watch_event *e = watch_event_new(&event);
        if (e->revision <= ws->head)
            ring_add(ws, e);
        else
            partial_add(ws, e, left - reader_left(&events.events));
    }
    ws->partial.next_sub = events.next_sub;
    return true;
}

static void on_read(struct etcd_request *r, enum etcd_error error, struct mvcc_reply *reply)
{
    struct etcd_watches *ws = CONTAINER_OF(r, struct etcd_watches, reader);
    bool has_advanced = true;

    if (watch_is_ring_in_use(ws)) return; /* the reader asks again later */
    ws->reader_has_failed = !reply;
    if (reply && !ws->head)
        skip_to(ws, reply->revision);
    else if (reply && error == ETCD_COMPACTED)
        skip_to(ws, u64_max(mvcc_reply_compacted(reply) - 1, ws->head + 1));
    else if (ws->partial.reply_bytes > MVCC_REPLY_BYTES_MAX)
        skip_to(ws, ws->head + 1);
    else
        has_advanced = reply && !error && take_events(ws, reply);
    watch_feed_match(ws);
    /* A replica that does not hold the read must not be asked in a tight loop. */
    if (!has_advanced) ws->read_at += WATCH_RETRY;
}

static bool is_needed(const struct etcd_watches *ws)
{
    return ws->endpoint->keyspace && (ws->waiter_count || !list_is_empty(&ws->streams));
}

void watch_feed_turn(struct etcd_watches *ws)
{
    if (!is_needed(ws)) {
        watch_feed_stop(ws);
        return;
    }
    if (ws->matching.is_active || watch_is_ring_in_use(ws)) return;
    if (ws->reader.entry || watch_now(ws) < ws->read_at) return;
    struct buf *body = etcd_body(ws->endpoint);
    struct mvcc_changes changes = {.from = ws->head ? ws->head + 1 : 0,
                                   .sub = ws->partial.next_sub,
                                   .flags = MVCC_PREVIOUS | MVCC_WAIT | MVCC_UNSWEPT |
                                            MVCC_SPLIT_REVISIONS,
                                   .budget = {(u32)watch_config(ws)->etcd_piece_bytes, BATCH_ROWS}};

    if (ws->partial.count >= BATCH_ROWS) {
        changes.to = changes.from;
        changes.budget.rows_max = LONG_REVISION_ROWS;
    }
    mvcc_encode_changes(&changes, body);
    ws->read_at = watch_now(ws);
    /* The feed begins at the current revision, if a leader can tell it. */
    ws->reader.level = ws->head || ws->reader_has_failed ? ETCD_SERIALIZABLE : ETCD_LINEARIZABLE;
    ws->reader.deadline = watch_now(ws) + WATCH_READ_TIMEOUT;
    ws->reader.done = on_read;
    etcd_request_submit(ws->endpoint, &ws->reader, buf_str(body));
}

nanos watch_feed_deadline(const struct etcd_watches *ws)
{
    if (ws->matching.is_active) return watch_now(ws);
    return is_needed(ws) && !ws->reader.entry ? ws->read_at : NANOS_NEVER;
}

void watch_feed_stop(struct etcd_watches *ws)
{
    etcd_request_cancel(&ws->reader);
    stop_matching(ws);
    end_partial(ws, false);
    ring_trim(ws, 0);
    mem_free(ws->ring);
    ws->ring = NULL;
    ws->ring_start = ws->ring_end = ws->ring_cap = 0;
    ws->head = ws->notify_revision = 0;
    ws->reader_has_failed = false;
}
