/* From level 4 on, only active groups and transactions have a limit and stay in memory. LONG=1 runs
 * 100,000 abandoned groups and transactional ids. */
#include "base/testing/test.h"
#include "model/coordinator/testing/transactions.h"

#include <stdlib.h>

#define LIMIT (64 * KIB)

static u32 abandoned_count(void)
{
    const char *is_long = getenv("LONG");

    return is_long && *is_long ? 100000 : 1500;
}

static struct coordinator *state_of(struct fixture *f)
{
    return CONTAINER_OF(f->m, struct coordinator, base);
}

static struct fixture *with_small_limit(void)
{
    struct fixture *f = fixture_new();

    f->apply_ver = ENTRY_APPLY_VER_3;
    f->options.cache_bytes = LIMIT;
    fixture_fail_over(f);
    CHECK_EQ(commit(f, OUTSIDER, 42), COORDINATOR_OK);
    coordinator_machine_set_limit(f->m, LIMIT);
    fixture_pass(f, 1);
    return f;
}

static void abandon_many(struct fixture *f)
{
    struct coordinator_offset offset = {.partition = coordinator_partition_of(f->topics[1].id, 0)};
    struct buf record = {0};
    char id[ID_BYTES];

    coordinator_offset_append(&offset, &record);
    for (u32 i = 0; i < abandoned_count(); i++) {
        (void)snprintf(id, sizeof id, "job-%u", i);
        struct coordinator_request r = {COORDINATOR_COMMIT, str_of(id), .epoch = -1,
                                        .commit = {buf_str(&record), .retention_ms = RETENTION_MS}};
        CHECK_EQ(fixture_write(f, r), COORDINATOR_OK);
        r.kind = COORDINATOR_INIT_PRODUCER;
        r.transaction = (struct coordinator_transaction){
            {-1, -1}, .spare_id = i, .retention_ms = RETENTION_MS};
        CHECK_EQ(fixture_write(f, r), COORDINATOR_OK);
        CHECK(state_of(f)->cached_bytes <= LIMIT && !state_of(f)->row_count);
        if (i % 1000 == 0) cold_store_checkpoint(&f->cold, OK);
    }
    cold_store_checkpoint(&f->cold, OK);
    buf_done(&record);
}

/* As a broker does, lists all pages and forgets topic "b" in each. Returns the groups with offsets. */
static u32 list_and_forget(struct fixture *f)
{
    str from = str_copy(STR("a"));
    u32 count = 0;

    while (from.len) {
        fixture_read(f, (struct coordinator_request){COORDINATOR_LIST, from, .with_offsets = true});
        for (struct coordinator_listed g; coordinator_listed_next(&f->reply.body, &g);)
            count += g.offsets.len > 0;
        str next = str_copy(f->reply.member);
        fixture_write(
            f, (struct coordinator_request){COORDINATOR_FORGET_TOPIC, from, .forget = {{2}, 9}});
        str_free(&from);
        from = next;
    }
    str_free(&from);
    return count;
}

TEST(abandoned, groups_and_ids_refuse_nobody_and_expire_from_disk)
{
    struct fixture *f = with_small_limit();

    abandon_many(f);
    u64 scanned = store_stats(f->cold.store)->rows_scanned;
    fixture_fail_over(f);
    CHECK_EQ(store_stats(f->cold.store)->rows_scanned, scanned);
    CHECK_EQ(join(f, &(struct client){0}), COORDINATOR_OK);
    CHECK_EQ(committed(f), 42);
    CHECK_EQ(list_and_forget(f), abandoned_count() + 1);
    CHECK_EQ(list_and_forget(f), 1);
    cold_store_checkpoint(&f->cold, OK);
    for (u32 looks = 0; state_of(f)->bytes; looks++) {
        CHECK(looks < abandoned_count() / 10);
        fixture_pass(f, 600000);
        cold_store_fetch(&f->cold);
        if (looks % 256 == 255) cold_store_checkpoint(&f->cold, OK);
    }
    CHECK_EQ(f->blocking_reads, 0);
    fixture_free(f);
}

TEST(limit, holds_for_active_groups_until_the_leader_logs_a_higher_one)
{
    struct fixture *f = with_small_limit();

    while (join(f, &(struct client){0}) == COORDINATOR_OK) continue;
    fixture_fail_over(f);
    coordinator_machine_set_limit(f->m, 2 * LIMIT);
    CHECK_EQ(join(f, &(struct client){0}), COORDINATOR_FULL);
    fixture_pass(f, 1);
    CHECK_EQ(join(f, &(struct client){0}), COORDINATOR_OK);
    fixture_free(f);
}

TEST(transaction, of_level_3_times_out_after_the_upgrade_and_a_failover)
{
    struct fixture *f = fixture_new();
    struct producer p = started(f, false);

    CHECK_EQ(enlist(f, &p, 0), COORDINATOR_OK);
    f->apply_ver = ENTRY_APPLY_VER_3;
    CHECK_EQ(commit(f, OUTSIDER, 1), COORDINATOR_OK);
    cold_store_checkpoint(&f->cold, OK);
    fixture_fail_over(f);
    fixture_pass(f, TRANSACTION_MS + 1);
    CHECK_EQ(described(f).state, TRANSACTION_ABORTING);
    CHECK_EQ(complete(f, p.serial), COORDINATOR_OK);
    CHECK_EQ(state_of(f)->active_bytes, 0);
    fixture_free(f);
}

TEST_MAIN(RUN(abandoned, groups_and_ids_refuse_nobody_and_expire_from_disk),
          RUN(limit, holds_for_active_groups_until_the_leader_logs_a_higher_one),
          RUN(transaction, of_level_3_times_out_after_the_upgrade_and_a_failover))
