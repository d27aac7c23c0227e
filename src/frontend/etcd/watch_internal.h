/* A watcher is a span and a next revision, and has no queue.
 *
 * watch_feed.c reads the keyspace's changes once for the whole endpoint, into a ring. An idle
 * watcher has had everything up to the feed's head and rests in watch_index.c. An event in its span
 * makes it busy. watch_delivery.c serves busy watchers while their stream is writable: from the
 * ring, or through watch_catch_up.c if the ring begins too late. watch.c has the requests. */
#pragma once

#include "base/hash.h"
#include "base/hash_table.h"
#include "frontend/etcd/watch.h"

#define WATCH_TURN_STEPS     100000 /* events looked at in one event-loop iteration */
#define WATCH_RESPONSE_STEPS 20     /* what a response costs besides */
#define WATCH_RETRY          (20 * NANOS_MS)
#define WATCH_READ_TIMEOUT   NANOS_SEC
#define WATCH_WHOLE_STREAM   (-1) /* as a watch id */

struct watch_event {
    u64 revision;
    str key;
    bool is_delete;
    u32 plain_bytes, bytes; /* without and with prev_kv, which comes last */
    u8 encoded[];           /* an mvccpb.Event */
};

struct watch_group {       /* the watchers of one span */
    struct mvcc_span span; /* the bytes follow the struct */
    struct list idle;
    u32 watcher_count;
    struct hash_link by_key;
    /* Of a range, in the tree. */
    struct watch_group *children[2];    /* lower and higher spans */
    const struct watch_group *furthest; /* whose end is the highest in this subtree */
    u32 height;
};

struct watch_index {
    struct hash_table keys;
    struct watch_group *ranges; /* the root */
    size_t bytes;
};

struct watch_walk { /* over the ranges, in order. The index may change between its parts */
    const str *key; /* NULL: all ranges */
    struct watch_group *after; /* held; NULL before the first part and after the last */
    u64 steps;                 /* ranges looked at */
};

struct etcd_watcher {
    struct etcd_watches *watches;
    struct watch_stream *stream; /* NULL: a waiter's */
    struct etcd_waiter *waiter;
    struct watch_group *group;
    i64 id;
    u64 serial; /* in the order of creation */
    u64 next;   /* of an idle watcher only a lower bound: it has had all up to the head */
    bool prev_kv : 1, no_put : 1, no_delete : 1, fragment : 1, progress_notify : 1;
    /* The watcher began after the head, and no progress request has seen the head reach it. */
    bool is_future;
    bool is_busy;
    bool is_unverified; /* only the keyspace knows whether `next` is compacted */
    bool had_events;    /* since the last progress notification was due */
    struct list link;   /* in group->idle, stream->busy, or a list of `watches` */
    struct list in_stream;
    struct hash_link by_id;
};

struct watch_stream {
    struct etcd_call call;
    struct list watchers; /* those with is_future come first */
    struct hash_table ids;
    i64 next_id;
    struct list busy; /* those of the busy watchers that wait for this stream */
    u32 busy_count;   /* all of them */
    bool needs_leader, is_paused, was_stalled;
    bool wants_progress;
    u64 progress_revision;      /* the answer waits until the head is here */
    u64 progress_revision_next; /* of the latest request, which may need another answer */
    struct buf unsent;          /* gRPC frames that wait for call.encoding */
    struct list link;           /* in watches->streams; next is NULL before the start */
    struct list queued;         /* in watches->ready, watches->awaiting_head, or alone */
};

struct watch_batch_event {
    struct watch_event *event;
    u32 order; /* in the batch */
};

struct watch_batch {
    struct watch_batch_event *by_key;
    struct watch_batch_event *matches; /* of the latest watch_batch_match */
    u32 count;
};

struct watch_history { /* the reply of a catch-up read; zero: there is none */
    u64 through;       /* 0: the batches are being freed */
    struct buf unread; /* the events that are in no batch yet */
    struct watch_batch *batches;
    u32 count, cap;
};

struct watch_catch_up {
    struct etcd_request request;
    struct watch_group *group; /* held until the reply is used; NULL: all keys */
    u64 from;
    bool prev_kv;
    u64 verifies_through; /* the serial of the last watcher that the read verifies */
    nanos local_until;    /* a read has failed, so the next ones ask no leader */
    nanos retry_at;
    struct watch_history history;
};

/* The search for the idle watchers that the latest batch of events concerns. Until it ends, an idle
 * watcher may lack events of that batch, so no progress is reported and the feed reads no more. */
struct watch_matching {
    bool is_active;
    u32 next_event; /* in the ring */
    /* A candidate whose `next` is at most `through` continues at `from` or later. */
    u64 from, through;
    bool has_all_ranges; /* the remaining events need no walk */
    struct watch_walk walk;
    struct list candidates; /* idle watchers */
};

/* A response that may take several iterations to build. Meanwhile its events do not change, and no
 * other watcher is served. Its fragments are sent together: no other response may come between. */
struct watch_long_response {
    struct etcd_watcher *watcher;  /* busy, and in no list. NULL: there is no such response */
    struct watch_history *history; /* NULL: the events are in the ring */
    u32 at, end;                   /* the remaining batches of the history, or events of the ring */
    u64 through;
    struct buf frames; /* one for each fragment */
    u32 frame_count;
    size_t frame_at, events_at; /* of the last frame */
};

struct etcd_watches {
    struct etcd_endpoint *endpoint;
    struct watch_index index;
    struct list streams, ready, awaiting_head;
    struct list cold;   /* busy watchers that wait for a catch-up read */
    struct list waking; /* busy watchers of waiters */
    struct list closed; /* watchers of closed streams, by in_stream; each still holds its group */
    u32 waiter_count;

    /* watch_feed.c */
    u64 head;                  /* the last revision that the feed has read; 0: it has not begun */
    u64 ring_from;             /* the ring has all events from this revision to the head */
    struct watch_event **ring; /* [ring_start, ring_end) */
    u32 ring_start, ring_end, ring_cap;
    size_t ring_bytes;
    struct { /* the events of revision head + 1, if a reply has ended within it */
        struct watch_event **events;
        u32 count, cap;
        u32 next_sub;
        size_t reply_bytes;
    } partial;
    struct watch_matching matching;
    struct etcd_request reader;
    bool reader_has_failed;
    nanos read_at; /* of the request under way, or the earliest time for the next */

    /* watch_catch_up.c */
    struct watch_catch_up span_read, shared_read;

    /* watch_delivery.c */
    u64 last_serial;
    struct buf response;
    struct watch_long_response long_response;
    nanos notify_at;
    u64 notify_revision; /* not 0: progress notifications wait until the head is here */

    /* watch.c */
    u64 access_version, access_minute; /* at which the watchers' permissions were checked */
    u32 leader_streams;                /* that have needs_leader */
    struct etcd_request probe;
    nanos probe_at, confirmed_at;
};

static inline nanos watch_now(const struct etcd_watches *ws)
{
    return ws->endpoint->frontend->self->now;
}

static inline const struct node_config *watch_config(const struct etcd_watches *ws)
{
    return &ws->endpoint->frontend->self->config;
}

/* Of matching, or of a long response, in one iteration: about 4,000. */
static inline u32 watch_part_steps(const struct etcd_watches *ws)
{
    return (u32)(watch_config(ws)->etcd_piece_bytes / 256) + 1;
}

static inline bool watch_is_ring_in_use(const struct etcd_watches *ws)
{
    return ws->long_response.watcher && !ws->long_response.history;
}

/* The highest revision that this endpoint knows of. */
static inline u64 watch_revision(const struct etcd_watches *ws)
{
    return u64_max(ws->head, ws->endpoint->floor);
}

static inline u64 watch_id_hash(i64 id) { return hash64(&id, sizeof id); }

/* ---- watch_index.c ---- */

struct watch_group *watch_index_hold(struct watch_index *index, struct mvcc_span span);
void watch_index_release(struct watch_index *index, struct watch_group *group);
struct watch_group *watch_index_find_key(const struct watch_index *index, str key); /* or NULL */
/* The next part of a walk, about `steps` long. Moves the idle watchers of the ranges that have the
 * key to `out`. */
void watch_index_walk(struct watch_index *index, struct watch_walk *walk, u32 steps,
                      struct list *out);
void watch_index_end_walk(struct watch_index *index, struct watch_walk *walk); /* early */
/* Moves the idle watchers of all single keys to `out`. */
void watch_index_collect_keys(struct watch_index *index, struct list *out);
void watch_index_done(struct watch_index *index);

/* ---- watch_feed.c ---- */

struct watch_event *watch_event_new(const struct mvcc_event *event); /* free with mem_free */
u32 watch_ring_find(const struct etcd_watches *ws, u64 revision); /* its first event, or a later */
void watch_feed_match(struct etcd_watches *ws);                   /* continues ws->matching */
void watch_feed_turn(struct etcd_watches *ws);
nanos watch_feed_deadline(const struct etcd_watches *ws);
void watch_feed_stop(struct etcd_watches *ws);

/* ---- watch_catch_up.c ---- */

void watch_catch_up_turn(struct etcd_watches *ws);
nanos watch_catch_up_deadline(const struct etcd_watches *ws);
void watch_catch_up_stop(struct etcd_watches *ws);

/* ---- watch_history.c ---- */

/* Reads the first batch, and copies the other events. */
void watch_history_begin(struct watch_history *h, const struct etcd_watches *ws,
                         struct mvcc_events events);
void watch_history_read_batch(struct watch_history *h, const struct etcd_watches *ws);
void watch_history_free_batch(struct watch_history *h); /* after the last, `h` is zero */
/* Fills b->matches with the span's events, in the order of the reply. Returns their number. */
u32 watch_batch_match(struct watch_batch *b, struct mvcc_span span);

/* ---- watch_output.c ---- */

bool watch_stream_is_writable(const struct watch_stream *s);
/* These three always take the response, and keep the order. The first is for one without events. */
void watch_stream_send(struct watch_stream *s, Etcdserverpb__WatchResponse *response, u64 revision);
void watch_stream_send_encoded(struct watch_stream *s, const str *pieces, u32 count);
/* Takes `count` gRPC frames. Avoids a copy. */
void watch_stream_send_frames(struct watch_stream *s, struct buf frames, u32 count);

/* ---- watch_response.c ---- */

/* Each sends one response of whole revisions, or begins a long response. No long response may be
 * under way. They return the steps that they took. */
u32 watcher_serve_from_ring(struct etcd_watcher *w);
u32 watcher_serve_from_history(struct etcd_watcher *w, struct watch_history *history);
u32 watch_long_response_continue(struct etcd_watches *ws); /* returns the steps, too */
void watch_long_response_drop(struct etcd_watches *ws);

/* ---- watch_delivery.c ---- */

/* Copies `settings`. The watcher begins at settings->next. */
struct etcd_watcher *watcher_new(const struct etcd_watcher *settings, struct mvcc_span span);
void watcher_cancel(struct etcd_watcher *w, u64 compacted, const char *reason); /* and frees it */
void watcher_free(struct etcd_watcher *w);
void watcher_wake(struct etcd_watcher *w, u64 revision); /* an idle one; it continues there */
void watcher_requeue(struct etcd_watcher *w); /* a busy one becomes idle, or waits for its stream */
/* Ends all watchers of a stream. They stay in watches->closed, because freeing them takes long. */
void watch_stream_close_watchers(struct watch_stream *s);
bool watch_free_closed(struct etcd_watches *ws); /* one watcher; false: there was none */
void watch_stream_queue(struct watch_stream *s);
void watch_delivery_turn(struct etcd_watches *ws);
nanos watch_delivery_deadline(const struct etcd_watches *ws);
