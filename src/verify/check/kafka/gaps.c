/* Offsets that a fetch passed without a record. Only compaction explains them. */
#include "verify/check/kafka/check_internal.h"

enum revival { REVIVAL_NONE, REVIVAL_TOMBSTONE_GONE, REVIVAL_VALUE_SEEN };

struct key_state {
    i64 last;            /* its greatest known offset; -1: none */
    nanos later_sent_at; /* of its records above the offset that find_superseded has reached */
    nanos doubt_sent_at; /* of its records that may fill holes */
    enum revival revival;
    u32 source; /* that `revival` is about */
};

struct offset_state {
    nanos superseded_at; /* no record that may supersede it was sent before */
    bool was_missed;
};

struct gaps {
    struct kafka_checker *checker;
    u32 log;
    struct key_state *keys;
    struct offset_state *offsets;
};

static struct key_state *make_keys(const struct kafka_checker *k, u32 log)
{
    const struct kafka_history *h = k->history;
    u32 count = 1;

    for (u32 i = 0; i < h->records.count; i++)
        if (h->records.at[i].key >= count) count = h->records.at[i].key + 1;
    struct key_state *keys = mem_zalloc_array(count, sizeof *keys);
    for (u32 i = 0; i < count; i++)
        keys[i] = (struct key_state){
            .last = -1, .later_sent_at = NANOS_NEVER, .doubt_sent_at = NANOS_NEVER};
    for (u32 i = 0; i < h->records.count; i++) {
        const struct kafka_sent_record *r = &h->records.at[i];
        const struct kafka_sent_batch *b = &h->batches.at[r->batch];
        if (b->log == log && is_batch_in_doubt(k, r->batch))
            keys[r->key].doubt_sent_at = u64_min(keys[r->key].doubt_sent_at, b->invoked);
    }
    return keys;
}

static void find_superseded(struct gaps *g)
{
    const struct kafka_history *h = g->checker->history;
    const struct known_log *l = &g->checker->logs[g->log];
    bool has_later_hole = false;

    for (i64 offset = l->end - 1; offset >= 0; offset--) {
        u32 record = l->slots[offset].record;
        if (record == KAFKA_NO_INDEX) {
            has_later_hole = true;
            continue;
        }
        struct key_state *key = &g->keys[h->records.at[record].key];
        g->offsets[offset].superseded_at = u64_min(
            key->later_sent_at, has_later_hole ? key->doubt_sent_at : NANOS_NEVER);
        key->later_sent_at = u64_min(key->later_sent_at, batch_of_record(h, record)->invoked);
        if (key->last < 0) key->last = offset;
    }
}

static struct key_state *key_as_seen_by(struct gaps *g, u32 record, const struct kafka_read *r)
{
    struct key_state *key = &g->keys[g->checker->history->records.at[record].key];

    if (key->source != r->source) key->revival = REVIVAL_NONE;
    key->source = r->source;
    return key;
}

/* A slow consumer may see a value and then miss its tombstone. And a replica that is refilled from
 * a less compacted one gets both back. So only this sequence proves that a key is revived: the
 * tombstone is gone, then the value is there, then the tombstone is still gone. */
static void on_missed(struct gaps *g, const struct kafka_read *r, i64 offset, u32 record)
{
    struct kafka_checker *k = g->checker;
    const struct kafka_sent_record *sent = &k->history->records.at[record];
    struct offset_state *state = &g->offsets[offset];
    struct key_state *key = key_as_seen_by(g, record, r);
    nanos expires_at = batch_of_record(k->history, record)->invoked +
                       k->history->logs[g->log].delete_retention;
    bool is_superseded = state->superseded_at <= r->returned;

    if (!is_superseded && !sent->is_tombstone)
        kafka_checker_fail(k, g->log, "offset %lld, the last value of key %u, is gone at %.3f s",
                           (long long)offset, sent->key, seconds_of(r->returned));
    else if (!is_superseded && expires_at > latest_log_time(k, r->returned))
        kafka_checker_fail(k, g->log,
                           "the tombstone at offset %lld is gone at %.3f s, before %.3f s",
                           (long long)offset, seconds_of(r->returned), seconds_of(expires_at));
    k->coverage[is_superseded ? KAFKA_COVERED_COMPACTED : KAFKA_COVERED_DROPPED_TOMBSTONES] +=
        !state->was_missed;
    state->was_missed = true;
    if (offset != key->last || !sent->is_tombstone) return;
    if (key->revival == REVIVAL_VALUE_SEEN)
        kafka_checker_fail(k, g->log,
                           "key %u is revived: a replica has its value, but not the tombstone at "
                           "offset %lld (at %.3f s)",
                           sent->key, (long long)offset, seconds_of(r->returned));
    key->revival = REVIVAL_TOMBSTONE_GONE;
}

static void on_delivered(struct gaps *g, const struct kafka_read *r, u32 record)
{
    struct key_state *key = key_as_seen_by(g, record, r);

    if (g->checker->history->records.at[record].is_tombstone)
        key->revival = REVIVAL_NONE;
    else if (key->revival == REVIVAL_TOMBSTONE_GONE)
        key->revival = REVIVAL_VALUE_SEEN;
}

static void check_read(struct gaps *g, const struct kafka_read *r)
{
    struct kafka_checker *k = g->checker;
    u32 at = r->first_delivery, end = at + r->delivery_count;

    for (i64 offset = r->from; offset < r->next && !k->has_failed; offset++) {
        u32 record = k->logs[g->log].slots[offset].record;
        if (at < end && k->history->deliveries.at[at].offset == offset) {
            on_delivered(g, r, record);
            at++;
        } else if (!k->history->logs[g->log].compacts) {
            kafka_checker_fail(k, g->log, "a fetch from offset %lld skips offset %lld (at %.3f s)",
                               (long long)r->from, (long long)offset, seconds_of(r->returned));
        } else if (record != KAFKA_NO_INDEX) {
            on_missed(g, r, offset, record);
        }
    }
}

void kafka_check_gaps(struct kafka_checker *k, u32 log)
{
    const struct kafka_history *h = k->history;
    struct gaps g = {.checker = k, .log = log};

    if (!k->logs[log].end) return;
    g.keys = make_keys(k, log);
    g.offsets = mem_zalloc_array((size_t)k->logs[log].end, sizeof *g.offsets);
    find_superseded(&g);
    for (u32 i = 0; i < h->reads.count; i++)
        if (h->reads.at[i].log == log) check_read(&g, &h->reads.at[i]);
    mem_free(g.offsets);
    mem_free(g.keys);
}
