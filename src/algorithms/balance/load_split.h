/* The key that halves the load of a key range, from a sample of its requests.
 *
 *     if (load_split_is_due(s)) load_split_add(s, key);
 *     if (load_split_is_full(s)) key = load_split_key(s);
 *
 * The standard error of the median of 256 samples is 3% of the load. */
#pragma once

#include "base/buf.h"

#define LOAD_SPLIT_SAMPLES   256
#define LOAD_SPLIT_KEY_BYTES 1024 /* a longer key counts as its prefix */

struct load_split {
    u64 gap, skip; /* requests between two samples: on average, and until the next sample */
    u32 count;
    u32 ends[LOAD_SPLIT_SAMPLES]; /* of each key in `keys` */
    struct buf keys;              /* oldest first */
};

/* Discards the samples. The new samples will span about `requests` requests. */
void load_split_restart(struct load_split *s, u64 requests);
void load_split_done(struct load_split *s);

bool load_split_is_full(const struct load_split *s);
/* Counts a request. The result stays true until load_split_add, because a request may have no key. */
bool load_split_is_due(struct load_split *s);
void load_split_add(struct load_split *s, str key);

/* The first key of the upper part, borrowed from a full sample. Empty: a split would not relieve
 * the range, because one key has nearly all requests, or because the requests move through the keys. */
str load_split_key(const struct load_split *s);
