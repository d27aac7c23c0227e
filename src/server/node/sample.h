/* Requests of sampled keys, told as they enter and leave the doors of this node, for `quorate check
 * --online`. A request that writes or reads a sampled key gets a number and two events: what it
 * asks, when it is sent to its partition, and what it was answered. Both carry this node's
 * monotonic clock, taken so that the interval surely contains the moment of the effect. The events'
 * fields: docs/design/observability.md.
 *
 * A key is sampled by its hash, so that all nodes and doors sample the same ones. */
#pragma once

#include "base/buf.h"
#include "algorithms/consistency/level.h"
#include "server/self/self.h"

#define SAMPLE_BYTES_MAX   (4 * MIB)   /* events kept; the oldest go, and are counted */
#define SAMPLE_REPLY_BYTES (128 * KIB) /* of events in one answer */
#define SAMPLE_SECONDS_MAX 3600u
#define SAMPLE_RATE_MAX    1000000u
#define SAMPLE_TEXT_MAX    64 /* longer keys and values are told by length and hash */

struct sample { /* zero but for `self`: off */
    const struct self *self;
    u32 rate;    /* keys whose hash divides by it */
    nanos until; /* it lapses; 0: off */
    u64 started; /* how many times it was turned on */
    u64 last_id;
    u8 *ring; /* owned, SAMPLE_BYTES_MAX: events, each length:u32 and text, from tail to head */
    u64 head, tail; /* bytes ever written, ever dropped */
    u64 next_seq, first_seq;
    struct buf scratch;
};

/* On for so many seconds from now; 0: off. Another rate begins anew. */
void sample_start(struct sample *s, u32 rate, u32 seconds);
void sample_done(struct sample *s);

/* ---- for the doors ---- */

bool sample_is_on(struct sample *s); /* it may lapse now */
bool sample_has_key(const struct sample *s, str key);

struct sample_request {
    u64 id; /* one more than sample.last_id for each request, which the door counts up */
    u64 client;
    u32 keyspace, database;
    struct level level;
    const char *op;         /* as the checker names it; "other": a write that it cannot follow */
    const str *key, *value; /* NULL: none; no key: the request is about the whole database */
};
void sample_begins(struct sample *s, const struct sample_request *r);

/* result   of an operation that the checker follows; NULL: nothing was there, or it is not known
 * outcome  ok, failed: certainly not done, or unknown */
void sample_ends(struct sample *s, u64 id, const str *result, const char *outcome);

/* ---- for whoever asks ---- */

/* Members of a JSON object, events from number `since` on. */
void sample_tell(struct sample *s, u64 since, struct buf *out);
