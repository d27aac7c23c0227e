/* From level 4 on, no table of a partition has a limit, and an entry's work does not grow with them.
 * LONG=1 runs a million producers, aborted transactions and delayed records. */
#include "model/topic/testing/restore.h"
#include "model/topic/topic_internal.h"
#include "storage/store/testing/lost_rows.h"

#include <stdlib.h>

static u64 size_or(u64 usual)
{
    const char *is_long = getenv("LONG");

    return is_long && *is_long ? 1001000 : usual;
}

static struct fixture *at_level_4(struct topic_options options)
{
    struct fixture *f = fixture_new(1, options);

    f->apply_ver = ENTRY_APPLY_VER_3;
    return f;
}

static struct topic_reply send(struct fixture *f, u64 id, u64 serial)
{
    struct kafka_batch header = {.producer_id = (i64)id,
                                 .attributes = serial ? KAFKA_BATCH_TRANSACTIONAL : 0};

    return fixture_send(f, (struct topic_produce){.serial = serial}, header,
                        &(struct kafka_record){.timestamp = (i64)f->now_ms}, 1);
}

static u64 rows_scanned(const struct fixture *f)
{
    return store_stats(f->cold.store)->rows_scanned;
}

static void maintain_by_pages(struct fixture *f)
{
    f->checks.is_off = true;
    for (u64 before = rows_scanned(f); fixture_maintain(f); before = rows_scanned(f))
        CHECK(rows_scanned(f) - before <= 2 * (u64)(TOPIC_PAGE_ROWS + 1));
    CHECK_OK(f->m->ops->check(f->m));
}

TEST(producers, beyond_the_old_limit_stay_on_disk_and_repeat_nothing)
{
    struct fixture *f = at_level_4((struct topic_options){0});
    u64 count = size_or(TOPIC_PRODUCERS_MAX + 1000);

    for (u64 id = 0; id < count; id++) {
        CHECK_EQ(send(f, id, 0).status, TOPIC_OK);
        if (id % 4096) continue;
        CHECK(store_memory_bytes(f->cold.store) < MIB);
        fixture_delete_records(f, TOPIC_END_OFFSET);
        fixture_checkpoint(f);
    }
    fixture_checkpoint(f);
    u64 before = rows_scanned(f);
    CHECK_OK(f->m->ops->state_decode(f->m, buf_str(&f->state)));
    CHECK_EQ(rows_scanned(f), before);
    for (u64 id = 0; id < count; id += 97) {
        struct topic_produced again = send(f, id, 0).produced;
        CHECK(again.is_duplicate && again.base_offset == id);
    }
    CHECK_EQ(f->blocking_reads, 0);

    f->now_ms += 2 * TOPIC_DAY_MS;
    CHECK_EQ(send(f, count, 1).status, TOPIC_OK);
    struct reader listed =
        fixture_ask(f, (struct topic_request){.kind = TOPIC_PRODUCERS}).producers;
    struct topic_producer_info info = {0};
    for (u32 i = 0; i <= TOPIC_PRODUCERS_MAX; i++) CHECK(topic_producer_info_next(&listed, &info));
    CHECK_EQ(info.id, count);
    maintain_by_pages(f);
    CHECK_EQ(fixture_describe(f).stats.producers, 1);
    fixture_free(f);
}

TEST(limits, end_with_the_first_entry_of_level_4)
{
    struct fixture *f = fixture_new(1,
                                    (struct topic_options){.producers_max = 2, .aborted_max = 1});

    send(f, 1, 1);
    send(f, 2, 1);
    fixture_mark(f, (struct topic_marker){1, .serial = 1});
    CHECK_EQ(send(f, 3, 0).status, TOPIC_TOO_MANY_PRODUCERS);
    CHECK_EQ(send(f, 3, 1).status, TOPIC_TOO_MANY_ABORTS);
    f->apply_ver = ENTRY_APPLY_VER_3;
    CHECK_EQ(send(f, 3, 1).status, TOPIC_OK);
    fixture_restart(f);
    fixture_checkpoint(f);
    fixture_restart(f);
    CHECK_EQ(fixture_describe(f).offsets.stable, 1);
    fixture_free(f);
}

TEST(aborted, ranges_are_listed_from_disk_and_dropped_by_pages)
{
    struct fixture *f = at_level_4((struct topic_options){.aborted_max = 10});
    u64 count = size_or(1000);

    for (u64 id = 0; id < count; id++) {
        CHECK_EQ(send(f, id, 1).status, TOPIC_OK);
        fixture_mark(f, (struct topic_marker){id, .serial = 1});
        if (id % (count / 50) == 0) fixture_checkpoint(f);
    }
    str listed =
        fixture_fetch(f, count, 1, TOPIC_READ_COMMITTED | TOPIC_AT_LEAST_ONE).fetched.aborted;
    CHECK(listed.len == TOPIC_ABORTED_BYTES && get_u64(listed.at) == count / 2);
    fixture_delete_records(f, 2 * count - 2);
    CHECK_EQ(fixture_describe(f).stats.aborted_transactions, count - TOPIC_PAGE_ROWS);
    maintain_by_pages(f);
    CHECK_EQ(fixture_describe(f).stats.aborted_transactions, 1);
    fixture_free(f);
}

/* ---- Delayed records ---- */

static const struct share_policy policy = {.deliveries_max = 5, .lock_ms = 1000, .window = 7};

static void append(struct fixture *f, u32 count)
{
    struct kafka_record *records = mem_zalloc_array(count, sizeof *records);

    CHECK_EQ(fixture_produce(f, KAFKA_BATCH_NO_PRODUCER, records, count, false).status, TOPIC_OK);
    mem_free(records);
}

/* Consumes the acknowledgements, and returns the acquired ranges. */
static struct reader deliver(struct fixture *f, struct buf *acks, u32 acquire_max)
{
    struct share_request request = {STR("g"), .delivery = {1, policy, acquire_max, buf_str(acks)}};
    struct reader body =
        fixture_ask(f, (struct topic_request){TOPIC_SHARE, .share = request}).share;

    CHECK(reader_u8(&body));
    buf_done(acks);
    return body;
}

static void reset(struct fixture *f, u64 start)
{
    fixture_ask(f, (struct topic_request){TOPIC_RESET_QUEUE, .share = {STR("g"), .start = start}});
}

static struct share_summary summary(struct fixture *f)
{
    struct reader all = fixture_ask(f, (struct topic_request){.kind = TOPIC_QUEUES}).share;
    struct share_summary s;

    CHECK(share_summary_next(&all, &s));
    return s;
}

TEST(delayed, records_hold_back_no_other_and_leave_memory)
{
    struct fixture *f = at_level_4((struct topic_options){0});
    u64 count = size_or(70000), due_us = (f->now_ms + TOPIC_DAY_MS) * 1000;
    struct share_acquired urgent;
    struct buf acks = {0};

    reset(f, 0);
    for (u64 o = 0; o < count; o++) {
        share_ack_append(&(struct share_ack){o, o + 1, SHARE_DEFER, due_us + o}, &acks);
        if (o % 1000 < 999) continue;
        append(f, 1000);
        deliver(f, &acks, 0);
    }
    fixture_checkpoint(f);
    fixture_restart(f);
    append(f, 1);
    struct reader acquired = deliver(f, &acks, 5);
    CHECK(share_acquired_next(&acquired, &urgent) && urgent.first == count);
    CHECK(CONTAINER_OF(f->m, struct topic, base)->queues.items->ranges.count <=
          2 * TOPIC_PAGE_ROWS);
    CHECK(summary(f).delayed == count && summary(f).start == 0);
    reset(f, SHARE_FROM_END);
    fixture_checkpoint(f);
    CHECK_EQ(fixture_stored_rows(f), 0);
    fixture_free(f);
}

static struct fixture *move_by_backup(struct fixture *f)
{
    struct buf records = back_up(f);
    struct target t = target_new(f->options);
    struct fixture *restored = t.f;

    restored->now_ms = f->now_ms;
    restored->apply_ver = f->apply_ver;
    CHECK(restore(&t, buf_str(&records), true));
    t.f = f;
    target_done(&t);
    buf_done(&records);
    return restored;
}

/* As a broker does, logs entries only while the outlook promises something. A delivery clears `due_ms`. */
static void drain(struct fixture *f, u64 *due_ms)
{
    struct buf acks = {0};

    while (acks.len || topic_machine_outlook(f->m, STR("g"), &policy, f->now_ms * 1000).ready) {
        struct reader acquired = deliver(f, &acks, 5);
        for (struct share_acquired a; share_acquired_next(&acquired, &a);) {
            share_ack_append(&(struct share_ack){a.first, a.end, .verdict = SHARE_ACCEPT}, &acks);
            for (u64 o = a.first; o < a.end; due_ms[o++] = 0)
                CHECK(due_ms[o] && due_ms[o] <= f->now_ms && a.deliveries == 1);
        }
    }
}

static void run_delays(u64 seed)
{
    enum { EACH = 10, ROUNDS = 12 };
    struct fixture *f = fixture_new(seed, (struct topic_options){.page_rows = 1 + (u32)seed % 4});
    u64 due_ms[EACH * ROUNDS], start = 0, end = 0;
    struct buf acks = {0};
    struct prng random;

    prng_init(&random, seed, 0);
    reset(f, 0);
    for (u32 round = 0; round < ROUNDS || summary(f).depth; round++) {
        u64 choice = prng_below(&random, 12), waiting = 0;
        if (round == seed % 5) f->apply_ver = ENTRY_APPLY_VER_3;
        for (u32 i = 0; i < EACH && round < ROUNDS; i++, end++) {
            due_ms[end] = f->now_ms + 1 + prng_below(&random, 1000);
            share_ack_append(&(struct share_ack){end, end + 1, SHARE_DEFER, due_ms[end] * 1000},
                             &acks);
        }
        if (acks.len) append(f, EACH);
        if (choice == 0)
            start = fixture_delete_records(f, prng_below(&random, end / 2)).offsets.start;
        deliver(f, &acks, 0);
        if (choice > 7) fixture_checkpoint(f);
        if (choice % 4 == 1) fixture_restart(f);
        if (choice == 2 && round % 3 == 0) f = move_by_backup(f);
        f->now_ms += prng_below(&random, choice == 3 ? 700 : 70);
        f->blocking_reads = 0;
        drain(f, due_ms);
        CHECK_EQ(f->blocking_reads, 0);
        for (u64 o = start; o < end; waiting += due_ms[o++] != 0)
            CHECK(!due_ms[o] || due_ms[o] > f->now_ms);
        CHECK(start ? summary(f).depth >= waiting : summary(f).depth == waiting);
    }
    for (u64 o = start; o < end; o++) CHECK(!due_ms[o]);
    fixture_free(f);
}

TEST(delayed, records_come_once_and_on_time_through_restarts_backups_and_an_upgrade)
{
    for (u64 seed = 0; seed < 20; seed++) run_delays(seed);
}

TEST(loss, of_any_rows_leaves_totals_and_indexes_that_fit_the_rest)
{
    struct lost_rows lost = {0};

    do {
        struct fixture *f = at_level_4((struct topic_options){.page_rows = 1});
        struct buf acks = {0};
        reset(f, 0);
        for (u64 id = 0; id < 3; id++) {
            send(f, id, 1);
            share_ack_append(
                &(struct share_ack){id, id + 1, SHARE_DEFER, (f->now_ms + 1 + id) * 1000}, &acks);
        }
        fixture_mark(f, (struct topic_marker){0, .serial = 1});
        deliver(f, &acks, 0);
        fixture_checkpoint(f);
        lose_rows(f->cold.kvs, f->cold.store, &lost);
        CHECK_OK(f->m->ops->state_decode(f->m, buf_str(&f->state)));
        CHECK(store_has_read_gap(f->cold.store));
        CHECK_OK(f->m->ops->loss.recount(f->m));
        fixture_checkpoint(f);
        CHECK_OK(store_clear_gaps(f->cold.store));
        fixture_restart(f);
        CHECK_OK(f->m->ops->check(f->m));
        f->now_ms += 10;
        deliver(f, &acks, 5);
        CHECK_EQ(summary(f).delayed, 0);
        fixture_free(f);
    } while (lost_rows_next(&lost));
}

TEST_MAIN(RUN(loss, of_any_rows_leaves_totals_and_indexes_that_fit_the_rest),
          RUN(producers, beyond_the_old_limit_stay_on_disk_and_repeat_nothing),
          RUN(limits, end_with_the_first_entry_of_level_4),
          RUN(aborted, ranges_are_listed_from_disk_and_dropped_by_pages),
          RUN(delayed, records_hold_back_no_other_and_leave_memory),
          RUN(delayed, records_come_once_and_on_time_through_restarts_backups_and_an_upgrade))
