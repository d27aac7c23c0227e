/* Builds a watcher's responses. A response has whole revisions, so one for a large revision takes
 * several iterations. */
#include "frontend/etcd/watch_internal.h"

#include "base/mutant.h"
#include "wire/grpc/frame.h"

enum {
    SCAN_STEPS = 2000, /* for one response */
    SEARCH_STEPS = 4,  /* of a batch */
    START_BYTES_MAX = ETCD_HEADER_BYTES_MAX + 2 * (1 + PROTOBUF_VARINT_BYTES_MAX),
    FIELD_WATCH_ID = 2,
    FIELD_FRAGMENT = 7,
    FIELD_EVENTS = 11,
};

/* The fields of a response that come before its events. */
static str encode_start(const struct etcd_watcher *w, u64 through, u8 out[START_BYTES_MAX])
{
    u8 *at = etcd_encode_header(out, w->watches->endpoint, through);

    at = protobuf_put_number(at, FIELD_WATCH_ID, (u64)w->id);
    return str_from(out, (size_t)(at - out));
}

/* Sends the events that add_event has gathered. Some clients resume after the header's revision,
 * so that is the last one which the response covers, not the current one. */
static void send_events(struct etcd_watcher *w, u64 through)
{
    struct etcd_watches *ws = w->watches;
    u8 start[START_BYTES_MAX];

    if (!ws->response.len) return;
    const str pieces[] = {encode_start(w, through, start), buf_str(&ws->response)};
    watch_stream_send_encoded(w->stream, pieces, ARRAY_LEN(pieces));
    w->had_events = true;
    buf_clear(&ws->response);
    if (ws->response.cap > 4 * MIB) buf_done(&ws->response);
}

/* 0: the watcher filters the event out. */
static size_t event_bytes(const struct etcd_watcher *w, const struct watch_event *e)
{
    if (e->is_delete ? w->no_delete : w->no_put) return 0;
    return w->prev_kv ? e->bytes : e->plain_bytes;
}

/* Whether the event must begin a new fragment, after `gathered` bytes of events. */
static bool ends_fragment(const struct etcd_watcher *w, const struct watch_event *e,
                          size_t gathered)
{
    return w->fragment && gathered && event_bytes(w, e) &&
           gathered + event_bytes(w, e) > watch_config(w->watches)->etcd_request_bytes_max;
}

static void append_event(struct etcd_watcher *w, const struct watch_event *e, struct buf *out)
{
    size_t bytes = event_bytes(w, e);

    if (!bytes) return;
    u8 *at = buf_reserve(out, 1 + PROTOBUF_VARINT_BYTES_MAX);
    buf_extend(out, (size_t)(protobuf_put_length(at, FIELD_EVENTS, bytes) - at));
    buf_append(out, e->encoded, bytes);
}

/* False: the event would begin a new fragment, and only a long response has fragments. */
static bool add_event(struct etcd_watcher *w, const struct watch_event *e)
{
    if (ends_fragment(w, e, w->watches->response.len)) return false;
    append_event(w, e, &w->watches->response);
    return true;
}

static u64 revision_at(const struct etcd_watches *ws, u32 at)
{
    return at < ws->ring_end ? ws->ring[at]->revision : ws->head + 1;
}

/* ---- long responses ---- */

static void begin_frame(struct watch_long_response *r)
{
    u8 start[START_BYTES_MAX];

    r->frame_count++;
    r->frame_at = r->frames.len;
    buf_append(&r->frames, (u8[GRPC_FRAME_HEAD_BYTES]){0}, GRPC_FRAME_HEAD_BYTES);
    buf_append_str(&r->frames, encode_start(r->watcher, r->through, start));
    r->events_at = r->frames.len;
}

static void end_frame(struct watch_long_response *r, bool is_fragment)
{
    u8 *at = buf_reserve(&r->frames, 1 + PROTOBUF_VARINT_BYTES_MAX);

    buf_extend(&r->frames, (size_t)(protobuf_put_number(at, FIELD_FRAGMENT, is_fragment) - at));
    put_u32be(buf_bytes(&r->frames) + r->frame_at + 1,
              (u32)(r->frames.len - r->frame_at - GRPC_FRAME_HEAD_BYTES));
}

/* Takes the events gathered so far. The response ends with the revision of the event `at`. */
static void begin_long_response(struct etcd_watcher *w, u32 at)
{
    struct etcd_watches *ws = w->watches;
    struct watch_long_response *r = &ws->long_response;

    *r = (struct watch_long_response){
        .watcher = w, .at = at, .end = watch_ring_find(ws, revision_at(ws, at) + 1)};
    r->through = revision_at(ws, r->end) - 1;
    begin_frame(r);
    buf_append_owned(&r->frames, &ws->response);
}

void watch_long_response_drop(struct etcd_watches *ws)
{
    buf_done(&ws->long_response.frames);
    ws->long_response = (struct watch_long_response){0};
}

static void add_to_frames(struct watch_long_response *r, const struct watch_event *e)
{
    struct etcd_watcher *w = r->watcher;

    if (e->revision < w->next || !mvcc_span_contains(w->group->span, e->key)) return;
    if (ends_fragment(w, e, r->frames.len - r->events_at)) {
        end_frame(r, true);
        begin_frame(r);
    }
    append_event(w, e, &r->frames);
}

/* Adds the next event of the ring, or the next batch of the history. Returns the steps. */
static u32 add_next(struct etcd_watches *ws, struct watch_long_response *r)
{
    if (!r->history) {
        add_to_frames(r, ws->ring[r->at++]);
        return 1;
    }
    struct watch_batch *b = &r->history->batches[r->at++];
    u32 count = watch_batch_match(b, r->watcher->group->span);
    for (u32 i = 0; i < count; i++) add_to_frames(r, b->matches[i].event);
    return SEARCH_STEPS + count;
}

u32 watch_long_response_continue(struct etcd_watches *ws)
{
    struct watch_long_response *r = &ws->long_response;
    struct etcd_watcher *w = r->watcher;
    size_t before = r->frames.len;
    u32 steps = 0, part_steps = watch_part_steps(ws);

    buf_expect_growth(&r->frames);
    for (; r->at < r->end; steps += add_next(ws, r))
        if (steps + (r->frames.len - before) / 256 >= part_steps) return part_steps;
    steps += 1 + (u32)((r->frames.len - before) / 256);
    w->next = r->through + 1;
    if (MUTANT(etcd_catch_up_repeats_revision) && r->history && w->next >= ws->ring_from) w->next--;
    if (r->frames.len > r->events_at) {
        end_frame(r, false);
        watch_stream_send_frames(w->stream, r->frames, r->frame_count);
        r->frames = (struct buf){0};
        w->had_events = true;
        steps += WATCH_RESPONSE_STEPS;
    }
    watch_long_response_drop(ws);
    watcher_requeue(w);
    return steps;
}

/* ---- from the history ---- */

u32 watcher_serve_from_history(struct etcd_watcher *w, struct watch_history *history)
{
    struct watch_long_response *r = &w->watches->long_response;

    assert(!r->watcher);
    list_remove(&w->link);
    w->is_unverified = false;
    *r = (struct watch_long_response){
        .watcher = w, .history = history, .end = history->count, .through = history->through};
    begin_frame(r);
    return watch_long_response_continue(w->watches);
}

/* ---- from the ring ---- */

u32 watcher_serve_from_ring(struct etcd_watcher *w)
{
    struct etcd_watches *ws = w->watches;
    size_t bytes_max = watch_config(ws)->etcd_piece_bytes, bytes = 0;
    u32 first = watch_ring_find(ws, w->next), at = first;

    for (; at < ws->ring_end; at++) {
        const struct watch_event *e = ws->ring[at];
        bool is_spent = bytes >= bytes_max || at - first >= SCAN_STEPS;
        if (is_spent && at > first && e->revision != ws->ring[at - 1]->revision) break;
        bool is_long = is_spent && at - first + ws->response.len / 256 >= watch_part_steps(ws);
        bool matches = mvcc_span_contains(w->group->span, e->key);
        if (is_long || (matches && !add_event(w, e))) {
            begin_long_response(w, at);
            return watch_part_steps(ws);
        }
        if (matches) bytes += e->plain_bytes;
    }
    w->next = revision_at(ws, at);
    send_events(w, w->next - 1);
    watcher_requeue(w);
    return WATCH_RESPONSE_STEPS + at - first + (u32)(bytes / 256);
}
