/* Random requests against a model that keeps every record and every producer's whole history. Time,
 * jobs, checkpoints and power cuts fall between the requests, so they also cut compactions short. */
#include "base/prng.h"
#include "base/testing/test.h"
#include "model/topic/testing/fixture.h"

#include <stdlib.h>

enum { STEPS = 500, BATCH_RECORDS = 6, RECORDS_MAX = (STEPS + 1) * BATCH_RECORDS };
enum { KEYS = 24, PRODUCERS = 12, GAP_MS = 10, VALUE_BYTES_MAX = 60 };

struct model_record {
    u8 key, value_bytes, fill; /* value_bytes 0: a tombstone */
    i64 timestamp;
    u64 appended_ms;
    i32 epoch;
};

struct model_batch {
    i32 sequence, count;
    u64 offset;
};

struct model_producer {
    i16 epoch;
    u32 count; /* of this epoch */
    struct model_batch batches[STEPS];
};

struct world {
    struct fixture *f;
    struct prng prng;
    bool log_append_time, only_tombstones;
    u64 start, end;
    u64 released; /* the most that the named groups have ever finished */
    struct model_record records[RECORDS_MAX];
    struct model_producer producers[PRODUCERS];
    bool is_present[RECORDS_MAX]; /* as of the last read_all */
};

static u64 below(struct world *w, u64 bound) { return prng_below(&w->prng, bound); }

/* ---- Writes ---- */

static struct topic_reply send(struct world *w, struct kafka_batch header, i32 count)
{
    struct kafka_record records[BATCH_RECORDS];
    u8 values[BATCH_RECORDS][VALUE_BYTES_MAX];
    u64 now_ms = w->f->now_ms;

    header.attributes = (i16)(below(w, 4) ? 0 : below(w, KAFKA_COMPRESSIONS));
    for (i32 i = 0; i < count; i++) {
        struct model_record *r = &w->records[w->end + (u64)i];
        *r = (struct model_record){.key = (u8)below(w, 1 + below(w, KEYS)),
                                   .value_bytes = (u8)(below(w, 4) ? below(w, VALUE_BYTES_MAX) : 0),
                                   .fill = (u8)below(w, 256),
                                   .timestamp = (i64)(now_ms - below(w, 40)),
                                   .appended_ms = now_ms,
                                   .epoch = (i32)w->f->term};
        if (w->only_tombstones) r->value_bytes = 0;
        memset(values[i], r->fill, VALUE_BYTES_MAX);
        records[i] = (struct kafka_record){.timestamp = r->timestamp, .key = str_from(&r->key, 1)};
        if (r->value_bytes) records[i].value = str_from(values[i], r->value_bytes);
        if (w->log_append_time) r->timestamp = (i64)now_ms;
    }
    return fixture_produce(w->f, header, records, (u32)count, w->log_append_time);
}

static void expect_append(struct world *w, struct kafka_batch header, i32 count)
{
    struct topic_reply reply = send(w, header, count);

    CHECK_EQ(reply.status, TOPIC_OK);
    CHECK_EQ(reply.produced.base_offset, w->end);
    CHECK_EQ(reply.produced.log_append_time, w->log_append_time ? (i64)w->f->now_ms : -1);
    w->end += (u64)count;
    CHECK_EQ(reply.offsets.end, w->end);
}

static void expect_refusal(struct world *w, struct kafka_batch header, enum topic_status status)
{
    struct topic_reply reply = send(w, header, BATCH_RECORDS);

    CHECK_EQ(reply.status, status);
    CHECK_EQ(reply.offsets.end, w->end);
}

static void send_again(struct world *w, const struct model_producer *p, struct kafka_batch header)
{
    u64 age = below(w, u64_min(p->count, 7));
    const struct model_batch *b = &p->batches[p->count - 1 - age];

    header.base_sequence = b->sequence;
    struct topic_reply reply = send(w, header, b->count);
    CHECK_EQ(reply.offsets.end, w->end);
    CHECK_EQ(reply.status, age < 5 ? TOPIC_OK : TOPIC_OUT_OF_SEQUENCE);
    if (reply.status) return;
    CHECK(reply.produced.is_duplicate);
    CHECK_EQ(reply.produced.base_offset, b->offset);
    CHECK_EQ(reply.produced.log_append_time,
             w->log_append_time ? w->records[b->offset].timestamp : -1);
}

static void produce_idempotently(struct world *w)
{
    u64 id = below(w, 1 + below(w, PRODUCERS)), choice = below(w, 16);
    struct model_producer *p = &w->producers[id];
    struct kafka_batch header = {.producer_id = (i64)id, .producer_epoch = p->epoch};
    i32 count = 1 + (i32)below(w, BATCH_RECORDS);

    if (p->count)
        header.base_sequence = p->batches[p->count - 1].sequence + p->batches[p->count - 1].count;
    if (choice < 2) {
        header.producer_epoch = (i16)(header.producer_epoch + (i16)choice);
        header.base_sequence++;
        expect_refusal(w, header, TOPIC_OUT_OF_SEQUENCE);
    } else if (choice == 2 && p->epoch) {
        header.producer_epoch--;
        expect_refusal(w, header, TOPIC_OLD_PRODUCER_EPOCH);
    } else if (choice < 7 && p->count) {
        send_again(w, p, header);
    } else {
        if (choice == 7) {
            header.producer_epoch = ++p->epoch;
            header.base_sequence = 0;
            p->count = 0;
        }
        p->batches[p->count++] = (struct model_batch){header.base_sequence, count, w->end};
        expect_append(w, header, count);
    }
}

static void delete_records(struct world *w)
{
    u64 before = below(w, w->end + 3);
    struct topic_reply reply = fixture_delete_records(w->f, before);

    CHECK_EQ(reply.status, before > w->end ? TOPIC_BEYOND_END : TOPIC_OK);
    if (!reply.status) w->start = u64_max(w->start, before);
    CHECK_EQ(reply.offsets.start, w->start);
}

/* Some reports are about another list of groups. */
static void report_finished(struct world *w, u64 groups, u64 offset)
{
    struct topic_request report = {TOPIC_FINISHED, .finished = {groups, offset, 0}};

    CHECK_EQ(fixture_ask(w->f, report).status, offset > w->end ? TOPIC_BEYOND_END : TOPIC_OK);
    if (groups == w->f->settings.groups && offset <= w->end)
        w->released = u64_max(w->released, offset);
}

static void maintain(struct world *w)
{
    const struct topic_settings *set = &w->f->settings;

    fixture_maintain(w->f);
    u64 start = fixture_describe(w->f).offsets.start;
    CHECK(start >= w->start && (set->deletes || start == w->start));
    CHECK(start == w->start || start <= w->released);
    for (; w->start < start; w->start++) {
        const struct model_record *r = &w->records[w->start];
        if (!set->compacts) CHECK((u64)r->timestamp + set->retention_ms <= w->f->now_ms);
    }
}

/* ---- Reads ---- */

static void check_record(const struct world *w, const struct kafka_record *got, i32 epoch)
{
    CHECK((u64)got->offset < w->end);
    const struct model_record *r = &w->records[got->offset];
    CHECK(str_equal(got->key, str_from(&r->key, 1)));
    CHECK_EQ(got->value.at != NULL, r->value_bytes > 0);
    CHECK_EQ(got->value.len, r->value_bytes);
    if (got->value.at) CHECK_EQ(got->value.at[r->value_bytes - 1], r->fill);
    CHECK_EQ(got->timestamp, r->timestamp);
    CHECK_EQ(epoch, r->epoch);
}

/* As a consumer does: it goes on after the last batch that it got. */
static u64 read_some(struct world *w, u64 offset)
{
    u32 bytes_max = (u32)below(w, 3000), batches = 0;
    struct topic_reply reply = fixture_fetch(w->f, offset, bytes_max, TOPIC_AT_LEAST_ONE);
    struct buf scratch = {0};

    CHECK_EQ(reply.status, TOPIC_OK);
    for (str rest = reply.fetched.batches; rest.len; batches++) {
        struct kafka_batch batch;
        struct kafka_records records;
        struct kafka_record record;
        CHECK_OK(kafka_batch_next(&rest, &batch));
        CHECK(kafka_batch_crc_is_valid(&batch));
        CHECK((u64)kafka_batch_last_offset(&batch) >= offset);
        CHECK_OK(kafka_records_open(&batch, MIB, &scratch, &records));
        while (kafka_records_next(&records, &record)) {
            check_record(w, &record, batch.leader_epoch);
            w->is_present[record.offset] |= (u64)record.offset >= offset;
        }
        CHECK_OK(kafka_records_end(&records));
        offset = (u64)kafka_batch_last_offset(&batch) + 1;
    }
    CHECK(batches == 1 || (batches && reply.fetched.batches.len <= bytes_max));
    CHECK_EQ(reply.fetched.next_offset, offset);
    buf_done(&scratch);
    return offset;
}

/* Reads run jobs, so a compaction under way is finished first. */
static void read_all(struct world *w)
{
    CHECK_OK(segments_rig_settle(w->f->rig));
    memset(w->is_present, 0, sizeof w->is_present);
    for (u64 offset = w->start; offset < w->end;) offset = read_some(w, offset);
}

/* A missing record is superseded, or is an old tombstone that nothing of its key precedes. */
static void check_presence(struct world *w)
{
    const struct topic_settings *set = &w->f->settings;
    u64 removed_to = fixture_describe(w->f).stats.removed_to;
    bool has_later[KEYS] = {0}, is_erased[KEYS] = {0};

    for (u64 offset = w->end; offset-- > w->start;) {
        const struct model_record *r = &w->records[offset];
        CHECK(!w->is_present[offset] || !is_erased[r->key]);
        if (!w->is_present[offset]) {
            CHECK(set->compacts && offset < w->released);
            CHECK((u64)r->timestamp + set->min_compaction_lag_ms <= w->f->now_ms);
        }
        if (!w->is_present[offset] && !has_later[r->key]) {
            CHECK(!r->value_bytes && offset < removed_to);
            CHECK(r->appended_ms + set->delete_retention_ms <= w->f->now_ms);
            is_erased[r->key] = true;
        }
        has_later[r->key] = true;
    }
}

static void check_search(struct world *w, i64 wanted)
{
    struct topic_position expected = {-1, -1, -1}, got = fixture_list_offset(w->f, wanted);

    for (u64 offset = w->start; offset < w->end; offset++) {
        const struct model_record *r = &w->records[offset];
        bool is_better = wanted == TOPIC_MAX_TIMESTAMP
                             ? r->timestamp > expected.timestamp
                             : r->timestamp >= wanted && expected.offset < 0;
        if (w->is_present[offset] && is_better)
            expected = (struct topic_position){(i64)offset, r->timestamp, r->epoch};
    }
    CHECK_EQ(got.offset, expected.offset);
    CHECK_EQ(got.timestamp, expected.timestamp);
    CHECK_EQ(got.leader_epoch, expected.leader_epoch);
}

static void check_epoch_end(struct world *w, u64 offset)
{
    i32 epoch = w->records[offset].epoch;
    struct topic_request request = {.kind = TOPIC_EPOCH_END, .leader_epoch = epoch};
    struct topic_position got = fixture_ask(w->f, request).position;

    while (offset < w->end && w->records[offset].epoch == epoch) offset++;
    CHECK_EQ(got.offset, offset);
    CHECK_EQ(got.leader_epoch, epoch);
}

static void check_all(struct world *w)
{
    read_all(w);
    check_presence(w);
    CHECK_EQ(fixture_list_offset(w->f, TOPIC_EARLIEST).offset, w->start);
    CHECK_EQ(fixture_list_offset(w->f, TOPIC_LATEST).offset, w->end);
    check_search(w, TOPIC_MAX_TIMESTAMP);
    for (u32 i = 0; i < 4 && w->start < w->end; i++) {
        u64 offset = w->start + below(w, w->end - w->start);
        check_search(w, w->records[offset].timestamp + i % 2);
        check_epoch_end(w, offset);
    }
}

/* At rest a compacted partition has the last value of each key and nothing else. Another partition
 * is empty. */
static void check_rest(struct world *w)
{
    bool has_later[KEYS] = {0};

    w->only_tombstones = true; /* so the last batch becomes empty */
    expect_append(w, KAFKA_BATCH_NO_PRODUCER, 2);
    if (w->f->settings.groups) report_finished(w, w->f->settings.groups, w->end);
    w->f->settings.min_cleanable_dirty_ppm = 0;
    fixture_configure(w->f);
    for (u32 i = 0; i < 200; i++) {
        maintain(w);
        w->f->now_ms += 100;
        maintain(w);
        fixture_run(w->f, 1, 0);
    }
    check_all(w);
    for (u64 offset = w->end; offset-- > w->start;) {
        const struct model_record *r = &w->records[offset];
        CHECK_EQ(w->is_present[offset], !has_later[r->key] && r->value_bytes);
        has_later[r->key] = true;
    }
    if (w->f->settings.deletes) CHECK_EQ(fixture_describe(w->f).stats.files, 0);
    CHECK_EQ(w->f->turn_at_us, 0);
}

/* ---- Runs ---- */

static void step(struct world *w)
{
    u64 choice = below(w, 100);

    if (choice < 15)
        expect_append(w, KAFKA_BATCH_NO_PRODUCER, 1 + (i32)below(w, BATCH_RECORDS));
    else if (choice < 55)
        produce_idempotently(w);
    else if (choice < 58)
        w->f->term += 1 + below(w, 3);
    else if (choice < 70)
        maintain(w);
    else if (choice < 82)
        fixture_checkpoint(w->f);
    else if (choice < 84)
        fixture_fail_checkpoint(w->f);
    else if (choice < 87)
        fixture_restart(w->f);
    else if (choice < 91)
        check_all(w);
    else if (choice == 91 && !below(w, 3))
        delete_records(w);
    else if (choice > 96 && w->f->settings.groups)
        report_finished(w, 1 + below(w, 2), below(w, w->end + 2));
    w->f->now_ms += below(w, GAP_MS);
    fixture_turn(w->f);
    for (u64 jobs = below(w, 4); jobs; jobs--) segments_rig_run_job(w->f->rig);
}

static void run(u64 seed, bool deletes, bool compacts, bool has_groups)
{
    struct world *w = mem_zalloc(sizeof *w);

    prng_init(&w->prng, seed, deletes + 2u * compacts);
    w->f = fixture_new(seed, (struct topic_options){.compaction_keys = seed % 2 ? 12 : 100,
                                                    .page_rows = 2,
                                                    .upkeep_gap_ms = GAP_MS});
    struct topic_settings *set = &w->f->settings;
    set->groups = has_groups;
    w->released = has_groups ? 0 : UINT64_MAX;
    set->deletes = deletes;
    set->compacts = compacts;
    set->retention_ms = 500 + below(w, 1000);
    set->segment_bytes = 600 + below(w, 3000);
    set->segment_ms = 50 + below(w, 500);
    set->min_compaction_lag_ms = below(w, 2) * 200;
    set->delete_retention_ms = 20 + below(w, 300);
    set->min_cleanable_dirty_ppm = (u32)below(w, 400000);
    fixture_configure(w->f);
    w->log_append_time = seed % 3 == 0;
    for (u32 i = 0; i < STEPS; i++) {
        if (i == seed % 3 * STEPS / 2) w->f->apply_ver = ENTRY_APPLY_VER_3;
        step(w);
    }
    check_rest(w);
    fixture_free(w->f);
    mem_free(w);
}

static u64 seeds(void)
{
    const char *count = getenv("SEEDS");
    return count ? strtoull(count, NULL, 10) : 12;
}

TEST(model, agrees_under_retention)
{
    for (u64 seed = 0; seed < seeds(); seed++) run(seed, true, false, false);
}

TEST(model, agrees_under_compaction)
{
    for (u64 seed = 0; seed < 2 * seeds(); seed++) run(seed, false, true, false);
}

TEST(model, agrees_under_both)
{
    for (u64 seed = 0; seed < seeds(); seed++) run(seed, true, true, false);
}

TEST(model, keeps_what_named_groups_have_not_finished)
{
    for (u64 seed = 0; seed < seeds(); seed++) run(seed, seed % 4 < 3, seed % 4 > 0, true);
}

TEST_MAIN(RUN(model, agrees_under_retention), RUN(model, agrees_under_compaction),
          RUN(model, agrees_under_both), RUN(model, keeps_what_named_groups_have_not_finished))
