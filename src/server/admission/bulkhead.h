/* What one keyspace may take of a node, so that one at overload takes nothing from the others
 * (Nygard's Bulkhead). Every door counts here what it asks of partitions, so the limits hold for
 * all doors together.
 *
 * Room. What partitions have not answered is counted for each keyspace over all its partitions. One
 * may have four times what is still free, in number and in bytes (room.h), so whoever takes most is
 * stopped first and there is always room for one that comes. At its share only its own clients
 * wait.
 *
 * Window. While others are at work, its unanswered writes are bounded by what keeps its partitions
 * busy (base/window.h); more of them would only stand in the lines that others stand in as well. */
#pragma once

#include "server/gateway/gateway.h"
#include "server/admission/room.h"
#include "base/window.h"

#define ASKED_WRITES_MAX 16384u /* requests of all clients that partitions have not answered */
#define ASKED_OTHERS_MAX 32768u

struct self;

struct share { /* of one keyspace; to be read only, as the next one */
    struct list link;
    u32 keyspace, holders;
    u32 weight;           /* scales its window; the scheduler sets it */
    u32 writes, others;   /* that partitions have not answered */
    size_t bytes;         /* theirs */
    size_t write_bytes;   /* of the writes */
    struct window window; /* of these, while others are at work */
};

struct bulkhead {
    const struct self *self;
    struct room room;
    struct list shares;
    u32 writes, others; /* that partitions have not answered */
    struct {
        u32 keyspace; /* that was at work last */
        nanos at;
        nanos shared_until; /* several were lately */
    } latest;
};

void bulkhead_init(struct bulkhead *b, const struct self *self);

/* For the clients of a keyspace, until share_release. */
struct share *share_hold(struct bulkhead *b, u32 keyspace);
void share_release(struct share *s);

/* A request goes to a gateway; it comes back, and then the share may be gone. */
void share_take(struct bulkhead *b, struct share *s, enum gateway_kind kind, size_t request_bytes);
void share_give_back(struct bulkhead *b, struct share *s, enum gateway_kind kind,
                     size_t request_bytes);
/* The request waits for a locked key, so it leaves the window. Give it back as a GATEWAY_BLOCK. */
void share_note_wait(struct bulkhead *b, struct share *s, enum gateway_kind kind,
                     size_t request_bytes);
/* A write was answered, by this gateway; before it is given back. */
void share_note_answer(struct bulkhead *b, struct share *s, const struct gateway *g,
                       size_t request_bytes);

/* Why no more may be asked for this keyspace now; LIMIT_NONE: it may. Who only reads does not wait
 * for the window. */
enum limit_id share_full(const struct bulkhead *b, const struct share *s, bool writes);
/* Bytes that its window leaves, each request counted as bulkhead_bytes. */
u64 share_window_left(const struct bulkhead *b, const struct share *s);

static inline size_t bulkhead_bytes(size_t request_bytes)
{
    return request_bytes + sizeof(struct gateway_request);
}

/* A keyspace is at work: its clients' input is looked at. Who only waits is not. */
void bulkhead_note_work(struct bulkhead *b, const struct share *s);
bool bulkhead_is_shared(const struct bulkhead *b); /* several are */
bool bulkhead_is_alone(const struct bulkhead *b, const struct share *s);

void bulkhead_limits(const struct bulkhead *b, struct limits_now *out);
