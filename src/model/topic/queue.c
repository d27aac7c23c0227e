/* See queue.h. Each step builds a new list of ranges from the old one, so it takes linear time. */
#include "model/topic/queue.h"

#include "base/mem.h"
#include "base/mutant.h"
#include "model/topic/producers.h"

static bool is_dead(const struct queue_range *r) { return r->state >= QUEUE_REJECTED; }

void queue_ranges_append(struct queue_ranges *to, const struct queue_range *r)
{
    to->at = mem_grow(to->at, to->count, &to->cap, sizeof *r);
    to->at[to->count++] = *r;
}

void queue_ranges_encode(const struct queue_ranges *ranges, struct buf *out)
{
    for (u32 i = 0; i < ranges->count; i++) {
        const struct queue_range *r = &ranges->at[i];
        buf_append_u64(out, r->first);
        buf_append_u64(out, r->end);
        buf_append_u64(out, r->until_us);
        buf_append_u64(out, r->member);
        buf_append_u16(out, r->deliveries);
        buf_append_u8(out, r->state);
    }
}

void queue_ranges_decode(struct reader *r, u64 next, struct queue_ranges *out)
{
    for (u64 end = 0; !r->bad && reader_left(r);) {
        struct queue_range range = {.first = reader_u64(r)};
        range.end = reader_u64(r);
        range.until_us = reader_u64(r);
        range.member = reader_u64(r);
        range.deliveries = reader_u16(r);
        range.state = reader_u8(r);
        r->bad |= range.first < end || range.first >= range.end || range.end > next ||
                  range.state >= QUEUE_STATES ||
                  (range.state == QUEUE_LOCKED) != (range.member && range.deliveries);
        queue_ranges_append(out, &range);
        end = range.end;
    }
}

/* Appends the part of `r` from `first` to `end`, if there is one. */
static void push(struct queue_ranges *to, struct queue_range r, u64 first, u64 end)
{
    struct queue_range *last = to->count ? &to->at[to->count - 1] : NULL;

    r.first = u64_max(r.first, first);
    r.end = u64_min(r.end, end);
    if (r.first >= r.end) return;
    if (last && last->end == r.first && last->state == r.state && last->member == r.member &&
        last->until_us == r.until_us && last->deliveries == r.deliveries) {
        last->end = r.end;
        return;
    }
    queue_ranges_append(to, &r);
}

static void replace(struct topic_queue *q, struct queue_ranges ranges)
{
    mem_free(q->ranges.at);
    q->ranges = ranges;
}

void queue_reset(struct topic_queue *q, u64 start)
{
    replace(q, (struct queue_ranges){0});
    q->next = start;
    q->pages_due_us = UINT64_MAX;
    q->dead = (struct share_dead_letters){0};
    queue_recount(q, 0);
}

/* Where a range begins in a partition that starts at `start`. Locked and dead records outlast their
 * deletion: they need no more than their offsets to be acknowledged, or to get their letters. */
static u64 first_kept(const struct queue_range *r, u64 start)
{
    return r->state == QUEUE_AVAILABLE ? u64_min(u64_max(r->first, start), r->end) : r->first;
}

static struct queue_counts count(const struct queue_ranges *ranges, u64 start, u64 now_us)
{
    struct queue_counts c = {.due_us = UINT64_MAX};

    for (u32 i = 0; i < ranges->count; i++) {
        const struct queue_range *r = &ranges->at[i];
        bool waits = r->state == QUEUE_LOCKED || r->until_us > now_us;
        u64 *kind = is_dead(r)                 ? &c.dead
                    : r->state == QUEUE_LOCKED ? &c.locked
                    : waits                    ? &c.delayed
                                               : &c.ready;
        *kind += r->end - first_kept(r, start);
        if (waits) c.due_us = u64_min(c.due_us, r->until_us);
    }
    return c;
}

void queue_recount(struct topic_queue *q, u64 now_us) { q->counts = count(&q->ranges, 0, now_us); }

/* ---- The end of a delivery ---- */

/* False: the records are finished. */
static bool judge(struct queue_range *r, const struct share_ack *ack,
                  const struct share_policy *policy, u64 now_us)
{
    if (ack->verdict == SHARE_RENEW) {
        r->until_us = now_us + policy->lock_ms * (u64)1000;
        return true;
    }
    *r = (struct queue_range){r->first, r->end, ack->due_us, .deliveries = r->deliveries};
    switch (ack->verdict) {
    case SHARE_RELEASE:
        if (r->deliveries >= policy->deliveries_max) r->state = QUEUE_EXHAUSTED;
        return true;
    case SHARE_REJECT: r->state = QUEUE_REJECTED; return true;
    case SHARE_RETURN:
    case SHARE_DEFER: r->deliveries--; return true;
    default: return false;
    }
}

/* Releases the locks that have expired and those of `member`, and forgets what retention has deleted. */
static void release(struct topic_queue *q, u64 member, const struct share_policy *policy,
                    const struct queue_context *at)
{
    struct queue_ranges kept = {0};

    for (u32 i = 0; i < q->ranges.count; i++) {
        struct queue_range r = q->ranges.at[i];
        bool is_over = r.state == QUEUE_LOCKED && (r.until_us <= at->now_us || r.member == member);
        if (is_over && MUTANT(queue_expired_lock_finishes)) continue;
        if (is_over) judge(&r, &(struct share_ack){.verdict = SHARE_RELEASE}, policy, 0);
        push(&kept, r, first_kept(&r, at->offsets.start), UINT64_MAX);
    }
    q->next = u64_max(q->next, at->offsets.start);
    replace(q, kept);
}

static u64 visible_end(const struct share_policy *policy, const struct queue_context *at)
{
    return policy->flags & SHARE_READ_COMMITTED ? at->offsets.stable : at->offsets.end;
}

/* Skips or defers offsets that were never acquired, from `first` on. Returns the first one left. */
static u64 pass_new(struct queue_ranges *to, const struct share_ack *ack, u64 first, u64 limit)
{
    u64 end = u64_max(first, u64_min(ack->end, limit));

    if (ack->verdict == SHARE_SKIP) return end;
    if (ack->verdict != SHARE_DEFER || to->count >= SHARE_RANGES_MAX) return first;
    push(to, (struct queue_range){first, end, .until_us = ack->due_us}, 0, end);
    return end;
}

/* Walks the ranges and the acknowledgements together. False: a client has acknowledged an offset that
 * it does not hold. */
static bool acknowledge(struct topic_queue *q, const struct share_delivery *d,
                        const struct queue_context *at)
{
    struct reader acks = reader_of(d->acks);
    struct queue_ranges next = {0};
    struct share_ack ack;
    u64 done = 0, new_from = q->next; /* the offsets below `done` are in `next` */
    u32 i = 0;

    while (share_ack_next(&acks, &ack)) {
        u64 held = 0;
        for (; i < q->ranges.count && q->ranges.at[i].first < ack.end; i++) {
            struct queue_range r = q->ranges.at[i];
            bool is_held = r.state == QUEUE_LOCKED && r.end > ack.first &&
                           (r.member == d->member || MUTANT(queue_any_member_acknowledges));
            push(&next, r, done, ack.first);
            if (is_held) held += u64_min(r.end, ack.end) - u64_max(r.first, ack.first);
            if (!is_held || judge(&r, &ack, &d->policy, at->now_us))
                push(&next, r, ack.first, ack.end);
            if (r.end > ack.end) break;
        }
        done = ack.end;
        if (ack.verdict <= SHARE_RENEW && held != ack.end - ack.first) {
            mem_free(next.at);
            return false;
        }
        if (ack.first <= new_from)
            new_from = pass_new(&next, &ack, new_from, visible_end(&d->policy, at));
    }
    for (; i < q->ranges.count; i++) push(&next, q->ranges.at[i], done, UINT64_MAX);
    q->next = new_from;
    replace(q, next);
    return true;
}

/* ---- Acquisition ---- */

static u64 minus(u64 a, u64 b) { return a - u64_min(a, b); }

/* How many offsets from `next` on the window admits. */
static u64 room_for_new(const struct topic_queue *q, const struct queue_counts *c,
                        const struct share_policy *policy)
{
    return q->ranges.count < SHARE_RANGES_MAX
               ? minus(policy->window, c->ready + c->locked + c->dead)
               : 0;
}

/* Locks at most `count` offsets from the start of `r`. Returns the number of locked offsets. */
static u64 lock(struct queue_ranges *to, struct queue_range r, u64 count,
                const struct share_delivery *d, const struct queue_context *at,
                struct buf *acquired)
{
    u64 end = r.first + u64_min(count, r.end - r.first);

    if (end == r.first) return 0;
    r = (struct queue_range){r.first,
                             end,
                             at->now_us + d->policy.lock_ms * (u64)1000,
                             d->member,
                             (u16)u64_min(r.deliveries + 1U, INT16_MAX),
                             QUEUE_LOCKED};
    push(to, r, 0, end);
    share_acquired_append(&(struct share_acquired){r.first, end, r.deliveries}, acquired);
    return end - r.first;
}

static void acquire(struct topic_queue *q, const struct share_delivery *d,
                    const struct queue_context *at, struct buf *acquired)
{
    struct queue_counts c = count(&q->ranges, at->offsets.start, at->now_us);
    u64 most = u64_min(d->acquire_max, minus(d->policy.window, c.locked)), left = most;
    u64 room = room_for_new(q, &c, &d->policy), end = visible_end(&d->policy, at);
    struct queue_ranges next = {0};

    for (u32 i = 0; i < q->ranges.count; i++) {
        struct queue_range r = q->ranges.at[i];
        bool is_ready = r.state == QUEUE_AVAILABLE &&
                        (r.until_us <= at->now_us || MUTANT(queue_delay_ignored));
        bool is_last = share_is_last_delivery(&d->policy, r.deliveries + 1U);
        u64 wanted = !is_last ? left : left && left == most;
        u64 taken = is_ready ? lock(&next, r, u64_min(wanted, minus(end, r.first)), d, at, acquired)
                             : 0;
        push(&next, r, r.first + taken, r.end);
        left = is_last && taken ? 0 : left - taken;
    }
    struct queue_range fresh = {q->next, .end = u64_max(q->next, end)};
    q->next += lock(&next, fresh, u64_min(left, room), d, at, acquired);
    replace(q, next);
}

bool queue_deliver(struct topic_queue *q, const struct share_delivery *d,
                   const struct queue_context *at, struct buf *acquired)
{
    release(q, 0, &d->policy, at);
    bool is_accepted = !d->acks.len || acknowledge(q, d, at);
    if (d->policy.flags & SHARE_CLOSES)
        release(q, d->member, &d->policy, at);
    else if (d->acquire_max)
        acquire(q, d, at, acquired);
    queue_recount(q, at->now_us);
    return is_accepted;
}

/* ---- Dead letters ---- */

static void finish_dead_letters(struct topic_queue *q)
{
    struct queue_ranges kept = {0};

    for (u32 i = 0; i < q->ranges.count; i++) {
        push(&kept, q->ranges.at[i], 0, q->dead.first);
        push(&kept, q->ranges.at[i], q->dead.first + q->dead.count, UINT64_MAX);
    }
    replace(q, kept);
    q->dead.sequence = (q->dead.sequence + q->dead.count) & PRODUCER_SEQUENCE_MASK;
    q->dead.count = 0;
}

static void drop_dead(struct topic_queue *q)
{
    struct queue_ranges kept = {0};

    for (u32 i = 0; i < q->ranges.count; i++)
        if (!is_dead(&q->ranges.at[i])) push(&kept, q->ranges.at[i], 0, UINT64_MAX);
    replace(q, kept);
}

/* A producer's sequence belongs to one partition, so another partition needs a new producer id. */
static void begin_dead_letters(struct topic_queue *q, const struct share_dead_letters *next)
{
    const struct queue_range *r = q->ranges.at, *end = r ? r + q->ranges.count : NULL;
    struct share_dead_letters *d = &q->dead;

    while (r < end && !is_dead(r)) r++;
    if (r == end) return;
    if (!mem_equal(d->topic, next->topic, sizeof d->topic) || d->partition != next->partition) {
        *d = *next;
        d->sequence = 0;
    }
    d->first = r->first;
    d->count = (u32)u64_min(next->count, r->end - r->first);
    d->deliveries = r->deliveries;
    d->was_rejected = r->state == QUEUE_REJECTED;
}

void queue_step_dead_letters(struct topic_queue *q, const struct share_dead_step *step, u64 now_us)
{
    bool is_current = q->dead.count && step->producer_id == q->dead.producer_id &&
                      step->sequence == q->dead.sequence;

    if (is_current && step->outcome == SHARE_DEAD_WRITTEN) finish_dead_letters(q);
    if ((is_current && step->outcome == SHARE_DEAD_REFUSED) ||
        MUTANT(queue_dead_letters_get_new_producer))
        q->dead = (struct share_dead_letters){0};
    if (!q->dead.count && !step->next.count) drop_dead(q);
    if (!q->dead.count) begin_dead_letters(q, &step->next);
    queue_recount(q, now_us);
}

/* ---- Reads ---- */

struct share_summary queue_summary(const struct topic_queue *q, const struct queue_context *at)
{
    struct queue_counts c = count(&q->ranges, at->offsets.start, at->now_us);
    u64 next = u64_max(q->next, at->offsets.start);
    u64 depth = c.ready + c.locked + c.delayed + c.dead + minus(at->offsets.end, next);
    u32 i = 0;

    while (i < q->ranges.count && q->ranges.at[i].end <= at->offsets.start) i++;
    u64 start = i < q->ranges.count ? u64_max(q->ranges.at[i].first, at->offsets.start) : next;
    for (i = 0; i < q->page_count; i++) {
        const struct delayed_page *page = &q->pages[i];
        u64 offsets = u64_min(page->offsets, minus(page->end, at->offsets.start));
        if (offsets) start = u64_min(start, u64_max(page->first, at->offsets.start));
        if (page->last_due_us > at->now_us) c.delayed += offsets;
        depth += offsets;
    }
    return (struct share_summary){q->group, start, depth, c.locked, c.delayed, c.dead};
}

/* A range can lie beyond the visible end after the group has changed to read_committed. */
static u64 ready_from(const struct topic_queue *q, u64 end, u64 now_us)
{
    u32 i = q->ranges.count;

    while (i && q->ranges.at[i - 1].end > end) i--;
    if (i == q->ranges.count) return 0;
    return count(&(struct queue_ranges){q->ranges.at + i, .count = q->ranges.count - i}, end,
                 now_us)
        .ready;
}

struct share_outlook queue_outlook(const struct topic_queue *q, const struct share_policy *policy,
                                   const struct queue_context *at)
{
    const struct queue_counts *c = &q->counts;
    u64 end = visible_end(policy, at), fresh = minus(end, u64_max(q->next, at->offsets.start));
    u64 old = minus(c->ready, ready_from(q, end, at->now_us));
    u64 ready = u64_min(old + u64_min(fresh, room_for_new(q, c, policy)),
                        minus(policy->window, c->locked));
    u64 due_us = u64_min(c->due_us, c->ready < policy->window ? q->pages_due_us : UINT64_MAX);
    bool is_stale = due_us <= at->now_us;

    return (struct share_outlook){is_stale ? UINT64_MAX : ready, old + fresh - ready, due_us,
                                  c->dead > 0, .exists = true};
}
