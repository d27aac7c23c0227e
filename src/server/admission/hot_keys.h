/* The keys that get most of the requests of this node's clients, in a fixed amount of memory.
 *
 *     if (hot_keys_is_due(h)) hot_keys_note(h, keyspace, database, key, now);
 *
 * One request in HOT_KEYS_SAMPLE is looked at. The samples go into Space-Saving counters (Metwally
 * et al. 2005), which keep every key with more than one in HOT_KEYS_COUNTERS of them. */
#pragma once

#include "base/str.h"

#define HOT_KEYS_SAMPLE    128
#define HOT_KEYS_COUNTERS  64
#define HOT_KEYS_RATE_MIN  100 /* requests per second */
#define HOT_KEY_NAME_BYTES 256 /* that are kept of a key */

struct hot_keys { /* zero is empty */
    i32 skip;     /* requests until the next sample */
    u64 samples;
    nanos decayed_at, span; /* the counts are of `span`, and of the time since `decayed_at` */
    struct hot_counter *counters;
};

struct hot_key {
    u32 keyspace;
    u8 database;
    bool is_cut; /* the key is longer than `name` */
    str name;    /* borrowed until the next hot_keys_note */
    u64 per_second;
};

void hot_keys_draw_skip(struct hot_keys *h);

static inline bool hot_keys_is_due(struct hot_keys *h)
{
    if (LIKELY(--h->skip >= 0)) return false;
    hot_keys_draw_skip(h);
    return true;
}

void hot_keys_note(struct hot_keys *h, u32 keyspace, u8 database, str key, nanos now);
/* The keys with HOT_KEYS_RATE_MIN or more, in no order; how many. */
u32 hot_keys_list(struct hot_keys *h, nanos now, struct hot_key out[HOT_KEYS_COUNTERS]);
void hot_keys_done(struct hot_keys *h);
