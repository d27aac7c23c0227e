#include "server/admission/hot_keys.h"

#include "base/hash.h"
#include "base/mem.h"

#define HALF_LIFE   (10 * NANOS_SEC)
#define SAMPLES_MIN 8 /* fewer may be chance */

struct hot_counter {
    u64 hash;
    u64 count, inherited; /* `inherited` of them were those of other keys */
    u32 keyspace;
    u8 database;
    size_t key_bytes;
    u8 name[HOT_KEY_NAME_BYTES];
};

/* The gaps vary, or a client that cycles through its keys would always show the same ones. */
void hot_keys_draw_skip(struct hot_keys *h)
{
    h->samples++;
    h->skip = (i32)(hash64(&h->samples, sizeof h->samples) % (2 * HOT_KEYS_SAMPLE - 1));
}

static void decay(struct hot_keys *h, nanos now)
{
    u64 halvings = (now - h->decayed_at) / HALF_LIFE, shift = u64_min(halvings, 63);

    if (!halvings) return;
    h->decayed_at += halvings * HALF_LIFE;
    h->span = HALF_LIFE - ((HALF_LIFE - h->span) >> shift);
    for (struct hot_counter *c = h->counters; c < h->counters + HOT_KEYS_COUNTERS; c++) {
        c->count >>= shift;
        c->inherited >>= shift;
    }
}

void hot_keys_note(struct hot_keys *h, u32 keyspace, u8 database, str key, nanos now)
{
    u64 hash = hash_mix(hash64(key.at, key.len), (u64)keyspace << 8 | database);

    if (!h->counters) {
        h->counters = mem_zalloc_array(HOT_KEYS_COUNTERS, sizeof *h->counters);
        h->decayed_at = now;
    }
    decay(h, now);
    struct hot_counter *least = h->counters;
    for (struct hot_counter *c = h->counters; c < h->counters + HOT_KEYS_COUNTERS; c++) {
        if (c->hash == hash) {
            c->count++;
            return;
        }
        if (c->count < least->count) least = c;
    }
    least->hash = hash;
    least->inherited = least->count++;
    least->keyspace = keyspace;
    least->database = database;
    least->key_bytes = key.len;
    mem_copy(least->name, key.at, size_min(key.len, sizeof least->name));
}

u32 hot_keys_list(struct hot_keys *h, nanos now, struct hot_key out[HOT_KEYS_COUNTERS])
{
    u32 count = 0;

    if (!h->counters) return 0;
    decay(h, now);
    u64 ms = u64_max(h->span + now - h->decayed_at, NANOS_SEC) / NANOS_MS;
    for (const struct hot_counter *c = h->counters; c < h->counters + HOT_KEYS_COUNTERS; c++) {
        u64 samples = c->count - c->inherited, rate = samples * HOT_KEYS_SAMPLE * 1000 / ms;
        if (samples < SAMPLES_MIN || rate < HOT_KEYS_RATE_MIN) continue;
        str name = str_from(c->name, size_min(c->key_bytes, sizeof c->name));
        out[count++] = (struct hot_key){c->keyspace, c->database, name.len < c->key_bytes, name,
                                        rate};
    }
    return count;
}

void hot_keys_done(struct hot_keys *h)
{
    mem_free(h->counters);
    *h = (struct hot_keys){0};
}
