/* Random transactions against a model that keeps the fate of every record. A reader filters each
 * fetch as Java's consumer does, and must get exactly the committed records. Retention, compaction,
 * checkpoints, power cuts and restores fall between the requests. */
#include "base/prng.h"
#include "model/topic/testing/restore.h"

#include <stdlib.h>

enum { STEPS = 500, BATCH_RECORDS = 3, PRODUCERS = 4, KEYS = 24, GAP_MS = 10 };
enum { RECORDS_MAX = (STEPS + PRODUCERS) * BATCH_RECORDS };

enum fate { OPEN, COMMITTED, ABORTED, MARKER };

struct model_record {
    u8 key, producer, fate;
    bool is_tombstone;
};

struct model_producer {
    u64 serial; /* of its next or open transaction; all below it have ended */
    i16 epoch;
    i32 sequence;
    bool is_open;
    u64 open_from;
};

struct world {
    struct fixture *f;
    struct prng prng;
    u64 start, end;
    struct model_record records[RECORDS_MAX];
    struct model_producer producers[PRODUCERS];
    bool is_delivered[RECORDS_MAX]; /* by the last read_from */
};

static u64 below(struct world *w, u64 bound) { return prng_below(&w->prng, bound); }

static u64 stable(const struct world *w)
{
    u64 offset = w->end;

    for (u32 id = 0; id < PRODUCERS; id++)
        if (w->producers[id].is_open) offset = u64_min(offset, w->producers[id].open_from);
    return u64_max(offset, w->start);
}

static void expect(const struct world *w, struct topic_reply reply, enum topic_status status)
{
    CHECK_EQ(reply.status, status);
    CHECK_EQ(reply.offsets.start, w->start);
    CHECK_EQ(reply.offsets.stable, stable(w));
    CHECK_EQ(reply.offsets.end, w->end);
}

/* ---- Writes ---- */

/* The value of a record is its offset. The id PRODUCERS stands for a batch without a producer. */
static struct topic_reply send(struct world *w, u32 id, u64 serial, u32 count)
{
    struct kafka_batch header = KAFKA_BATCH_NO_PRODUCER;
    struct kafka_record records[BATCH_RECORDS];
    u64 values[BATCH_RECORDS];

    if (id < PRODUCERS)
        header = (struct kafka_batch){.attributes = serial ? KAFKA_BATCH_TRANSACTIONAL : 0,
                                      .producer_id = id,
                                      .producer_epoch = w->producers[id].epoch,
                                      .base_sequence = w->producers[id].sequence};
    for (u32 i = 0; i < count; i++) {
        struct model_record *r = &w->records[values[i] = w->end + i];
        *r = (struct model_record){.producer = (u8)id, .fate = serial ? OPEN : COMMITTED};
        r->key = (u8)below(w, 1 + below(w, KEYS));
        r->is_tombstone = !below(w, 5);
        records[i] = (struct kafka_record){.timestamp = (i64)w->f->now_ms,
                                           .key = str_from(&r->key, 1)};
        if (!r->is_tombstone) records[i].value = str_from(&values[i], sizeof values[i]);
    }
    return fixture_send(w->f, (struct topic_produce){.serial = serial}, header, records, count);
}

static void produce(struct world *w, u32 id)
{
    struct model_producer *p = id < PRODUCERS ? &w->producers[id] : NULL;
    u32 count = 1 + (u32)below(w, BATCH_RECORDS);
    struct topic_reply reply = send(w, id, p ? p->serial : 0, count);

    if (p) {
        if (!p->is_open) p->open_from = w->end;
        p->is_open = true;
        p->sequence += (i32)count;
    }
    w->end += count;
    expect(w, reply, TOPIC_OK);
}

static struct topic_reply mark(struct world *w, u32 id, u64 serial, bool commits)
{
    return fixture_mark(
        w->f, (struct topic_marker){id, serial, (u16)w->producers[id].epoch, .commits = commits});
}

/* The transaction may have no record here. */
static void end_transaction(struct world *w, u32 id, bool commits)
{
    struct model_producer *p = &w->producers[id];
    bool is_operator = p->is_open && !commits && !below(w, 8);
    struct topic_reply reply = mark(w, id, is_operator ? 0 : p->serial, commits);

    for (struct model_record *r = w->records; r < w->records + w->end; r++)
        if (r->producer == id && r->fate == OPEN) r->fate = commits ? COMMITTED : ABORTED;
    w->records[w->end++] = (struct model_record){.fate = MARKER};
    p->is_open = false;
    p->serial++;
    if (below(w, 2)) *p = (struct model_producer){p->serial, .epoch = (i16)(p->epoch + 1)};
    expect(w, reply, TOPIC_OK);
}

/* Apart from its serial, each of these requests is the one that the partition expects. */
static void send_out_of_turn(struct world *w, u32 id)
{
    const struct model_producer *p = &w->producers[id];

    if (p->serial > 1) {
        u64 ended = p->serial - 1 - below(w, 2) * below(w, p->serial - 1);
        expect(w, send(w, id, ended, 1), TOPIC_TRANSACTION_ENDED);
        expect(w, mark(w, id, ended, below(w, 2)), TOPIC_OK);
    }
    if (p->is_open) {
        expect(w, send(w, id, p->serial + 1, 1), TOPIC_TRANSACTION_OPEN);
        expect(w, mark(w, id, p->serial + 1, below(w, 2)), TOPIC_TRANSACTION_OPEN);
        expect(w, send(w, id, 0, 1), TOPIC_OUTSIDE_TRANSACTION);
    }
}

/* It may cut an open transaction. */
static void delete_records(struct world *w)
{
    w->start += below(w, w->end - w->start + 1);
    expect(w, fixture_delete_records(w->f, w->start), TOPIC_OK);
}

static void maintain(struct world *w)
{
    fixture_maintain(w->f);
    u64 start = fixture_describe(w->f).offsets.start;
    CHECK(start >= w->start && start <= stable(w));
    w->start = start;
}

static void move_by_backup(struct world *w)
{
    CHECK_OK(segments_rig_settle(w->f->rig));
    struct buf records = back_up(w->f);
    struct target t = target_new(w->f->options);
    struct fixture *source = w->f;

    t.f->apply_ver = source->apply_ver;
    t.f->now_ms = source->now_ms;
    t.f->settings = source->settings;
    fixture_configure(t.f);
    CHECK(restore(&t, buf_str(&records), true));
    w->f = t.f;
    t.f = source;
    target_done(&t);
    buf_done(&records);
}

/* ---- Reads ---- */

/* Returns the producers whose aborted transactions begin in these offsets. */
static u32 aborted_between(str aborted, u64 first, u64 end)
{
    u32 producers = 0;

    for (struct reader r = reader_of(aborted); reader_left(&r);) {
        u64 id = reader_u64(&r), offset = reader_u64(&r);
        if (offset >= first && offset < end) producers |= 1u << id;
    }
    return producers;
}

/* Returns whether the batch is an ABORT marker. */
static bool take_batch(struct world *w, const struct kafka_batch *batch, u64 from, bool delivers)
{
    struct kafka_records records;
    struct kafka_record got;
    struct buf scratch = {0};
    bool is_abort = false;

    CHECK(kafka_batch_crc_is_valid(batch));
    CHECK_OK(kafka_records_open(batch, MIB, &scratch, &records));
    while (kafka_records_next(&records, &got)) {
        const struct model_record *r = &w->records[got.offset];
        CHECK_EQ(r->fate == MARKER, !!(batch->attributes & KAFKA_BATCH_CONTROL));
        if (r->fate == MARKER) is_abort = !got.key.at[3];
        if (r->fate == MARKER || !delivers || (u64)got.offset < from) continue;
        CHECK_EQ(r->fate, COMMITTED);
        CHECK(str_equal(got.key, str_from(&r->key, 1)));
        CHECK(r->is_tombstone ? !got.value.at : get_u64(got.value.at) == (u64)got.offset);
        w->is_delivered[got.offset] = true;
    }
    buf_done(&scratch);
    return is_abort;
}

static u64 read_some(struct world *w, u64 from)
{
    struct topic_reply reply = fixture_fetch(w->f, from, (u32)below(w, 1500),
                                             TOPIC_AT_LEAST_ONE | TOPIC_READ_COMMITTED);
    struct kafka_batch batch;
    u32 aborted = 0;
    u64 next = 0;

    expect(w, reply, TOPIC_OK);
    for (str rest = reply.fetched.batches; rest.len;) {
        CHECK_OK(kafka_batch_next(&rest, &batch));
        u64 end = (u64)kafka_batch_last_offset(&batch) + 1;
        u32 producer = batch.producer_id < 0 ? 0 : 1u << batch.producer_id;
        aborted |= aborted_between(reply.fetched.aborted, next, end);
        if (take_batch(w, &batch, from, !(aborted & producer))) aborted &= ~producer;
        next = end;
    }
    CHECK(next > from && next <= stable(w));
    return next;
}

/* A committed record may be missing only after compaction: it is a tombstone, or a later committed
 * record has its key. No value outlives its tombstone. */
static void read_from(struct world *w, u64 first)
{
    bool compacts = w->f->settings.compacts;
    bool has_later[KEYS] = {0}, is_erased[KEYS] = {0};

    CHECK_OK(segments_rig_settle(w->f->rig));
    memset(w->is_delivered, 0, sizeof w->is_delivered);
    for (u64 offset = first; offset < stable(w);) offset = read_some(w, offset);
    for (u64 offset = stable(w); offset-- > first;) {
        const struct model_record *r = &w->records[offset];
        if (r->fate != COMMITTED) continue;
        if (w->is_delivered[offset]) {
            CHECK(!is_erased[r->key]);
        } else {
            CHECK(compacts && (has_later[r->key] || r->is_tombstone));
            is_erased[r->key] |= !has_later[r->key];
        }
        has_later[r->key] = true;
    }
}

static void check_all(struct world *w)
{
    struct topic_request latest = {TOPIC_LIST_OFFSET, .list_offset = {TOPIC_LATEST, true}};
    u64 markers = 0;

    read_from(w, w->start);
    read_from(w, w->start + below(w, w->end - w->start + 1));
    CHECK_EQ(fixture_ask(w->f, latest).position.offset, stable(w));
    for (u64 offset = w->start; offset < w->end; offset++)
        markers += w->records[offset].fate == MARKER;
    bool is_dropping = w->f->apply_ver && !w->f->m->ops->maintenance->due_us(w->f->m);
    CHECK(is_dropping || fixture_describe(w->f).stats.aborted_transactions <= markers);
}

/* At rest a compacted partition has the last committed value of each key. Another one is empty. */
static void check_rest(struct world *w)
{
    bool has_later[KEYS] = {0};

    for (u32 id = 0; id < PRODUCERS; id++) end_transaction(w, id, below(w, 2));
    w->f->settings.min_cleanable_dirty_ppm = 0;
    fixture_configure(w->f);
    for (u32 i = 0; i < 100; i++) {
        w->f->now_ms += 100;
        maintain(w);
        fixture_run(w->f, 1, 0);
    }
    fixture_restart(w->f);
    read_from(w, w->start);
    for (u64 offset = w->end; offset-- > w->start;) {
        const struct model_record *r = &w->records[offset];
        if (r->fate != COMMITTED) continue;
        CHECK_EQ(w->is_delivered[offset], !has_later[r->key] && !r->is_tombstone);
        has_later[r->key] = true;
    }
    if (w->f->settings.deletes) CHECK(w->start == w->end && fixture_stored_rows(w->f) == PRODUCERS);
}

/* ---- Runs ---- */

static void step(struct world *w)
{
    u32 id = (u32)below(w, 1 + below(w, PRODUCERS));
    u64 choice = below(w, 100);

    if (choice < 6)
        produce(w, PRODUCERS);
    else if (choice < 34)
        produce(w, id);
    else if (choice < 54)
        end_transaction(w, (u32)below(w, PRODUCERS), below(w, 2));
    else if (choice < 62)
        send_out_of_turn(w, id);
    else if (choice < 72)
        maintain(w);
    else if (choice < 84)
        fixture_checkpoint(w->f);
    else if (choice < 88)
        fixture_fail_checkpoint(w->f);
    else if (choice < 91)
        fixture_restart(w->f);
    else if (choice < 96)
        check_all(w);
    else if (choice == 96 && below(w, 2))
        delete_records(w);
    else if (choice == 97 && !below(w, 3))
        move_by_backup(w);
    w->f->now_ms += below(w, GAP_MS);
    fixture_turn(w->f);
    for (u64 jobs = below(w, 4); jobs; jobs--) segments_rig_run_job(w->f->rig);
}

static void run(u64 seed, bool deletes, bool compacts)
{
    struct world *w = mem_zalloc(sizeof *w);

    prng_init(&w->prng, seed, deletes + 2u * compacts);
    w->f = fixture_new(seed, (struct topic_options){.compaction_keys = seed % 2 ? 12 : 100,
                                                    .page_rows = 2,
                                                    .upkeep_gap_ms = GAP_MS});
    struct topic_settings *set = &w->f->settings;
    set->deletes = deletes;
    set->compacts = compacts;
    set->retention_ms = 50 + below(w, 1000);
    set->segment_bytes = 300 + below(w, 2000);
    set->segment_ms = 50 + below(w, 500);
    set->delete_retention_ms = 20 + below(w, 300);
    set->min_cleanable_dirty_ppm = (u32)below(w, 400000);
    fixture_configure(w->f);
    for (u32 id = 0; id < PRODUCERS; id++) w->producers[id].serial = 1;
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

TEST(transactions, agree_with_the_model_under_retention)
{
    for (u64 seed = 0; seed < seeds(); seed++) run(seed, true, false);
}

TEST(transactions, agree_with_the_model_under_compaction)
{
    for (u64 seed = 0; seed < 2 * seeds(); seed++) run(seed, false, true);
}

TEST(transactions, agree_with_the_model_under_both)
{
    for (u64 seed = 0; seed < seeds(); seed++) run(seed, true, true);
}

TEST_MAIN(RUN(transactions, agree_with_the_model_under_retention),
          RUN(transactions, agree_with_the_model_under_compaction),
          RUN(transactions, agree_with_the_model_under_both))
