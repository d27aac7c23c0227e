/* What the random requests of model_test.c do not reach. */
#include "model/mvcc/testing/fixture.h"
#include "storage/store/testing/lost_rows.h"

#include <stdio.h>

static void put_many(struct fixture *f, u32 count, str value, i64 lease)
{
    char key[16];

    for (u32 i = 0; i < count; i++) {
        (void)snprintf(key, sizeof key, "k%06u", i);
        CHECK_EQ(put_leased(f, key, value, lease), MVCC_OK);
    }
}

/* ---- History ---- */

TEST(history, an_old_version_is_found_in_a_logarithmic_number_of_reads)
{
    struct fixture f;

    fixture_init(&f);
    for (u32 i = 0; i < 5000; i++) put(&f, "k", "v");
    for (u64 revision = 2; revision <= 5001; revision += 7) {
        u64 before = store_stats(f.store)->hits;
        CHECK_EQ(get(&f, "k", revision).version, revision - 1);
        CHECK(store_stats(f.store)->hits - before <= 2 * 13 + 3);
    }
    fixture_done(&f);
}

TEST(history, a_count_reads_no_value)
{
    static u8 large[5000];
    struct fixture f;
    struct mvcc_result result;

    fixture_init(&f);
    put_many(&f, 100, str_from(large, sizeof large), 0);
    fixture_restart(&f);
    mvcc_encode_range_piece(&(struct mvcc_range){.span = {STR("k"), STR("l")}, .limit = 2},
                            (struct mvcc_budget){0}, &f.body);
    CHECK_EQ(fixture_send(&f), MVCC_OK);
    CHECK(mvcc_result_next(&f.reply.body, &result));
    CHECK(result.count == 100 && result.row_count == 2);
    CHECK_EQ(store_stats(f.store)->misses, 2);
    fixture_done(&f);
}

TEST(history, a_direct_read_declines_a_row_on_disk)
{
    struct fixture f;

    fixture_init(&f);
    put(&f, "k", "v");
    fixture_restart(&f);
    mvcc_encode_txn(NULL, &f.body);
    mvcc_encode_range(&(struct mvcc_range){.span.key = STR("k")}, &f.body);
    struct entry e = {.op = ENTRY_COMMAND, .body = buf_str(&f.body)};
    buf_clear(&f.out);
    CHECK(!f.machine->ops->reads.direct(f.machine, &e, 1, 0, &f.out));
    CHECK_EQ(f.out.len, 0);
    CHECK_EQ(fixture_send(&f), MVCC_OK);
    fixture_done(&f);
}

static void fetch_rows(struct fixture *f)
{
    f->machine->ops->requests.fetch(
        f->machine, &(struct entry){.op = ENTRY_COMMAND, .body = buf_str(&f->body)});
    for (struct env_job *job; (job = store_next_fetch(f->store));) {
        job->run(job);
        CHECK(store_fetch_done(f->store, job));
    }
}

TEST(history, after_the_fetch_a_page_needs_no_blocking_read_of_values)
{
    static u8 large[5000];
    struct fixture f;

    fixture_init(&f);
    put_many(&f, 50, str_from(large, sizeof large), 0);
    fixture_restart(&f);
    get(&f, "k000049", 0); /* opens the tables */
    mvcc_encode_range_piece(&(struct mvcc_range){.span = {STR("k"), STR("l")}, .limit = 20},
                            (struct mvcc_budget){0}, &f.body);
    fetch_rows(&f);
    u64 misses = store_stats(f.store)->misses;
    CHECK_EQ(fixture_send(&f), MVCC_OK);
    CHECK_EQ(store_stats(f.store)->misses, misses);
    fixture_done(&f);
}

TEST(history, a_fetch_stays_near_the_budget_of_its_request)
{
    static u8 value[1000];
    const struct mvcc_budget budget = {.bytes_max = 4 * sizeof value};
    struct fixture f;

    fixture_init(&f);
    put_many(&f, 100, str_from(value, sizeof value), 0);
    put_many(&f, 100, str_from(value, sizeof value), 0);
    for (u32 is_range = 0; is_range < 2; is_range++) {
        fixture_restart(&f);
        get(&f, "k000099", 0); /* opens the tables */
        if (is_range)
            mvcc_encode_range_piece(&(struct mvcc_range){.span = {STR("k"), STR("l")}}, budget,
                                    &f.body);
        else
            mvcc_encode_changes(
                &(struct mvcc_changes){.from = 102, .flags = MVCC_PREVIOUS, .budget = budget},
                &f.body);
        fetch_rows(&f);
        CHECK(store_stats(f.store)->rows_fetched <= 8);
        u64 misses = store_stats(f.store)->misses;
        CHECK_EQ(fixture_send(&f), MVCC_OK);
        CHECK_EQ(store_stats(f.store)->misses, misses);
    }
    fixture_done(&f);
}

static u32 hash_at(struct fixture *f, u64 revision)
{
    struct mvcc_hash hash = {.revision = revision};
    u64 compacted;

    do {
        mvcc_encode_hash(&hash, &f->body);
        CHECK_EQ(fixture_send(f), MVCC_OK);
        CHECK_OK(mvcc_hash_decode(f->reply.body, &hash, &compacted));
    } while (hash.resume.len);
    return hash.hash;
}

TEST(history, the_hash_of_a_revision_depends_on_nothing_later)
{
    static u8 large[100 * KIB];
    struct fixture f;

    fixture_init(&f);
    put_many(&f, 25, str_from(large, sizeof large), 0);
    u32 hash = hash_at(&f, 0);
    put(&f, "k000024", "other");
    CHECK(hash_at(&f, 0) != hash);
    del(&f, "k", "l");
    CHECK_EQ(compact(&f, 26), MVCC_OK);
    fixture_maintain(&f);
    CHECK_EQ(hash_at(&f, 26), hash);
    fixture_done(&f);
}

/* ---- Limits ---- */

static enum mvcc_status changes(struct fixture *f, u64 from, u8 flags, struct mvcc_events *out)
{
    mvcc_encode_changes(&(struct mvcc_changes){.from = from, .flags = flags}, &f->body);
    if (!fixture_send(f)) CHECK_OK(mvcc_events_decode(f->reply.body, out));
    return f->reply.status;
}

/* Returns the changes that the entry removed. */
static u64 sweep_after_writes(struct fixture *f, u32 writes)
{
    mvcc_of(f)->sweep_after_us = 0;
    struct buf body = fixture_look(f, 60 * NANOS_SEC, false);

    put_many(f, writes, STR("v"), 0); /* they were in the log before the entry */
    u64 changes = mvcc_of(f)->state.changes, scanned = store_stats(f->store)->rows_scanned;
    fixture_apply(f, ENTRY_TICK, buf_str(&body));
    buf_done(&body);
    CHECK(store_stats(f->store)->rows_scanned - scanned <= 256 + 1);
    return changes - mvcc_of(f)->state.changes;
}

TEST(history, a_sweep_keeps_just_ahead_of_the_writes)
{
    struct fixture f;

    fixture_init(&f);
    for (u32 i = 0; i < 2000; i++) put(&f, "k", "v");
    mvcc_encode_compact(2000, &f.body);
    CHECK_EQ(fixture_send(&f), MVCC_OK);
    sweep_after_writes(&f, 0);
    CHECK_EQ(sweep_after_writes(&f, 100), 256);
    CHECK_EQ(sweep_after_writes(&f, 2), 150);
    CHECK_EQ(sweep_after_writes(&f, 0), 64);
    CHECK_EQ(sweep_after_writes(&f, 0), 256);
    fixture_done(&f);
}

TEST(history, a_following_reader_gets_compacted_changes_until_they_are_swept)
{
    const u8 following = MVCC_PREVIOUS | MVCC_UNSWEPT;
    struct fixture f;
    struct mvcc_events events = {0};
    struct mvcc_event event;

    fixture_init(&f);
    for (u32 i = 0; i < 3; i++) put(&f, "k", "v");
    mvcc_encode_compact(4, &f.body);
    CHECK_EQ(fixture_send(&f), MVCC_OK);
    CHECK_EQ(fixture_look(&f, 60 * NANOS_SEC, false).len, 0); /* the sweep waits */
    CHECK_EQ(changes(&f, 3, MVCC_PREVIOUS, &events), MVCC_COMPACTED);
    CHECK_EQ(changes(&f, 3, following, &events), MVCC_OK);
    for (u64 revision = 3; revision <= 4; revision++) {
        CHECK(mvcc_event_next(&events.events, &event) && event.has_previous);
        CHECK_EQ(event.previous.mod_revision, revision - 1);
    }
    fixture_maintain(&f);
    CHECK_EQ(changes(&f, 3, following, &events), MVCC_COMPACTED);
    CHECK_EQ(changes(&f, 4, following, &events), MVCC_OK);
    CHECK(mvcc_event_next(&events.events, &event) && event.has_previous);

    mvcc_revision_jump(mvcc_of(&f), 1);
    CHECK_EQ(changes(&f, 5, following, &events), MVCC_COMPACTED);
    fixture_done(&f);
}

TEST(history, without_space_a_compaction_at_the_last_delete_frees_its_values)
{
    enum { KEYS = 1500 }; /* more than one entry visits */
    struct fixture f;
    struct mvcc_events events = {0};
    struct mvcc_event event;
    char key[16];

    fixture_init(&f);
    for (u32 i = 0; i < KEYS; i++) {
        (void)snprintf(key, sizeof key, "k%u", i);
        put(&f, key, "v");
    }
    del(&f, "k", "l");
    CHECK_EQ(compact(&f, KEYS + 2), MVCC_OK);
    fixture_maintain(&f);
    CHECK_EQ(mvcc_of(&f)->state.changes, KEYS + KEYS);
    f.lacks_space = true;
    for (u32 starts = 0; starts < 2; starts++, fixture_restart(&f)) {
        fixture_maintain(&f);
        CHECK_EQ(mvcc_of(&f)->state.changes, KEYS);
    }
    CHECK_EQ(changes(&f, KEYS + 2, MVCC_PREVIOUS | MVCC_UNSWEPT, &events), MVCC_OK);
    CHECK(mvcc_event_next(&events.events, &event) && event.is_delete && !event.has_previous);
    put(&f, "k1", "old");
    CHECK_EQ(compact(&f, put(&f, "k1", "new")), MVCC_OK);
    fixture_maintain(&f);
    CHECK_EQ(mvcc_of(&f)->state.changes, 1);
    CHECK_STR(get(&f, "k1", 0).value, "new");
    check_counts(&f);
    fixture_done(&f);
}

TEST(limits, a_write_whose_reply_would_be_too_large_changes_nothing)
{
    static u8 large[MIB];
    struct fixture f;
    struct mvcc_events events = {0};

    fixture_init(&f);
    put_many(&f, MVCC_REPLY_BYTES_MAX / MIB + 2, str_from(large, sizeof large), 0);
    u64 revision = put(&f, "a", "");
    mvcc_encode_txn(NULL, &f.body);
    mvcc_encode_delete(&(struct mvcc_delete){{STR("k"), STR("l")}, MVCC_PREVIOUS}, &f.body);
    CHECK_EQ(fixture_send(&f), MVCC_REPLY_TOO_LARGE);
    CHECK_EQ(f.reply.revision, revision);

    CHECK_EQ(del(&f, "k", "l"), revision + 1);
    CHECK_EQ(changes(&f, revision, MVCC_PREVIOUS, &events), MVCC_OK);
    CHECK(events.through == revision && !events.next_sub);
    CHECK_EQ(changes(&f, revision + 1, MVCC_PREVIOUS, &events), MVCC_REPLY_TOO_LARGE);
    CHECK_EQ(changes(&f, revision + 1, MVCC_PREVIOUS | MVCC_SPLIT_REVISIONS, &events), MVCC_OK);
    CHECK(events.through == revision && events.next_sub == 1);
    fixture_done(&f);
}

TEST(limits, a_key_may_have_100_kilobytes)
{
    static char key[100 * KIB];
    struct fixture f;

    memset(key, 'k', sizeof key - 1);
    fixture_init(&f);
    CHECK_EQ(grant(&f, 1, 5), MVCC_OK);
    CHECK_EQ(put_leased(&f, key, STR("v"), 1), MVCC_OK);
    fixture_restart(&f);
    CHECK_EQ(get(&f, key, 0).key.len, sizeof key - 1);
    fixture_wait(&f, 5001);
    fixture_maintain(&f);
    CHECK_EQ(get(&f, key, 0).version, 0);
    CHECK_STR(get(&f, key, 2).value, "v");
    fixture_done(&f);
}

TEST(limits, an_entry_of_another_model_is_refused)
{
    struct fixture f;

    fixture_init(&f);
    entry_encode_command(0, (str[]){STR("SET"), STR("k"), STR("v")}, 3, &f.body);
    fixture_apply(&f, ENTRY_COMMAND, buf_str(&f.body));
    CHECK_OK(mvcc_reply_decode(buf_str(&f.out), &f.reply));
    CHECK(f.reply.status == MVCC_MALFORMED && f.reply.revision == 1);
    fixture_done(&f);
}

static void alarm_set(struct fixture *f, u8 type, bool activate)
{
    mvcc_encode_alarm((struct mvcc_alarm){7, type}, activate, &f->body);
    CHECK_EQ(fixture_send(f), MVCC_OK);
}

TEST(limits, the_space_alarm_refuses_puts_and_grants_but_no_delete)
{
    struct fixture f;

    fixture_init(&f);
    put(&f, "k", "v");
    alarm_set(&f, MVCC_ALARM_NOSPACE, true);
    fixture_restart(&f);
    CHECK_EQ(put_leased(&f, "k", STR("w"), 0), MVCC_NO_SPACE);
    CHECK_EQ(grant(&f, 1, 5), MVCC_NO_SPACE);
    CHECK_EQ(del(&f, "k", ""), 3);
    alarm_set(&f, MVCC_ALARM_NOSPACE, false);
    CHECK_EQ(put(&f, "k", "w"), 4);
    alarm_set(&f, MVCC_ALARM_CORRUPT, true);
    CHECK_EQ(put_leased(&f, "k", STR("w"), 0), MVCC_CORRUPT);
    fixture_done(&f);
}

/* ---- Fencing ---- */

static enum mvcc_status put_guarded(struct fixture *f, const char *key, const char *lock, u64 token)
{
    mvcc_encode_txn(&(struct mvcc_guard){str_of(lock), token, STR("jobs")}, &f->body);
    mvcc_encode_put(&(struct mvcc_put){.key = str_of(key)}, &f->body);
    return fixture_send(f);
}

static enum mvcc_status delete_unguarded(struct fixture *f, str key, str end)
{
    mvcc_encode_txn(&(struct mvcc_guard){.required = STR("jobs")}, &f->body);
    mvcc_encode_delete(&(struct mvcc_delete){.span = {key, end}}, &f->body);
    return fixture_send(f);
}

TEST(fence, only_the_token_of_the_oldest_key_writes)
{
    struct fixture f;

    fixture_init(&f);
    CHECK_EQ(put_guarded(&f, "k", "jobs", UINT64_MAX), MVCC_FENCED);
    u64 first = put(&f, "jobs/b", ""), second = put(&f, "jobs/a", "");
    CHECK_EQ(put_guarded(&f, "k", "jobs", second), MVCC_FENCED);
    CHECK_EQ(put_guarded(&f, "k", "jobs", first), MVCC_OK);
    del(&f, "jobs/b", "");
    CHECK_EQ(put_guarded(&f, "k", "jobs", first), MVCC_FENCED);
    CHECK_EQ(put_guarded(&f, "k", "jobs", second), MVCC_OK);
    fixture_done(&f);
}

TEST(fence, without_a_token_only_the_keys_of_the_lock_are_written)
{
    struct fixture f;

    fixture_init(&f);
    CHECK_EQ(put_guarded(&f, "jobs/1", "", 0), MVCC_OK);
    CHECK_EQ(put_guarded(&f, "jobs", "", 0), MVCC_FENCE_REQUIRED);
    CHECK_EQ(put_guarded(&f, "k", "other", put(&f, "other/1", "")), MVCC_FENCE_REQUIRED);
    CHECK_EQ(delete_unguarded(&f, STR("jobs/"), STR("\0")), MVCC_FENCE_REQUIRED);
    CHECK_EQ(delete_unguarded(&f, STR("jobs/"), STR("jobs1")), MVCC_FENCE_REQUIRED);
    CHECK_EQ(delete_unguarded(&f, STR("jobs/"), STR("jobs0")), MVCC_OK);
    fixture_done(&f);
}

/* ---- Leases ---- */

static void apply_tick(struct fixture *f, struct buf body)
{
    CHECK(body.len);
    fixture_apply(f, ENTRY_TICK, buf_str(&body));
    buf_done(&body);
}

TEST(leases, a_renewal_behind_the_leaders_look_saves_the_lease)
{
    struct fixture f;

    fixture_init(&f);
    CHECK_EQ(grant(&f, 1, 5), MVCC_OK);
    fixture_wait(&f, 5001);
    struct buf expiry = fixture_look(&f, 60 * NANOS_SEC, false);
    CHECK_EQ(renew(&f, 1), 5);
    apply_tick(&f, expiry);
    CHECK_EQ(remaining_s(&f, 1), 5);
    fixture_done(&f);
}

TEST(leases, a_new_leader_expires_nothing_for_three_seconds)
{
    struct fixture f;

    fixture_init(&f);
    CHECK_EQ(grant(&f, 1, 1), MVCC_OK);
    CHECK_EQ(remaining_s(&f, 1), MVCC_TTL_S_MIN);
    fixture_wait(&f, 60000);
    struct buf early = fixture_look(&f, 3 * NANOS_SEC - 1, false);
    CHECK_EQ(early.len, 0);
    buf_done(&early);
    apply_tick(&f, fixture_look(&f, 3 * NANOS_SEC, false));
    CHECK_EQ(remaining_s(&f, 1), -1);
    fixture_done(&f);
}

TEST(leases, corrections_of_the_clock_end_no_lease_and_prolong_none_beyond_its_ttl)
{
    struct fixture f;
    struct buf back = {0};

    fixture_init(&f);
    CHECK_EQ(grant(&f, 1, 10), MVCC_OK);
    fixture_wait(&f, 3600 * 1000);
    apply_tick(&f, fixture_look(&f, 60 * NANOS_SEC, true));
    fixture_restart(&f);
    CHECK_EQ(remaining_s(&f, 1), 10);

    entry_put_ahead(7200ULL * MICROS_SEC, &back);
    apply_tick(&f, back);
    fixture_wait(&f, 9000);
    fixture_maintain(&f);
    CHECK_EQ(remaining_s(&f, 1), 1);
    fixture_wait(&f, 1001);
    fixture_maintain(&f);
    CHECK_EQ(remaining_s(&f, 1), -1);
    fixture_done(&f);
}

/* A leader looks for maintenance ten times a second. */
static void serve(struct fixture *f, u32 ms)
{
    for (u32 i = 0; i < ms / 100; i++) {
        fixture_wait(f, 100);
        fixture_maintain(f);
    }
}

TEST(leases, an_outage_takes_at_most_a_second_and_a_restart_adds_nothing)
{
    struct fixture f;

    fixture_init(&f);
    f.apply_ver = ENTRY_APPLY_VER_3;
    CHECK_EQ(grant(&f, 1, 30), MVCC_OK);
    serve(&f, 9000);
    CHECK_EQ(remaining_s(&f, 1), 21);
    fixture_wait(&f, 60000);
    CHECK_EQ(remaining_s(&f, 1), 20);
    CHECK_EQ(grant(&f, 2, 25), MVCC_OK);
    for (u32 i = 0; i < 10; i++) {
        fixture_restart(&f);
        fixture_wait(&f, 5000);
        apply_tick(&f, fixture_look(&f, 0, true));
        CHECK_EQ(remaining_s(&f, 1), 20);
    }
    serve(&f, 19900);
    CHECK_EQ(remaining_s(&f, 1), 0);
    serve(&f, 100);
    CHECK_EQ(remaining_s(&f, 1), -1);
    CHECK_EQ(remaining_s(&f, 2), 5);
    fixture_done(&f);
}

TEST(leases, the_idle_time_before_level_4_is_no_outage)
{
    struct fixture f;

    fixture_init(&f);
    CHECK_EQ(grant(&f, 1, 30), MVCC_OK);
    fixture_wait(&f, 10000);
    CHECK_EQ(fixture_look(&f, 60 * NANOS_SEC, false).len, 0);
    f.apply_ver = ENTRY_APPLY_VER_3;
    put(&f, "k", "v");
    CHECK_EQ(remaining_s(&f, 1), 20);
    fixture_done(&f);
}

TEST(leases, many_expire_in_the_order_of_their_deadlines)
{
    enum { COUNT = 1000 };
    struct fixture f;

    fixture_init(&f);
    for (i64 i = 0; i < COUNT; i++)
        CHECK_EQ(grant(&f, i % 2 ? -i : i + 1, 2 + i * 7 % 10), MVCC_OK);
    fixture_wait(&f, 1500);
    for (u32 left = COUNT; left; left -= COUNT / 10) {
        fixture_maintain(&f);
        CHECK_EQ(summary(&f).leases, left);
        fixture_wait(&f, 1000);
    }
    fixture_done(&f);
}

TEST(leases, a_long_revoke_pauses_and_makes_one_revision)
{
    struct fixture f;
    struct mvcc_lease_info info;

    fixture_init_with(&f, 256 * MIB, 100);
    CHECK_EQ(grant(&f, 0, MVCC_TTL_S_MAX + 1), MVCC_TTL_TOO_LARGE);
    CHECK_EQ(grant(&f, 0, MVCC_TTL_S_MAX), MVCC_OK);
    CHECK_OK(mvcc_lease_info_decode(f.reply.body, &info));
    CHECK(info.id > 0 && remaining_s(&f, info.id) == MVCC_TTL_S_MAX);
    put_many(&f, 1000, STR("v"), info.id);
    mvcc_encode_lease_revoke(info.id, &f.body);
    CHECK_EQ(fixture_send(&f), MVCC_OK);
    CHECK(f.reply.revision == 1002 && f.pauses == 9);
    CHECK_EQ(summary(&f).keys, 0);
    check_counts(&f);
    fixture_done(&f);
}

/* ---- Retention ---- */

static void set_retention(struct fixture *f, struct keep_past set)
{
    f->machine->ops->history->keep(f->machine, &set, &f->body);
    CHECK(f->body.len);
    fixture_apply(f, ENTRY_HISTORY, buf_str(&f->body));
    buf_clear(&f->body);
    f->machine->ops->history->keep(f->machine, &set, &f->body);
    CHECK_EQ(f->body.len, 0);
}

TEST(retention, keeps_the_last_revisions_and_at_most_a_tenth_more)
{
    struct fixture f;

    fixture_init(&f);
    set_retention(&f, (struct keep_past){.revisions = 50, .changed = 1});
    for (u32 i = 0; i < 300; i++) {
        u64 revision = put(&f, "k", "v");
        fixture_maintain(&f);
        u64 kept = revision - summary(&f).compacted;
        CHECK(kept >= u64_min(revision, 50) && kept <= 55);
    }
    CHECK(summary(&f).changes <= 57);
    fixture_done(&f);
}

TEST(retention, keeps_its_time_across_restarts_and_then_compacts_an_idle_keyspace)
{
    struct fixture f;

    fixture_init(&f);
    set_retention(&f, (struct keep_past){.window_us = 100ULL * MICROS_SEC, .changed = 1});
    for (u32 second = 0; second < 500; second++) {
        u64 revision = second < 300 ? put(&f, "k", "v") : 301;
        fixture_maintain(&f);
        u64 kept = revision - summary(&f).compacted;
        CHECK(second >= 300 || (kept >= u64_min(revision, 100) && kept <= 111));
        if (second % 37 == 0) fixture_restart(&f);
        fixture_wait(&f, 1000);
    }
    CHECK_EQ(summary(&f).compacted, 301);
    CHECK(!f.machine->ops->maintenance->is_possible(f.machine));
    fixture_done(&f);
}

/* ---- Loads and losses ---- */

static enum mvcc_status load(struct fixture *f, enum mvcc_load_kind kind, struct mvcc_row row)
{
    mvcc_encode_load(&f->body);
    mvcc_encode_load_record(kind, &row, &f->body);
    return fixture_send(f);
}

static struct mvcc_records export_piece(struct fixture *f, struct mvcc_export at)
{
    struct mvcc_records records;

    mvcc_encode_export(&at, &f->body);
    CHECK_EQ(fixture_send(f), MVCC_OK);
    CHECK_OK(mvcc_records_decode(f->reply.body, &records));
    return records;
}

TEST(export, a_later_piece_has_the_revision_of_the_first)
{
    struct fixture f;

    fixture_init(&f);
    put(&f, "a", "1");
    put(&f, "b", "old");
    struct mvcc_export rest = {export_piece(&f, (struct mvcc_export){0}).next.revision, STR("b")};
    put(&f, "b", "new");
    u64 last = put(&f, "c", "new");
    struct mvcc_records records = export_piece(&f, rest);
    CHECK_EQ(records.next.revision, rest.revision);
    CHECK_EQ(records.count, 1);
    CHECK(memmem(records.bytes.at, records.bytes.len, "old", 3));
    CHECK_EQ(compact(&f, last), MVCC_OK);
    mvcc_encode_export(&rest, &f.body);
    CHECK_EQ(fixture_send(&f), MVCC_COMPACTED);
    fixture_done(&f);
}

TEST(export, delays_the_sweep_until_its_end_a_timeout_or_a_full_disk)
{
    enum { FINISHED, ABANDONED, DISK_FULL, ENDINGS };
    u8 *large = mem_zalloc(MVCC_PIECE_BYTES);

    for (u32 ending = 0; ending < ENDINGS; ending++) {
        struct fixture f;
        fixture_init(&f);
        CHECK_EQ(put_leased(&f, "a", str_from(large, MVCC_PIECE_BYTES), 0), MVCC_OK);
        struct mvcc_export rest = {put(&f, "b", "old"), STR("b")};
        CHECK(export_piece(&f, (struct mvcc_export){0}).next.resume.len);
        del(&f, "b", "");
        CHECK_EQ(compact(&f, put(&f, "c", "new")), MVCC_OK);
        fixture_maintain(&f);
        CHECK(mvcc_sweep_is_due(mvcc_of(&f)));

        if (ending == FINISHED) {
            str records = export_piece(&f, rest).bytes;
            CHECK(memmem(records.at, records.len, "old", 3));
        }
        if (ending == ABANDONED) fixture_wait(&f, 31000);
        f.lacks_space = ending == DISK_FULL;
        fixture_maintain(&f);
        CHECK(!mvcc_sweep_is_due(mvcc_of(&f)));
        mvcc_encode_export(&rest, &f.body);
        CHECK_EQ(fixture_send(&f), MVCC_COMPACTED);
        fixture_done(&f);
    }
    mem_free(large);
}

static enum mvcc_status read_piece(struct fixture *f, u64 revision, u8 flags)
{
    struct mvcc_range range = {.span = {STR("a"), STR("b")}, .revision = revision, .flags = flags};

    mvcc_encode_range_piece(&range, (struct mvcc_budget){0}, &f->body);
    return fixture_send(f);
}

TEST(range, a_held_revision_outlasts_compactions_and_the_sweep_follows_it)
{
    struct fixture f;

    fixture_init(&f);
    for (u32 i = 0; i < 100; i++) put(&f, "a", "old");
    u64 held = put(&f, "a", "held");
    for (u32 round = 0; round < 10; round++) {
        CHECK_EQ(read_piece(&f, held, MVCC_HOLDS_REVISION), MVCC_OK);
        CHECK(memmem(buf_bytes(&f.out), f.out.len, "held", 4));
        for (u32 i = 0; i < 10; i++) put(&f, "a", "new");
        CHECK_EQ(compact(&f, put(&f, "a", "new")), MVCC_OK);
        fixture_wait(&f, 1000);
        fixture_maintain(&f);
    }
    CHECK(mvcc_of(&f)->state.sweep.revision > held / 2);
    CHECK_EQ(read_piece(&f, held, 0), MVCC_COMPACTED);
    fixture_wait(&f, 5000);
    fixture_maintain(&f);
    CHECK_EQ(read_piece(&f, held, MVCC_HOLDS_REVISION), MVCC_COMPACTED);
    fixture_done(&f);
}

TEST(load, a_restore_refuses_clients_until_its_end)
{
    struct fixture f;

    fixture_init(&f);
    CHECK_EQ(load(&f, MVCC_LOAD_REVISION, (struct mvcc_row){.mod_revision = 90}), MVCC_OK);
    CHECK_EQ(load(&f, MVCC_LOAD_KEY, (struct mvcc_row){STR("k"), STR("v"), 5, 70, 3, 0}), MVCC_OK);
    fixture_restart(&f);
    CHECK(summary(&f).is_restoring);
    CHECK_EQ(compact(&f, 90), MVCC_RESTORING);
    CHECK_EQ(load(&f, MVCC_LOAD_FINISH, (struct mvcc_row){0}), MVCC_OK);
    CHECK(!summary(&f).is_restoring);
    CHECK_EQ(get(&f, "k", 0).version, 3);
    CHECK_EQ(put(&f, "k", "mine"), 91);
    fixture_done(&f);
}

TEST(load, keeps_revisions_and_may_be_repeated)
{
    struct fixture f;
    struct mvcc_events events;
    struct mvcc_row old = {STR("k"), STR("old"), 5, 70, 3, 9},
                    new = {STR("k"), STR("new"), 5, 80, 4, 0};

    fixture_init(&f);
    CHECK_EQ(load(&f, MVCC_LOAD_KEY, old), MVCC_LEASE_NOT_FOUND);
    CHECK_EQ(load(&f, MVCC_LOAD_LEASE, (struct mvcc_row){.lease = 9, .version = 5}), MVCC_OK);
    CHECK_EQ(load(&f, MVCC_LOAD_KEY, old), MVCC_OK);
    CHECK_EQ(load(&f, MVCC_LOAD_KEY, new), MVCC_OK);
    CHECK_EQ(load(&f, MVCC_LOAD_KEY, old), MVCC_OK);
    CHECK_EQ(load(&f, MVCC_LOAD_KEY, (struct mvcc_row){STR("j"), STR(""), 80, 80, 1, 0}), MVCC_OK);
    CHECK_EQ(load(&f, MVCC_LOAD_DELETE, (struct mvcc_row){STR("j"), .mod_revision = 81}), MVCC_OK);
    CHECK_EQ(get(&f, "j", 0).version, 0);
    struct mvcc_row row = get(&f, "k", 0);
    CHECK(row.create_revision == 5 && row.mod_revision == 80 && row.version == 4 && !row.lease);
    CHECK_STR(row.value, "new");
    CHECK_EQ(changes(&f, 81, 0, &events), MVCC_COMPACTED);
    CHECK_EQ(mvcc_reply_compacted(&f.reply), 82);

    fixture_wait(&f, 60000);
    fixture_maintain(&f);
    CHECK_EQ(load(&f, MVCC_LOAD_FINISH, (struct mvcc_row){.mod_revision = 90}), MVCC_OK);
    fixture_maintain(&f);
    CHECK_EQ(remaining_s(&f, 9), 5);
    CHECK_EQ(put(&f, "k", "mine"), 91);
    CHECK_EQ(get(&f, "k", 0).version, 5);
    CHECK_EQ(load(&f, MVCC_LOAD_KEY, new), MVCC_IN_USE);
    CHECK_EQ(compact(&f, put(&f, "k", "last")), MVCC_OK);
    fixture_maintain(&f);
    CHECK_EQ(summary(&f).changes, 2);
    check_counts(&f);
    fixture_done(&f);
}

TEST(loss, raises_the_revision_and_hides_a_key_without_its_value)
{
    struct fixture f;
    struct mvcc_position_key room;
    struct mvcc_events events;

    fixture_init(&f);
    u64 lost = put(&f, "a", "1"), last = put(&f, "b", "2");
    mvcc_table_delete(mvcc_of(&f), MVCC_TABLE_CHANGES,
                      mvcc_position_key((struct mvcc_position){lost, 0}, &room));
    CHECK_OK(f.machine->ops->loss.recount(f.machine));
    f.machine->ops->loss.note(f.machine, 4, &f.body);
    fixture_apply(&f, ENTRY_TICK, buf_str(&f.body));
    fixture_apply(&f, ENTRY_TICK, buf_str(&f.body)); /* a later leader may propose it again */
    buf_clear(&f.body);
    fixture_restart(&f);
    CHECK_EQ(get(&f, "a", 0).version, 0);
    CHECK_STR(get(&f, "b", 0).value, "2");
    CHECK_EQ(changes(&f, last + 1, 0, &events), MVCC_COMPACTED);
    CHECK_EQ(put(&f, "a", "3"), last + MVCC_REVISION_JUMP + 1);
    fixture_maintain(&f);
    CHECK_STR(get(&f, "a", 0).value, "3");
    fixture_done(&f);
}

static u64 load_readable_keys(struct fixture *f, struct fixture *copy)
{
    for (i64 id = 1; id <= 2; id++)
        if (remaining_s(f, id) > 0)
            CHECK_EQ(load(copy, MVCC_LOAD_LEASE, (struct mvcc_row){.lease = id, .version = 60}),
                     MVCC_OK);
    for (char key[] = "a"; key[0] <= 'd'; key[0]++) {
        struct mvcc_row row = get(f, key, 0);
        if (row.version) CHECK_EQ(load(copy, MVCC_LOAD_KEY, row), MVCC_OK);
    }
    return summary(copy).keys;
}

TEST(loss, of_any_rows_leaves_keys_that_restore_and_expire)
{
    static const u8 large[MVCC_INLINE_BYTES_MAX + 1];
    struct lost_rows lost = {0};
    struct fixture f, copy;

    do {
        fixture_init(&f);
        fixture_init(&copy);
        CHECK(!grant(&f, 1, 60) && !grant(&f, 2, 60));
        put(&f, "a", "old");
        put(&f, "d", "deleted");
        CHECK(!put_leased(&f, "a", STR("new"), 1) && !put_leased(&f, "b", STR("v"), 2));
        CHECK(!put_leased(&f, "c", str_from(large, sizeof large), 2));
        del(&f, "d", "");
        fixture_checkpoint(&f);
        lose_rows(f.kvs, f.store, &lost);
        fixture_restart(&f);
        CHECK_OK(f.machine->ops->loss.recount(f.machine));
        fixture_restart(&f);
        u64 keys = summary(&f).keys; /* a backup fails unless it finds this many */
        CHECK_EQ(load_readable_keys(&f, &copy), keys);
        CHECK(keys || lost.first < lost.last);
        fixture_wait(&f, 61000);
        fixture_maintain(&f);
        CHECK_EQ(summary(&f).keys, 0);
        fixture_done(&f);
        fixture_done(&copy);
    } while (lost_rows_next(&lost));
}

TEST_MAIN(RUN(loss, of_any_rows_leaves_keys_that_restore_and_expire),
          RUN(history, without_space_a_compaction_at_the_last_delete_frees_its_values),
          RUN(history, a_sweep_keeps_just_ahead_of_the_writes),
          RUN(history, an_old_version_is_found_in_a_logarithmic_number_of_reads),
          RUN(history, a_count_reads_no_value), RUN(history, a_direct_read_declines_a_row_on_disk),
          RUN(history, after_the_fetch_a_page_needs_no_blocking_read_of_values),
          RUN(history, a_fetch_stays_near_the_budget_of_its_request),
          RUN(history, the_hash_of_a_revision_depends_on_nothing_later),
          RUN(history, a_following_reader_gets_compacted_changes_until_they_are_swept),
          RUN(limits, a_write_whose_reply_would_be_too_large_changes_nothing),
          RUN(limits, a_key_may_have_100_kilobytes),
          RUN(limits, an_entry_of_another_model_is_refused),
          RUN(limits, the_space_alarm_refuses_puts_and_grants_but_no_delete),
          RUN(fence, only_the_token_of_the_oldest_key_writes),
          RUN(fence, without_a_token_only_the_keys_of_the_lock_are_written),
          RUN(leases, a_renewal_behind_the_leaders_look_saves_the_lease),
          RUN(leases, a_new_leader_expires_nothing_for_three_seconds),
          RUN(leases, corrections_of_the_clock_end_no_lease_and_prolong_none_beyond_its_ttl),
          RUN(leases, an_outage_takes_at_most_a_second_and_a_restart_adds_nothing),
          RUN(leases, the_idle_time_before_level_4_is_no_outage),
          RUN(leases, many_expire_in_the_order_of_their_deadlines),
          RUN(leases, a_long_revoke_pauses_and_makes_one_revision),
          RUN(retention, keeps_the_last_revisions_and_at_most_a_tenth_more),
          RUN(retention, keeps_its_time_across_restarts_and_then_compacts_an_idle_keyspace),
          RUN(export, a_later_piece_has_the_revision_of_the_first),
          RUN(export, delays_the_sweep_until_its_end_a_timeout_or_a_full_disk),
          RUN(range, a_held_revision_outlasts_compactions_and_the_sweep_follows_it),
          RUN(load, a_restore_refuses_clients_until_its_end),
          RUN(load, keeps_revisions_and_may_be_repeated),
          RUN(loss, raises_the_revision_and_hides_a_key_without_its_value))
