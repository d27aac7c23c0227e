/* Random commands, from the state machine's images to a view's commands. A view with copy=yes is
 * built in the source's own spare database, so that Q.CONSUMER COMPARE compares it with the source.
 * A second replica restarts all the time, and must stay equal to the first. */
#include "model/consumer/testing/batch_fixture.h"

#include "base/prng.h"
#include "model/kv/redis/cursors.h"
#include "model/kv/redis/testing/subscription_fixture.h"

#include <stdlib.h>

enum { STEPS = 500, KEYS_OF_TYPE = 2, MANY = 300 };
#define TYPES "shezjx"

/* A capital letter is replaced. S, H, E, Z, J, X: a key for that type; K: any key; N: a number;
 * M: members; P: pairs of a field and a value; Q: pairs of a score and a member. */
static const char *const patterns[] = {
    "set S N",
    "append S N",
    "set K N px 2",
    "mset S N S N",
    "getdel S",
    "setbit S N 1",
    "del K K",
    "unlink K",
    "pexpire K N",
    "persist K",
    "rename K K",
    "copy K K replace",
    "hset H P",
    "hset H P",
    "hset H P",
    "hdel H M",
    "hincrby H mN 1",
    "hpexpire H N fields 2 mN mN",
    "hpersist H fields 1 mN",
    "hgetdel H fields 1 mN",
    "hsetex H px N fields 1 mN N",
    "sadd E M",
    "sadd E M",
    "srem E M",
    "spop E",
    "spop E N",
    "spop E 290",
    "smove E E mN",
    "sunionstore K E E",
    "sdiffstore E E E",
    "zadd Z Q",
    "zadd Z Q",
    "zincrby Z N mN",
    "zrem Z M",
    "zpopmin Z N",
    "zpopmax Z",
    "zremrangebyscore Z N N",
    "zremrangebyrank Z 0 -1",
    "zunionstore K 2 Z Z",
    "zrangestore Z Z 0 N",
    "json.set J $ [N]",
    "json.arrappend J $ N",
    "xadd X * f N",
    "xadd X * f N g N",
    "pfadd S N",
};

struct replay {
    struct prng prng;
    struct kv_fixture replicas[2];
    struct kept disk; /* of the second replica */
    struct batch_fixture view;
    struct buf line;
    bool is_backfilled;
};

static u32 below(struct replay *r, u64 bound) { return (u32)prng_below(&r->prng, bound); }

static void put_elements(struct replay *r, char kind)
{
    u32 count = below(r, 6) ? 1 + below(r, 4) : MANY;

    for (u32 i = 0; i < count; i++) {
        if (kind == 'Q') buf_printf(&r->line, " %u", below(r, 10));
        buf_printf(&r->line, " m%u", count == MANY ? i : below(r, 10));
        if (kind == 'P') buf_printf(&r->line, " %u", below(r, 10));
    }
}

static const char *draw_command(struct replay *r)
{
    buf_clear(&r->line);
    for (const char *at = patterns[below(r, ARRAY_LEN(patterns))]; *at; at++) {
        if (*at == 'N') {
            buf_printf(&r->line, "%u", below(r, 10));
        } else if (strchr("MPQ", *at)) {
            put_elements(r, *at);
        } else if (*at >= 'A' && *at <= 'Z') {
            int type = *at == 'K' ? TYPES[below(r, strlen(TYPES))] : *at | 0x20;
            buf_printf(&r->line, "%c%u", type, below(r, KEYS_OF_TYPE));
        } else {
            buf_append_u8(&r->line, (u8)*at);
        }
    }
    return text_of(&r->line);
}

static str on_both(struct replay *r, const char *line)
{
    str reply = apply(&r->replicas[0], line);

    CHECK(str_equal(reply, apply(&r->replicas[1], line)));
    return reply;
}

static void continue_backfill(struct replay *r)
{
    str state = on_both(r, "Q.FEED BACKFILL s 1");

    CHECK(!str_equal(state, STR(":2\r\n")));
    r->is_backfilled = str_equal(state, STR(":0\r\n"));
}

static void run_transaction(struct replay *r, u8 number)
{
    const char *line = draw_command(r);
    bool commits = below(r, 3);

    u8 vote = prepare(&r->replicas[0], number, 10, 0, line);
    CHECK_EQ(prepare(&r->replicas[1], number, 10, 0, line), vote);
    u64 prepared_us = r->replicas[0].now_us;
    if (!r->is_backfilled) continue_backfill(r);
    for (u32 i = 0; vote == TXN_YES && i < 2; i++) {
        r->replicas[i].now_us += 1000;
        if (commits)
            commit_at(&r->replicas[i], number, prepared_us);
        else
            tell(&r->replicas[i], ENTRY_RESOLVE, number, TXN_ABORTED);
    }
}

static void run_rolled_back(struct replay *r)
{
    const char *lines[] = {draw_command(r), "Q.CONSUMER ADVANCE no-such-version 1 x"};

    for (u32 i = 0; i < 2; i++) CHECK_EQ(exec(&r->replicas[i], NULL, 0, lines, 2).at[0], '-');
}

static void apply_effects(struct kv_fixture *f, str commands)
{
    for (size_t used; commands.len; commands = str_from(commands.at + used, commands.len - used)) {
        CHECK_EQ(resp_parse(&f->words, commands, &used), RESP_REQUEST);
        if (str_equal(f->words.args[0], STR("SELECT"))) {
            f->db = (u8)(f->words.args[1].at[0] - '0');
            continue;
        }
        buf_clear(&f->body);
        entry_encode_command(f->db, f->words.args, f->words.argc, &f->body);
        str reply = fixture_apply(f, ENTRY_COMMAND);
        if (str_begins(reply, STR("-")))
            fail_msg("%.*s %.*s: %.*s", STR_ARG(f->words.args[0]), STR_ARG(f->words.args[1]),
                     STR_ARG(reply));
    }
}

/* False: there was no record. */
static bool consume(struct replay *r)
{
    struct commands effects = {0};
    struct record record;
    char line[100];
    str whole, place;
    i64 count;

    str rest = read_now(&r->replicas[0], "Q.FEED FETCH s 0");
    CHECK(str_equal(rest, read_now(&r->replicas[1], "Q.FEED FETCH s 0")));
    CHECK(resp_take_number(rest, '*', &count, &rest) && resp_take_bulk(&rest, &whole, &place) &&
          resp_take_number(rest, '*', &count, &rest));
    snprintf(line, sizeof line, "Q.FEED ACK s %.*s", STR_ARG(place));
    while (rest.len)
        CHECK(record_take_change(&rest, &record) && batch_add_record(&r->view.batch, &record));
    fixture_finish(&r->view, &effects);
    for (u32 i = 0; i < 2; i++) apply_effects(&r->replicas[i], buf_str(&effects.bytes));
    commands_done(&effects);
    on_both(r, line);
    return count;
}

/* A copy has no expiry times, so they all pass first. Q.CONSUMER COMPARE runs as an entry, and
 * removes what has expired. */
static void compare(struct replay *r, u64 seed, u32 step)
{
    char line[64];

    for (u32 i = 0; i < 2; i++) r->replicas[i].now_us += 20000;
    while (!r->is_backfilled) {
        continue_backfill(r);
        (void)consume(r);
    }
    for (const char *type = TYPES; *type; type++)
        for (u32 i = 0; i < KEYS_OF_TYPE; i++) {
            snprintf(line, sizeof line, "Q.CONSUMER COMPARE %c%u", *type, i);
            while (!str_equal(on_both(r, line), STR(":0\r\n")))
                if (!consume(r)) fail_msg("seed %u, step %u: %s", (u32)seed, step, line);
        }
    CHECK_EQ(machine_digest_of(&r->replicas[0]), machine_digest_of(&r->replicas[1]));
}

static void run_step(struct replay *r, u32 step)
{
    u32 dice = below(r, 100);

    for (u32 i = 0; i < 2; i++) r->replicas[i].now_us += 300;
    if (dice < 10)
        run_transaction(r, (u8)step);
    else if (dice < 20)
        run_rolled_back(r);
    else if (dice < 25)
        restart_from(&r->replicas[1], &r->disk);
    else if (dice < 30)
        (void)consume(r);
    else
        on_both(r, draw_command(r));
}

static void run_seed(u64 seed)
{
    struct replay r = {0};

    prng_init(&r.prng, seed, 0);
    for (u32 i = 0; i < 2; i++) fixture_init(&r.replicas[i]);
    for (u32 i = 0; i < 40; i++) on_both(&r, draw_command(&r));
    on_both(&r, "Q.FEED SUBSCRIBE s \"\"");
    fixture_define(&r.view, CONSUMER_VIEW, "from=a keys=$key copy=yes");
    r.view.batch.cursor.build = BUILD_FIRST;
    r.view.batch.cursor.backfill = 1;
    for (u32 step = 1; step <= STEPS; step++) {
        run_step(&r, step);
        if (step % 25 == 0) compare(&r, seed, step);
    }
    for (u32 i = 0; i < 2; i++) fixture_done(&r.replicas[i]);
    fixture_drop(&r.view);
    kept_done(&r.disk);
    buf_done(&r.line);
}

TEST(replay, a_copy_equals_its_source_and_replicas_stay_equal)
{
    for (u64 seed = 1; seed <= (getenv("LONG") ? 40 : 4); seed++) run_seed(seed);
}

TEST_MAIN(RUN(replay, a_copy_equals_its_source_and_replicas_stay_equal))
