#include "algorithms/balance/load_split.h"

#include "base/hash.h"

#define RECENT_SAMPLES (LOAD_SPLIT_SAMPLES / 4)
#define SIDE_MIN       (RECENT_SAMPLES / 8) /* of the recent samples, on each side of a useful key */

void load_split_restart(struct load_split *s, u64 requests)
{
    s->gap = u64_max(requests / LOAD_SPLIT_SAMPLES, 1);
    s->skip = s->count = 0;
    buf_clear(&s->keys);
}

void load_split_done(struct load_split *s) { buf_done(&s->keys); }

bool load_split_is_full(const struct load_split *s) { return s->count == LOAD_SPLIT_SAMPLES; }

bool load_split_is_due(struct load_split *s)
{
    if (!s->skip) return !load_split_is_full(s);
    s->skip--;
    return false;
}

/* The gaps vary, or a client that cycles through its keys would always show the same ones. */
void load_split_add(struct load_split *s, str key)
{
    assert(!load_split_is_full(s));
    buf_append(&s->keys, key.at, size_min(key.len, LOAD_SPLIT_KEY_BYTES));
    s->ends[s->count++] = (u32)s->keys.len;
    s->skip = hash64(&s->count, sizeof s->count) % (2 * s->gap - 1);
}

static str sample_at(const struct load_split *s, u32 i)
{
    u32 start = i ? s->ends[i - 1] : 0;

    return start < s->ends[i] ? str_from(buf_bytes(&s->keys) + start, s->ends[i] - start) : STR("");
}

/* Of the samples from `first` on: how many are on the lighter side of a split at `key`. */
static u32 lighter_side(const struct load_split *s, u32 first, str key)
{
    u32 below = 0;

    for (u32 i = first; i < s->count; i++) below += str_compare(sample_at(s, i), key) < 0;
    return (u32)u64_min(below, s->count - first - below);
}

str load_split_key(const struct load_split *s)
{
    str best = STR("");
    u32 most = 0;

    assert(load_split_is_full(s));
    for (u32 i = 0; i < s->count; i++) {
        u32 lighter = lighter_side(s, 0, sample_at(s, i));
        if (lighter <= most) continue;
        most = lighter;
        best = sample_at(s, i);
    }
    return lighter_side(s, s->count - RECENT_SAMPLES, best) >= SIDE_MIN ? best : STR("");
}
