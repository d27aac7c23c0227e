/* Versions that clients see. What must be there in the end is told by the record of who had read what, which knows nothing of dots. */
#include "base/testing/rounds.h"
#include "model/ring/testing/ring_fixture.h"

#include <stdio.h>

#define KEYS    2
#define OPS_MAX 60
#define MAILS   8

typedef u64 ops; /* a set of writes: bit by number */

struct reading {
    char context[4000];
    ops known;
};

struct record {
    struct ring_world w;
    ops known[RING_NODES][KEYS]; /* whose effect is in these rows */
    ops seen[OPS_MAX];           /* by each: these it takes away */
    u32 key[OPS_MAX];
    bool is_value[OPS_MAX];
    u32 count;
    struct reading readings[KEYS];
    struct mail {
        struct buf news;
        u32 from, key;
        ops known;
    } mails[MAILS];
};

/* The last of the reply's strings. */
static void take_context(str reply, char out[4000])
{
    size_t end = reply.len - 2, at = end;

    while (reply.at[at - 1] != '\n') at--;
    CHECK(end - at < 4000);
    memcpy(out, reply.at + at, end - at);
    out[end - at] = 0;
}

static void look(struct record *r, u32 at, u32 key)
{
    char line[40];

    snprintf(line, sizeof line, "Q.GET k%u", key);
    take_context(ring_say(&r->w, at, line), r->readings[key].context);
    r->readings[key].known = r->known[at][key];
}

static void note(struct record *r, u32 at, u32 key, ops seen, bool is_value)
{
    struct mail *m = &r->mails[prng_below(&r->w.chance, MAILS)]; /* what was there is lost */

    r->seen[r->count] = seen;
    r->key[r->count] = key;
    r->is_value[r->count] = is_value;
    r->known[at][key] |= seen | (ops)1 << r->count++;
    buf_clear(&m->news);
    buf_append_str(&m->news, buf_str(&r->w.news));
    m->from = at;
    m->key = key;
    m->known = r->known[at][key];
}

static void write(struct record *r, u32 at, u32 key)
{
    struct reading *read = &r->readings[key];
    bool removes = prng_chance(&r->w.chance, 250000), has_read = read->context[0] != 0;
    char line[4100];

    if (has_read && prng_chance(&r->w.chance, 700000)) {
        if (removes)
            snprintf(line, sizeof line, "Q.DEL k%u CONTEXT %s", key, read->context);
        else
            snprintf(line, sizeof line, "Q.SET k%u v%u CONTEXT %s", key, r->count, read->context);
        CHECK(ring_say(&r->w, at, line).at[0] != '-');
        note(r, at, key, read->known, !removes);
    } else {
        snprintf(line, sizeof line, removes ? "DEL k%u" : "SET k%u v%u", key, r->count);
        ring_say(&r->w, at, line);
        if (r->w.news.len) note(r, at, key, r->known[at][key], !removes);
    }
}

static void step(struct record *r)
{
    struct ring_world *w = &r->w;
    u32 at = (u32)prng_below(&w->chance, RING_NODES), other = (at + 1) % RING_NODES,
        key = (u32)prng_below(&w->chance, KEYS);
    u64 what = prng_below(&w->chance, 100);

    if (what < 35 && r->count < OPS_MAX) {
        write(r, at, key);
    } else if (what < 50) {
        look(r, at, key);
    } else if (what < 80) {
        struct mail *m = &r->mails[prng_below(&w->chance, MAILS)];
        if (!m->news.len || m->from == at) return;
        ring_tell(w, m->from, at, buf_str(&m->news));
        r->known[at][m->key] |= m->known;
    } else if (what < 85) {
        ring_restart(&w->nodes[at]);
    } else if (what < 92) {
        ring_push(w, at, other);
        for (u32 k = 0; k < KEYS; k++) r->known[other][k] |= r->known[at][k];
    } else {
        ring_tidy(w, at);
    }
}

static bool is_alive(const struct record *r, u32 op)
{
    for (u32 i = 0; i < r->count; i++)
        if (r->key[i] == r->key[op] && r->seen[i] >> op & 1) return false;
    return r->is_value[op];
}

static void check_key(struct record *r, u32 at, u32 key, u64 seed)
{
    char line[40], value[40];
    u32 alive = 0;

    snprintf(line, sizeof line, "Q.GET k%u", key);
    str said = ring_say(&r->w, at, line);
    for (u32 i = 0; i < r->count; i++) {
        if (r->key[i] != key) continue;
        snprintf(value, sizeof value, "\r\nv%u\r\n", i);
        bool is_told = memmem(said.at, said.len, value, strlen(value));
        if (is_told != is_alive(r, i))
            fail_msg("seed %lu: v%u of k%u: %.*s", seed, i, key, STR_ARG(said));
        alive += is_told;
    }
    snprintf(value, sizeof value, "*2\r\n*%u\r\n", alive);
    CHECK(!memcmp(said.at, value, strlen(value)));
}

TEST(versions, are_those_that_no_writer_had_read)
{
    for (u64 seed = 1; seed <= test_rounds(3000); seed++) {
        struct record r = {0};
        ring_world_init(&r.w, seed);
        r.w.flags = ENTRY_SIBLINGS;
        for (u32 i = 0; i < 120; i++) step(&r);
        ring_come_together(&r.w);
        for (u32 at = 0; at < RING_NODES; at++) {
            CHECK_EQ(ring_digest(&r.w, at), ring_digest(&r.w, 0));
            for (u32 key = 0; key < KEYS; key++) check_key(&r, at, key, seed);
        }
        for (u32 i = 0; i < MAILS; i++) buf_done(&r.mails[i].news);
        ring_world_done(&r.w);
    }
}

/* ---- one by one ---- */

static void say(struct ring_world *w, u32 at, const char *line, const char *wanted)
{
    str said = ring_say(w, at, line);
    if (said.len < strlen(wanted) || memcmp(said.at, wanted, strlen(wanted)))
        fail_msg("%s says %.*s", line, STR_ARG(said));
}

TEST(versions, do_not_grow_while_readers_and_writers_take_turns)
{
    struct ring_world w;
    char contexts[4][4000], line[4100];

    ring_world_init(&w, 1);
    w.flags = ENTRY_SIBLINGS;
    for (u32 i = 0; i < 4; i++) take_context(ring_say(&w, 0, "Q.GET k"), contexts[i]);
    for (u32 i = 0; i < 2000; i++) {
        u32 who = (u32)prng_below(&w.chance, 4), at = (u32)prng_below(&w.chance, RING_NODES);
        snprintf(line, sizeof line, "Q.SET k %u CONTEXT %s", i, contexts[who]);
        say(&w, at, line, "+OK");
        ring_push(&w, at, (at + 1) % RING_NODES);
        ring_push(&w, at, (at + 2) % RING_NODES);
        ring_tidy(&w, at);
        str said = ring_say(&w, at, "Q.GET k");
        CHECK(memcmp(said.at, "*2\r\n*", 5) == 0 && said.at[5] <= '4' && said.at[6] == '\r');
        take_context(said, contexts[who]);
        CHECK(strlen(contexts[who]) < 1000);
    }
    ring_world_done(&w);
}

TEST(versions, of_another_key_or_cluster_are_refused)
{
    struct ring_world w;
    char context[4000], line[4100];

    ring_world_init(&w, 1);
    say(&w, 0, "SET a 1", "+OK");
    say(&w, 0, "SADD s 1", ":1");
    say(&w, 0, "Q.GET s", "-WRONGTYPE");
    take_context(ring_say(&w, 0, "Q.GET a"), context);
    snprintf(line, sizeof line, "Q.SET b 2 CONTEXT %s", context);
    say(&w, 0, line, "-BADCONTEXT the context is another key's");
    snprintf(line, sizeof line, "Q.SET a 2 CONTEXT %s", context + 2);
    say(&w, 0, line, "-BADCONTEXT this is no context");
    context[2] ^= 1; /* of the cluster's id */
    snprintf(line, sizeof line, "Q.DEL a CONTEXT %s", context);
    say(&w, 0, line, "-BADCONTEXT the context is another cluster's");
    context[2] ^= 1;
    context[30] ^= 1;
    snprintf(line, sizeof line, "Q.SET a 2 CONTEXT %s", context);
    say(&w, 0, line, "-BADCONTEXT");
    say(&w, 0, "GET a", "$1\r\n1\r\n");
    context[30] ^= 1;
    snprintf(line, sizeof line, "Q.SET a 2 CONTEXT %s EX 100", context);
    say(&w, 0, line, "+OK");
    say(&w, 0, "TTL a", ":100");
    snprintf(line, sizeof line, "Q.SET a 2 CONTEXT %s NX", context);
    say(&w, 0, line, "-ERR syntax error");
    ring_world_done(&w);
}

/* An increment that the reader had not seen is not taken away by what he writes. */
TEST(versions, leave_what_was_counted_beside_them)
{
    struct ring_world w;
    char context[4000], line[4100];

    ring_world_init(&w, 1);
    say(&w, 0, "INCRBY a 100", ":100");
    take_context(ring_say(&w, 0, "Q.GET a"), context);
    say(&w, 0, "INCRBY a 5", ":105");
    snprintf(line, sizeof line, "Q.SET a 7 CONTEXT %s", context);
    say(&w, 1, line, "+OK"); /* which has heard of neither */
    ring_come_together(&w);
    for (u32 i = 0; i < RING_NODES; i++) say(&w, i, "GET a", "$2\r\n12\r\n");
    ring_world_done(&w);
}

TEST(versions, are_one_where_the_latest_is_wanted)
{
    struct ring_world w;

    ring_world_init(&w, 1);
    w.flags = ENTRY_LATEST;
    say(&w, 0, "INCRBY a 5", ":5");
    say(&w, 1, "INCRBY a 7", ":7");
    say(&w, 1, "ZINCRBY z 2 m", "$1\r\n2");
    ring_come_together(&w);
    for (u32 i = 0; i < RING_NODES; i++) {
        say(&w, i, "GET a", "$1\r\n7\r\n");
        say(&w, i, "Q.GET a", "*2\r\n*1\r\n$1\r\n7\r\n");
        say(&w, i, "ZSCORE z m", "$1\r\n2");
    }
    ring_world_done(&w);
}

TEST(versions, that_expired_do_not_count_towards_the_limit)
{
    struct ring_world w;
    char context[4000], line[4100];
    u64 bytes = 0;

    ring_world_init(&w, 1);
    w.flags = ENTRY_SIBLINGS;
    take_context(ring_say(&w, 0, "Q.GET k"), context);
    snprintf(line, sizeof line, "Q.SET k old CONTEXT %s PX 1", context);
    for (u32 i = 1; i <= 300; i++) {
        say(&w, 0, line, "+OK");
        w.now_us += 5000;
        say(&w, 0, "EXISTS k", ":0");
        if (i == 100) bytes = ring_row_bytes(&w, 0);
    }
    CHECK(ring_row_bytes(&w, 0) <= bytes);
    snprintf(line, sizeof line, "Q.SET k new CONTEXT %s", context);
    for (u32 i = 0; i < 100; i++) say(&w, 0, line, "+OK");
    say(&w, 0, line, "-TOOBIG 100 values");
    ring_come_together(&w);
    say(&w, 1, "Q.GET k", "*2\r\n*1\r\n$3\r\nnew\r\n");
    ring_world_done(&w);
}

TEST_MAIN(RUN(versions, that_expired_do_not_count_towards_the_limit),
          RUN(versions, are_those_that_no_writer_had_read),
          RUN(versions, do_not_grow_while_readers_and_writers_take_turns),
          RUN(versions, of_another_key_or_cluster_are_refused),
          RUN(versions, leave_what_was_counted_beside_them),
          RUN(versions, are_one_where_the_latest_is_wanted))
