/* The least that a state machine needs to run, to be split and to be backed up: sums by name. */
#include "replica/part/testing/one_group.h"

#define ROWS 1 /* the keyspace id of its rows */

struct sums {
    struct machine base;
    struct store *store;
    struct {
        u64 clock;
        struct span span;
    } s;
};

static struct sums *sums_of(const struct machine *m) { return CONTAINER_OF(m, struct sums, base); }
static void sums_free(struct machine *m) { mem_free(sums_of(m)); }
static u64 sums_clock(const struct machine *m) { return sums_of(m)->s.clock; }
static const struct span *sums_span(const struct machine *m) { return &sums_of(m)->s.span; }
static void sums_encode(const struct machine *m, struct buf *out)
{
    buf_append(out, &sums_of(m)->s, sizeof sums_of(m)->s);
}

static err sums_decode(struct machine *m, str bytes)
{
    sums_of(m)->s.span = (struct span){.slot_last = SLOTS - 1};
    if (bytes.len) memcpy(&sums_of(m)->s, bytes.at, sizeof sums_of(m)->s);
    return OK;
}

/* "NAME NUMBER" adds; the reply is the sum. */
static err sums_apply(struct machine *m, const struct entry *e, u64 ver, struct buf *out)
{
    struct reader r = reader_of(e->body);
    struct entry_command c;
    i64 sum = 0, more = 0;
    str row;
    bool found;

    (void)ver;
    sums_of(m)->s.clock = u64_max(sums_of(m)->s.clock, e->hlc);
    if (e->op != ENTRY_COMMAND || entry_decode_command(&r, &c)) return OK;
    err failed = store_get(sums_of(m)->store, ROWS, c.argv[0], &row, &found);
    if (found) str_to_i64(row, &sum);
    if (c.argc == 2) str_to_i64(c.argv[1], &more);
    buf_printf(out, "%lld", (long long)(sum + more));
    if (more) store_put(sums_of(m)->store, ROWS, c.argv[0], buf_str(out), STR(""));
    entry_command_done(&c);
    return failed;
}

static err sums_read(struct machine *m, const struct entry *e, u64 now_us, u64 seed,
                     struct buf *out, bool *need_tick)
{
    (void)now_us, (void)seed, (void)need_tick;
    return sums_apply(m, e, 0, out);
}

static bool sums_can_split(const struct machine *m, u16 slot, str key)
{
    return !key.len && slot > sums_span(m)->slot_first;
}

static err sums_split(struct machine *m, u16 slot, str key, u32 first, u32 count, struct buf *child,
                      struct store_extents *extents)
{
    struct sums *s = sums_of(m);

    (void)key, (void)first, (void)count;
    store_extents_add_slots(extents, ROWS, slot, s->s.span.slot_last);
    s->s.span.slot_first = slot;
    sums_encode(m, child);
    s->s.span = (struct span){.slot_last = (u16)(slot - 1)};
    return OK;
}

static void sums_backup(const struct machine *m, struct buf *state, u64 *rows)
{
    (void)m, (void)state, *rows = 2;
}

static err sums_row(const struct machine_backup *b, u32 keyspace, str name, str sum, u64 *from,
                    struct buf *out, bool *told)
{
    (void)b, (void)keyspace, (void)from;
    *told = true;
    buf_printf(out, "%.*s=%.*s ", STR_ARG(name), STR_ARG(sum));
    return OK;
}

static bool sums_covers(const struct machine *m, const struct entry *e)
{
    return (void)m, (void)e, true;
}

static const struct machine_sharding_ops sharding_ops = {
    .span = sums_span,
    .covers = sums_covers,
    .can_split = sums_can_split,
    .split = sums_split,
};

static const struct machine_backup_ops backup_ops = {
    .begin = sums_backup,
    .row = sums_row,
};

static const struct machine_ops sums_ops = {
    .free = sums_free,
    .state_encode = sums_encode,
    .state_decode = sums_decode,
    .clock_hlc = sums_clock,
    .apply = sums_apply,
    .read = sums_read,
    .sharding = &sharding_ops,
    .backup = &backup_ops,
};

static struct machine *sums_new(struct store *store)
{
    struct sums *s = mem_zalloc(sizeof *s);

    *s = (struct sums){.base.ops = &sums_ops, .store = store, .s.span.slot_last = SLOTS - 1};
    return &s->base;
}

/* ---- what the partition does with it ---- */

static bool is_split(struct fixture *f)
{
    turn(one_of(f));
    return part_span(one_of(f)->part)->slot_last < SLOTS - 1 && has_answers(f);
}

TEST(sum, runs_is_backed_up_and_splits)
{
    struct one *o = one_with(sums_new);
    struct buf cursor = {0}, out = {0};
    bool last = false;
    u32 rows;
    u64 hlc;

    run(o, "apples 3");
    run(o, "pears 5");
    run(o, "apples 4");
    CHECK(part_cut_hold(o->part, 7, env_mono(o->f.env) + 30 * NANOS_SEC, &hlc));
    CHECK(part_cut_make(o->part, 7, hlc + 5));
    o->state_wanted = PART_CUT_READY;
    fixture_run(&o->f, has_state);
    while (!last)
        CHECK_OK(
            part_rows_next(part_cut_rows(o->part), hlc + 5, &cursor, 4096, &out, &rows, &last));
    buf_append_u8(&out, 0);
    CHECK(strstr((char *)buf_bytes(&out), "apples=7 ") &&
          strstr((char *)buf_bytes(&out), "pears=5 "));
    part_cut_end(o->part);

    struct part_waiter to = {.node = 1, .boot = 1, .number = ++o->wanted};
    part_split(
        o->part,
        &(struct part_split){.child = 9, .block_first = 100, .block_count = 32, .slot = SLOTS / 2},
        &to);
    fixture_run(&o->f, is_split);
    CHECK(span_has(part_span(o->part), STR("apples")) !=
          span_has(part_span(o->part), STR("pears")));
    run(o, span_has(part_span(o->part), STR("apples")) ? "apples 1" : "pears 1");
    buf_done(&cursor);
    buf_done(&out);
    one_free(o);
}

TEST_MAIN(RUN(sum, runs_is_backed_up_and_splits))
