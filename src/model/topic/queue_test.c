/* A queue against a model that has one slot for each offset, under random requests. */
#include "model/topic/queues.h"

#include "base/prng.h"
#include "base/testing/test.h"
#include "storage/store/testing/cold_store.h"

enum { OFFSETS = 120, MEMBERS = 3, STEPS = 400, SEEDS = 300, FINISHED = QUEUE_STATES };

struct slot {
    u8 state;
    u16 deliveries;
    u64 member, until_us;
};

struct world {
    struct prng rng;
    struct topic_queues queues;
    struct queue_context at;
    struct share_policy policy;
    struct slot slots[OFFSETS];
    u64 next;
    struct share_dead_letters pending;
    u64 producers;
};

static u64 below(struct world *w, u64 end) { return prng_below(&w->rng, end); }

static u64 count_of(const struct world *w, u8 state, u64 due_by_us)
{
    u64 count = 0;

    for (u64 o = 0; o < w->next; o++)
        count += w->slots[o].state == state && w->slots[o].until_us <= due_by_us &&
                 (state != QUEUE_AVAILABLE || o >= w->at.offsets.start);
    return count;
}

static u64 count_dead(const struct world *w)
{
    return count_of(w, QUEUE_REJECTED, UINT64_MAX) + count_of(w, QUEUE_EXHAUSTED, UINT64_MAX);
}

/* ---- The model ---- */

static void end_delivery(const struct world *w, struct slot *s, const struct share_ack *ack)
{
    bool is_last = s->deliveries >= w->policy.deliveries_max;

    if (ack->verdict == SHARE_RENEW) {
        s->until_us = w->at.now_us + w->policy.lock_ms * (u64)1000;
        return;
    }
    *s = (struct slot){FINISHED, s->deliveries, .until_us = ack->due_us};
    if (ack->verdict == SHARE_RELEASE) s->state = is_last ? QUEUE_EXHAUSTED : QUEUE_AVAILABLE;
    if (ack->verdict == SHARE_REJECT) s->state = QUEUE_REJECTED;
    if (ack->verdict == SHARE_RETURN || ack->verdict == SHARE_DEFER) {
        s->state = QUEUE_AVAILABLE;
        s->deliveries--;
    }
}

static void release(struct world *w, u64 member)
{
    for (; w->next < w->at.offsets.start; w->next++) w->slots[w->next].state = FINISHED;
    for (u64 o = 0; o < w->next; o++) {
        struct slot *s = &w->slots[o];
        if (s->state == QUEUE_LOCKED && (s->until_us <= w->at.now_us || s->member == member))
            end_delivery(w, s, &(struct share_ack){.verdict = SHARE_RELEASE});
        if (s->state == QUEUE_AVAILABLE && o < w->at.offsets.start) s->state = FINISHED;
    }
}

static bool holds(const struct world *w, u64 member, u64 offset)
{
    return offset < w->next && w->slots[offset].state == QUEUE_LOCKED &&
           w->slots[offset].member == member;
}

static u64 visible_end(const struct world *w)
{
    return w->policy.flags & SHARE_READ_COMMITTED ? w->at.offsets.stable : w->at.offsets.end;
}

static bool acknowledge(struct world *w, const struct share_delivery *d)
{
    struct share_ack ack;

    for (struct reader r = reader_of(d->acks); share_ack_next(&r, &ack);)
        for (u64 o = ack.first; o < ack.end; o++)
            if (ack.verdict <= SHARE_RENEW && !holds(w, d->member, o)) return false;
    for (struct reader r = reader_of(d->acks); share_ack_next(&r, &ack);) {
        for (u64 o = ack.first; o < ack.end; o++) {
            if (holds(w, d->member, o)) end_delivery(w, &w->slots[o], &ack);
            if (ack.verdict == SHARE_SKIP && o == w->next && o < visible_end(w))
                w->slots[w->next++].state = FINISHED;
            if (ack.verdict == SHARE_DEFER && o == w->next && o < visible_end(w))
                w->slots[w->next++] = (struct slot){QUEUE_AVAILABLE, .until_us = ack.due_us};
        }
    }
    return true;
}

/* Appends each acquired offset and its delivery count. */
static void acquire(struct world *w, const struct share_delivery *d, struct buf *out)
{
    u64 now_us = w->at.now_us, locked = count_of(w, QUEUE_LOCKED, UINT64_MAX);
    u64 in_window = locked + count_dead(w) + count_of(w, QUEUE_AVAILABLE, now_us);
    u32 left = d->acquire_max;

    for (u64 o = 0; o < visible_end(w) && left && locked < d->policy.window; o++) {
        struct slot *s = &w->slots[o];
        if (o == w->next && in_window++ >= d->policy.window) return;
        w->next = u64_max(w->next, o + 1);
        if (s->state != QUEUE_AVAILABLE || s->until_us > now_us) continue;
        bool is_last = s->deliveries && s->deliveries + 1 >= d->policy.deliveries_max;
        if (is_last && left < d->acquire_max) continue;
        if (is_last) left = 1;
        *s = (struct slot){QUEUE_LOCKED, (u16)(s->deliveries + 1), d->member,
                           now_us + d->policy.lock_ms * (u64)1000};
        buf_append_u64(out, o);
        buf_append_u16(out, s->deliveries);
        left--, locked++;
    }
}

/* ---- Steps. False: the queue differs from the model ---- */

/* Mostly runs of offsets that the member holds. */
static void choose_acks(struct world *w, u64 member, struct buf *out)
{
    for (u64 o = 0, end; o < OFFSETS; o = end) {
        end = o + 1;
        if (holds(w, member, o) ? !below(w, 3) : below(w, o == w->next ? 20 : 600) != 0) continue;
        while (end < OFFSETS && (holds(w, member, end) ? below(w, 4) : !below(w, 50))) end++;
        u8 verdict = (u8)below(w, SHARE_VERDICTS);
        u64 due_us = verdict == SHARE_DEFER ? w->at.now_us + below(w, 9000) : 0;
        share_ack_append(&(struct share_ack){o, end, verdict, due_us}, out);
    }
}

static bool deliver(struct world *w)
{
    struct buf acks = {0}, reply = {0}, wanted = {0}, found = {0};
    struct share_delivery d = {1 + below(w, MEMBERS), w->policy, .acquire_max = (u32)below(w, 12)};
    struct share_acquired range;

    choose_acks(w, d.member, &acks);
    d.acks = buf_str(&acks);
    if (!below(w, 12)) d.policy.flags |= SHARE_CLOSES;
    release(w, 0);
    buf_append_u8(&wanted, acknowledge(w, &d));
    if (d.policy.flags & SHARE_CLOSES)
        release(w, d.member);
    else
        acquire(w, &d, &wanted);

    /* A broker would log entries in a loop if the outlook promised what no entry acquires. */
    u64 ready = queue_outlook(topic_queues_find(&w->queues, STR("g")), &w->policy, &w->at).ready;
    bool only_acquires = d.acquire_max && !acks.len && !(d.policy.flags & SHARE_CLOSES);
    if (only_acquires && ready != UINT64_MAX && !w->at.offsets.start)
        CHECK_EQ(ready > 0, wanted.len > 1);

    struct topic_request request = {TOPIC_SHARE, .share = {STR("g"), .delivery = d}};
    CHECK_EQ(topic_queues_apply(&w->queues, &request, &w->at, &reply), TOPIC_OK);
    struct reader r = reader_of(buf_str(&reply));
    for (buf_append_u8(&found, reader_u8(&r)); share_acquired_next(&r, &range);) {
        for (u64 o = range.first; o < range.end; o++) {
            buf_append_u64(&found, o);
            buf_append_u16(&found, range.deliveries);
        }
    }
    bool is_same = str_equal(buf_str(&found), buf_str(&wanted));
    buf_done(&acks), buf_done(&reply), buf_done(&wanted), buf_done(&found);
    return is_same;
}

/* A batch stays the same until its outcome is known, and holds only dead records. */
static bool step_dead_letters(struct world *w)
{
    struct share_dead_letters before = w->pending, *after = &w->pending;
    struct share_dead_step step = {(u8)below(w, SHARE_DEAD_OUTCOMES),
                                   before.producer_id,
                                   before.sequence + (u32)!below(w, 5),
                                   {{1}, .producer_id = ++w->producers, .count = 3}};
    bool is_known = before.count && step.outcome && step.sequence == before.sequence;
    bool is_written = is_known && step.outcome == SHARE_DEAD_WRITTEN;
    struct buf reply = {0};

    topic_queues_apply(
        &w->queues, &(struct topic_request){TOPIC_DEAD_LETTERS, .share = {STR("g"), .dead = step}},
        &w->at, &reply);
    struct reader r = reader_of(buf_str(&reply));
    share_dead_letters_read(&r, after);
    buf_done(&reply);
    for (u32 i = 0; is_written && i < before.count; i++)
        w->slots[before.first + i].state = FINISHED;
    for (u32 i = 0; i < after->count; i++)
        if (w->slots[after->first + i].state !=
            (after->was_rejected ? QUEUE_REJECTED : QUEUE_EXHAUSTED))
            return false;
    if (is_written)
        return after->producer_id == before.producer_id &&
               after->sequence == before.sequence + before.count;
    if (is_known) return after->producer_id == w->producers && !after->sequence;
    if (!before.count) return !after->count == !count_dead(w);
    return after->producer_id == before.producer_id && after->sequence == before.sequence &&
           after->first == before.first && after->count == before.count;
}

struct stored_rows {
    struct topic_rows rows;
    struct cold_store cold;
};

static struct topic_queues new_queues(void)
{
    struct stored_rows *s = mem_zalloc(sizeof *s);

    s->cold = cold_store_new();
    s->rows = (struct topic_rows){{s->cold.store, STORE_LOCAL_TABLE, OK}, .page_rows = 1};
    return (struct topic_queues){.rows = &s->rows};
}

static void free_queues(struct topic_queues *t)
{
    topic_queues_clear(t);
    cold_store_free(&CONTAINER_OF(t->rows, struct stored_rows, rows)->cold);
    mem_free(t->rows);
}

static str row_of(const struct topic_queues *t)
{
    str row;

    CHECK(row_table_get(&t->rows->table, STR("qg"), &row));
    return row;
}

static void restart(struct world *w)
{
    topic_queues_clear(&w->queues);
    topic_queues_read(&w->queues);
}

static void pass_time(struct world *w)
{
    struct topic_offsets *o = &w->at.offsets;

    w->at.now_us += below(w, 2000);
    o->end = u64_min(OFFSETS, o->end + below(w, 4));
    o->stable += below(w, o->end - o->stable + 1);
    if (!below(w, 30)) o->start += below(w, o->stable - o->start + 1);
}

static bool summary_agrees(const struct world *w)
{
    struct share_summary s = queue_summary(topic_queues_find(&w->queues, STR("g")), &w->at);
    u64 available = count_of(w, QUEUE_AVAILABLE, UINT64_MAX);
    u64 fresh = w->at.offsets.end - u64_max(w->next, w->at.offsets.start);

    return s.locked == count_of(w, QUEUE_LOCKED, UINT64_MAX) && s.dead == count_dead(w) &&
           s.delayed == available - count_of(w, QUEUE_AVAILABLE, w->at.now_us) &&
           s.depth == s.locked + s.dead + available + fresh;
}

static bool agrees(u64 seed)
{
    struct world w = {.queues = new_queues(), .at.now_us = 1};
    bool is_same = true;

    prng_init(&w.rng, seed, 0);
    w.policy = (struct share_policy){(u8)(seed % 2), (u16)(1 + seed % 3), (u32)(1 + seed % 7),
                                     .window = (u32)(1 + seed % 23)};
    CHECK_EQ(topic_queues_begin(&w.queues, STR("g")), TOPIC_OK);
    for (u32 i = 0; i < STEPS && is_same; i++) {
        u64 choice = below(&w, 10);
        if (choice < 3) pass_time(&w);
        if (choice == 3) restart(&w);
        if (!below(&w, 100)) w.policy.flags ^= SHARE_READ_COMMITTED;
        is_same = (choice < 8 ? deliver(&w) : step_dead_letters(&w)) && summary_agrees(&w);
    }
    free_queues(&w.queues);
    return is_same;
}

TEST(queue, agrees_with_the_model)
{
    for (u64 seed = 1; seed <= SEEDS; seed++) CHECK(agrees(seed));
}

TEST(queue, of_one_group_too_many_is_refused)
{
    struct topic_queues queues = new_queues();
    u8 name = 0;

    for (; name < SHARE_QUEUES_MAX; name++)
        CHECK_EQ(topic_queues_begin(&queues, str_from(&name, 1)), TOPIC_OK);
    CHECK_EQ(topic_queues_begin(&queues, str_from(&name, 1)), TOPIC_TOO_MANY_QUEUES);
    struct topic_request delete = {TOPIC_RESET_QUEUE, .share = {STR("a"), .start = SHARE_FROM_END}};
    CHECK_EQ(topic_queues_apply(&queues, &delete, &(struct queue_context){0}, NULL), TOPIC_OK);
    CHECK_EQ(topic_queues_begin(&queues, str_from(&name, 1)), TOPIC_OK);
    free_queues(&queues);
}

TEST(queue, is_restored_from_the_pieces_of_its_row_even_if_they_repeat)
{
    struct topic_queues source = new_queues(), target = new_queues();
    struct buf acks = {0}, reply = {0}, piece = {0};
    struct queue_context at = {.offsets.end = 40000};
    u32 pieces = 0;

    for (u64 o = 0; o < at.offsets.end; o++)
        share_ack_append(&(struct share_ack){o, o + 1, SHARE_DEFER, o + 1}, &acks);
    CHECK_EQ(topic_queues_begin(&source, STR("g")), TOPIC_OK);
    struct topic_request defer = {TOPIC_SHARE,
                                  .share = {STR("g"), .delivery = {1, .acks = buf_str(&acks)}}};
    CHECK_EQ(topic_queues_apply(&source, &defer, &at, &reply), TOPIC_OK);
    for (; topic_queue_row_piece(row_of(&source), pieces, &piece); pieces++, buf_clear(&piece))
        for (u32 i = 0; i < 2; i++)
            CHECK(topic_queues_restore(&target, STR("qg"), buf_str(&piece)));
    CHECK(pieces == 3 && str_equal(row_of(&target), row_of(&source)));
    buf_done(&acks), buf_done(&reply), buf_done(&piece);
    free_queues(&source);
    free_queues(&target);
}

/* Another partition would refuse the producer's sequence, or take it for a repetition. */
TEST(dead_letters, get_a_new_producer_in_another_topic_or_partition)
{
    for (u8 i = 0; i < 4; i++) {
        u8 topic = i & 1, partition = i >> 1;
        struct topic_queue q = {.next = 2, .ranges = {.count = 1, .cap = 1}};
        struct share_dead_step step = {.next = {{1}, .producer_id = 7, .count = 1}};

        q.ranges.at = mem_zalloc(sizeof *q.ranges.at);
        *q.ranges.at = (struct queue_range){0, 2, .deliveries = 1, .state = QUEUE_REJECTED};
        queue_step_dead_letters(&q, &step, 1);
        step = (struct share_dead_step){SHARE_DEAD_WRITTEN, 7, 0, {{1}, partition, 8, .count = 1}};
        step.next.topic[15] = topic;
        queue_step_dead_letters(&q, &step, 1);
        CHECK(q.dead.first == 1 && q.dead.count == 1);
        CHECK(q.dead.topic[15] == topic && q.dead.partition == partition);
        CHECK(q.dead.producer_id == (i ? 8 : 7) && q.dead.sequence == (i ? 0 : 1));
        mem_free(q.ranges.at);
    }
}

TEST_MAIN(RUN(queue, agrees_with_the_model), RUN(queue, of_one_group_too_many_is_refused),
          RUN(queue, is_restored_from_the_pieces_of_its_row_even_if_they_repeat),
          RUN(dead_letters, get_a_new_producer_in_another_topic_or_partition))
