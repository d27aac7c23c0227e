/* A replica whose turns are suspended, beside an active tenant. */
#include "replica/part/scans.h"
#include "replica/part/testing/one_group.h"
#include "runtime/env/owners.h"

enum { SLICE_UNITS = 1000, SLICES = 10, KEYS = 50 };

static struct machine_ops ops;
static struct preemption *spare;
static struct owner *tenants[2];

static err apply_slowly(struct machine *m, const struct entry *e, u64 ver, struct buf *out)
{
    for (u32 i = 0; i < SLICES; i++) meter_work(store_meter(texts_of(m)->store), SLICE_UNITS + 1);
    return texts_ops.apply(m, e, ver, out);
}

static struct machine *make(struct store *store) { return texts_new(&ops, store, 1); }

static struct one *begin(void)
{
    ops = texts_ops;
    ops.is_preemptible = true;
    struct one *o = one_with(make);

    o->part->host.spare_preemption = &spare;
    o->f.env->slice_units = SLICE_UNITS;
    for (u32 i = 0; i < ARRAY_LEN(tenants); i++) {
        tenants[i] = owner_hold(o->f.env, 100 + i);
        owner_note_active(tenants[i], NANOS_NEVER / 2);
    }
    return o;
}

static void end(struct one *o)
{
    for (u32 i = 0; i < ARRAY_LEN(tenants); i++) owner_release(tenants[i]);
    one_free(o);
    preemption_free(spare);
    spare = NULL;
}

static bool is_suspended_or_answered(struct fixture *f)
{
    return has_answers(f) || part_is_suspended(one_of(f)->part);
}

static struct one *begin_suspended(void)
{
    struct one *o = begin();

    run(o, "k a");
    ops.apply = apply_slowly;
    ask(o, "k b", 0);
    fixture_run(&o->f, is_suspended_or_answered);
    CHECK(part_is_suspended(o->part));
    return o;
}

static void check_text(struct one *o, const char *key, const char *expected)
{
    bool found;
    str text;

    CHECK_OK(store_get(part_store(o->part), TEXTS_BLOCK, str_of(key), &text, &found));
    CHECK(found && str_equal(text, str_of(expected)));
}

TEST(preempt, a_long_entry_takes_many_turns_and_later_requests_keep_their_order)
{
    struct one *o = begin_suspended();

    ask(o, "k c", 0);
    for (u32 i = 1; i < SLICES; i++) turn(o);
    CHECK_EQ(o->answered, 1);
    run(o, "k d");
    check_text(o, "k", "abcd");
    end(o);
}

TEST(preempt, news_of_a_peer_waits_for_the_end_of_the_turn)
{
    struct one *o = begin_suspended();

    part_on_support(o->part, 2);
    part_on_peer_lost(o->part, 2, true);
    CHECK(part_is_suspended(o->part));
    CHECK(preempt_hides_loss(o->part, 2) && !preempt_hides_loss(o->part, 3));
    run(o, "k c");
    check_text(o, "k", "abc");
    end(o);
}

TEST(preempt, a_call_that_needs_the_state_finishes_the_turn)
{
    struct one *o = begin_suspended();

    CHECK_OK(part_digest(o->part, &(u64){0}));
    check_text(o, "k", "ab");
    end(o);
}

TEST(preempt, a_cancelled_turn_answers_nothing)
{
    struct one *o = begin_suspended();

    ask(o, "k c", 0);
    part_cancel_turn(o->part);
    CHECK_EQ(o->answered, 1);
    end(o);
}

static u32 applies;

static err apply_in_two_turns(struct machine *m, const struct entry *e, u64 ver, struct buf *out)
{
    return applies++ ? apply_slowly(m, e, ver, out) : OK;
}

static bool works(const struct machine *m, struct machine_work *out)
{
    (void)m;
    *out = (struct machine_work){.what = "command", .steps_max = UINT64_MAX, .settled = true};
    return applies == 1;
}

static void allow(struct machine *m, u64 steps_max) { (void)m, (void)steps_max; }

TEST(preempt, a_long_entry_that_a_cancelled_turn_ends_is_not_stopped)
{
    static const struct machine_long_entries_ops without_stop = {.works = works, .allow = allow};
    struct one *o = begin();

    run(o, "k a");
    ops.apply = apply_in_two_turns;
    ops.long_entries = &without_stop;
    ask(o, "k b", 0);
    fixture_run(&o->f, is_suspended_or_answered);
    CHECK(part_is_suspended(o->part) && o->part->work.entry);
    end(o);
}

TEST(preempt, a_call_that_cannot_wait_leaves_the_turn_suspended)
{
    struct one *o = begin_suspended();

    CHECK(!part_try_finish_turn(o->part, 1));
    run(o, "k c");
    check_text(o, "k", "abc");
    end(o);
}

static err scan_slowly(struct machine *m, u64 time_us, struct buf *found)
{
    for (u32 i = 0; i < SLICES; i++) meter_work(store_meter(texts_of(m)->store), SLICE_UNITS + 1);
    buf_append_u64(found, time_us);
    return OK;
}

TEST(preempt, a_scan_of_an_engine_takes_many_turns)
{
    struct one *o = begin();
    struct buf found = {0};
    u64 turns = 0;

    for (; part_scan(o->part, scan_slowly, 7 + turns, &found) == ERR_WOULD_BLOCK; turns++) turn(o);
    CHECK(turns >= SLICES);
    CHECK(found.len == 8 && get_u64(buf_bytes(&found)) == 7);
    buf_done(&found);
    end(o);
}

static const struct kvs_ops *engine;
static _Thread_local bool is_loop;
static _Atomic u32 reads_on_loop, reads_on_workers;

static err counted_get(struct kvs *k, str key, struct buf *out, bool *found)
{
    ++*(is_loop ? &reads_on_loop : &reads_on_workers);
    return engine->get(k, key, out, found);
}

static err never_cached(struct kvs *k, str key, struct buf *out, bool *found)
{
    (void)k, (void)key, (void)out;
    *found = false;
    return ERR_WOULD_BLOCK;
}

static bool is_clean(struct fixture *f)
{
    struct store *store = part_store(one_of(f)->part);

    turn(one_of(f));
    return !store_dirty_bytes(store) && !store_checkpoint_running(store);
}

TEST(preempt, workers_read_the_rows_that_an_entry_misses)
{
    struct one *o = begin();
    struct kvs_ops counted = *(engine = o->kvs->ops);

    submit(o, 'k', KEYS);
    fixture_run(&o->f, has_answers);
    part_checkpoint(o->part);
    fixture_run(&o->f, is_clean);
    CHECK(store_evict_clean(part_store(o->part)));
    counted.get = counted_get;
    counted.get_cached = never_cached;
    o->kvs->ops = &counted;
    is_loop = true;
    submit(o, 'k', KEYS);
    fixture_run(&o->f, has_answers);
    CHECK_EQ(reads_on_loop, 0);
    CHECK_EQ(reads_on_workers, KEYS);
    check_text(o, "k7", "valuevalue");
    end(o);
}

TEST_MAIN(RUN(preempt, news_of_a_peer_waits_for_the_end_of_the_turn),
          RUN(preempt, a_long_entry_takes_many_turns_and_later_requests_keep_their_order),
          RUN(preempt, a_call_that_needs_the_state_finishes_the_turn),
          RUN(preempt, a_call_that_cannot_wait_leaves_the_turn_suspended),
          RUN(preempt, a_scan_of_an_engine_takes_many_turns),
          RUN(preempt, a_long_entry_that_a_cancelled_turn_ends_is_not_stopped),
          RUN(preempt, a_cancelled_turn_answers_nothing),
          RUN(preempt, workers_read_the_rows_that_an_entry_misses))
