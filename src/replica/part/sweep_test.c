/* What has expired is removed as fast as it comes. */
#include "replica/part/testing/one_group.h"

#include "base/bytes.h"

enum { KEYS = 60000 };

static u64 common_us;

static u64 time_of_cluster(void *context, u64 past_us, bool *exact)
{
    (void)context, (void)past_us;
    *exact = true;
    return common_us;
}

/* Things with names of one length, of which each write makes one, that all end at one time. */
struct things {
    struct machine base;
    u64 clock, until_us;
    u32 left, name_bytes;
    u32 found_first, found_max; /* by one search */
};

static struct things *things_of(const struct machine *m)
{
    return CONTAINER_OF(m, struct things, base);
}
static void things_free(struct machine *m) { mem_free(things_of(m)); }
static void things_encode(const struct machine *m, struct buf *out)
{
    buf_append_u32(out, things_of(m)->left);
}
static err things_decode(struct machine *m, str bytes) { return (void)m, (void)bytes, OK; }
static u64 things_clock(const struct machine *m) { return things_of(m)->clock; }
static bool things_may_expire(const struct machine *m) { return things_of(m)->left != 0; }

static err things_apply(struct machine *m, const struct entry *e, u64 ver, struct buf *out)
{
    struct things *t = things_of(m);

    (void)ver, (void)out;
    t->clock = u64_max(t->clock, e->hlc);
    if (e->op == ENTRY_COMMAND) t->left++;
    if (e->op == ENTRY_TICK) t->left -= get_u32(e->body.at);
    return OK;
}

static err things_expired(struct machine *m, u64 now_us, u32 rows, struct buf *tick_body,
                          u32 *found)
{
    struct things *t = things_of(m);

    *found = now_us < t->until_us ? 0 : (u32)u64_min(rows, t->left);
    if (!t->found_first) t->found_first = *found;
    t->found_max = (u32)u64_max(t->found_max, *found);
    buf_append_u32(tick_body, *found);
    for (u32 i = 0; i < *found; i++) {
        buf_append_u8(tick_body, 0);
        buf_append_u32(tick_body, t->name_bytes);
        for (u32 k = 0; k < t->name_bytes; k++) buf_append_u8(tick_body, 'k');
    }
    return OK;
}

static struct machine *things_new(struct store *store)
{
    static const struct machine_expiry_ops expiry_ops = {
        .is_possible = things_may_expire,
        .find = things_expired,
    };
    static const struct machine_ops ops = {
        .free = things_free,
        .state_encode = things_encode,
        .state_decode = things_decode,
        .clock_hlc = things_clock,
        .apply = things_apply,
        .expiry = &expiry_ops,
    };
    struct things *t = mem_zalloc(sizeof *t);

    (void)store;
    *t = (struct things){.base.ops = &ops, .until_us = UINT64_MAX};
    return &t->base;
}

static bool has_none(struct fixture *f)
{
    turn(one_of(f));
    return things_of(part_machine(one_of(f)->part))->left == 0;
}

TEST(sweep, a_busy_cache_that_expires_at_once_is_gone_soon)
{
    struct one *o = one_with(things_new);
    struct things *t = things_of(part_machine(o->part));

    common_us = env_wall_us(o->f.env);
    o->part->host.time_us = time_of_cluster;
    for (u32 i = 0; i < KEYS; i++) {
        ask(o, "thing", entry_first_of_age(0));
        if (i % 4096 == 0) fixture_run(&o->f, has_answers);
    }
    fixture_run(&o->f, has_answers);
    CHECK_EQ(t->left, KEYS);
    t->until_us = common_us;
    common_us += 1000000;
    fixture_run(&o->f, has_none);
    CHECK(o->part->stats.ticks < KEYS / 8);
    CHECK(t->found_max > t->found_first); /* the searches have grown */
    one_free(o);
}

TEST(sweep, long_names_are_no_longer_together_than_the_log_takes)
{
    struct one *o = one_with(things_new);
    struct things *t = things_of(part_machine(o->part));

    t->name_bytes = 20 * KIB;
    t->until_us = 0;
    t->left = 9;
    run(o, "the tenth");
    fixture_run(&o->f, has_none);
    one_free(o);
}

TEST_MAIN(RUN(sweep, long_names_are_no_longer_together_than_the_log_takes),
          RUN(sweep, a_busy_cache_that_expires_at_once_is_gone_soon))
