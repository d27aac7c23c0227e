/* A limit of memory (machine/cache.h), which the leader keeps. Before writes enter the log it looks whether there is room for
 * them; where there is none, an EVICT entry in front of them names keys that go. So whatever is written, and however fast, room
 * was made for it by an earlier entry, on every replica alike. A write for which no key may go is refused before it is logged.
 *
 * What writes under way will take is known by their length alone. That is too much where they replace values, and too little for
 * a SETRANGE far behind the end; so they may pass the limit by a small part of it, until what they did is known. */
#include "replica/machine/cache.h"
#include "replica/part/part_internal.h"

#define VICTIMS_MAX   512 /* of an entry: about a millisecond of looking for them */
#define MARGIN_PART   16
#define MARGIN_MAX    (4 * MIB)
#define MEASURED_ROWS 2000 /* in a turn, after a start */
#define MEASURE_EVERY (5 * NANOS_MS)
#define LOOK_AGAIN    NANOS_MS

struct evicting { /* an EVICT entry under way */
    u64 index, bytes;
};

static u64 margin_of(const struct part *p)
{
    return u64_min(p->evict.set.bytes_max / MARGIN_PART, MARGIN_MAX);
}

static u64 used_bytes(const struct part *p)
{
    return p->machine->ops->eviction->used_bytes(p->machine);
}

void evict_init(struct part *p)
{
    fifo_init(&p->evict.under_way, sizeof(struct evicting));
    p->evict.next_at = NANOS_NEVER;
}

void evict_done(struct part *p) { fifo_done(&p->evict.under_way); }

void part_set_cache(struct part *p, const struct cache *set)
{
    const struct machine_ops *ops = p->machine->ops;
    struct cache *now = &p->evict.set;

    if (!ops->eviction || (now->bytes_max == set->bytes_max && now->policy == set->policy &&
                           now->samples == set->samples))
        return;
    *now = *set;
    ops->eviction->set_cache(p->machine, set, machine_time_us(p->machine));
    p->evict.next_at = set->bytes_max ? 0 : NANOS_NEVER;
}

/* What an earlier leader has under way is not known; it is applied soon. */
void evict_on_became_leader(struct part *p)
{
    while (p->evict.under_way.count) fifo_pop(&p->evict.under_way);
    p->evict.freeing = p->evict.growing = 0;
    if (p->evict.set.bytes_max) p->evict.next_at = 0;
}

void evict_on_proposed(struct part *p, u64 bytes)
{
    if (UNLIKELY(p->evict.set.bytes_max)) p->evict.growing += bytes;
}

void evict_on_applied(struct part *p, const struct raft_entry *re)
{
    struct evicting *first;
    u8 op = re->data ? entry_op(rcbuf_str(re->data)) : 0;

    if (op == ENTRY_COMMAND || op == ENTRY_EXEC || entry_is_of_txn(op))
        p->evict.growing -= u64_min(p->evict.growing, re->data->len);
    while ((first = fifo_first(&p->evict.under_way)) && first->index <= re->pos.index) {
        p->evict.freeing -= first->bytes;
        fifo_pop(&p->evict.under_way);
    }
}

/* So many bytes, if there are keys that may go. */
static void propose_victims(struct part *p, u64 bytes)
{
    struct victims wanted = {.count = VICTIMS_MAX, .bytes = bytes}, found;
    struct buf body = {0};
    u64 now_us = stamp_time_us(p), index = 0;

    if (p->evict.set.policy == CACHE_NOEVICTION || !ticks_may_stamp(p)) return;
    err e = p->machine->ops->eviction->find_victims(p->machine, now_us, &wanted,
                                                    !p->evict.under_way.count, &body, &found);
    if (e) p->failed = e;
    if (!e && found.count) index = ticks_evict(p, buf_str(&body));
    buf_done(&body);
    if (!index) return;
    *(struct evicting *)fifo_push(&p->evict.under_way) = (struct evicting){index, found.bytes};
    p->evict.freeing += found.bytes;
}

/* With all that is under way. */
static u64 expected_bytes(const struct part *p)
{
    u64 bytes = used_bytes(p) + p->evict.growing;

    return bytes - u64_min(bytes, p->evict.freeing);
}

enum evict_verdict evict_make_room(struct part *p, const struct queued *q)
{
    u64 max = p->evict.set.bytes_max, margin = margin_of(p);
    u64 behind = p->submit.queue_bytes - u64_min(p->submit.queue_bytes, q->req.entry->len);
    u64 wanted = expected_bytes(p) + u64_min(behind, margin);
    struct entry e;

    if (wanted > max) propose_victims(p, wanted - max);
    u64 expected = expected_bytes(p);
    p->evict.room = max - u64_min(max, expected);
    if (LIKELY(expected <= max)) return EVICT_ROOM;
    if (used_bytes(p) <= max && p->evict.growing < margin) {
        p->evict.room = margin - p->evict.growing;
        return EVICT_ROOM;
    }
    if (entry_decode(rcbuf_str(q->req.entry), &e) ||
        !p->machine->ops->eviction->takes_memory(p->machine, &e)) {
        entry_set_flag(q->req.entry->data, ENTRY_NO_MEMORY, used_bytes(p) > max);
        return EVICT_ROOM;
    }
    if (p->evict.freeing || used_bytes(p) <= max) return EVICT_WAIT;
    p->stats.memory_refused++;
    return EVICT_FULL;
}

const struct cache *part_cache(const struct part *p) { return &p->evict.set; }

u64 part_used_bytes(const struct part *p) { return p->machine->ops->eviction ? used_bytes(p) : 0; }

bool part_lacks_memory(const struct part *p)
{
    u64 max = p->evict.set.bytes_max;

    return max && p->evict.set.policy == CACHE_NOEVICTION && used_bytes(p) > max;
}

void evict_rest(struct part *p)
{
    if (p->now >= p->evict.next_at) p->evict.next_at = p->now + MEASURE_EVERY;
}

/* Also where nobody writes: the limit may be a new one, or the count of what there is. */
void evict_turn(struct part *p)
{
    bool more = false;

    if (LIKELY(!p->evict.set.bytes_max) || p->now < p->evict.next_at) return;
    if (merge_is_frozen(p)) {
        evict_rest(p);
        return;
    }
    p->evict.next_at = NANOS_NEVER;
    err e = p->machine->ops->eviction->measure(p->machine, MEASURED_ROWS, &more);
    if (e) p->failed = e;
    if (more) p->evict.next_at = p->now + MEASURE_EVERY;
    u64 expected = expected_bytes(p), max = p->evict.set.bytes_max;
    if (e || expected <= max) return;
    propose_victims(p, expected - max);
    if (p->evict.freeing) p->evict.next_at = p->now + LOOK_AGAIN;
}
