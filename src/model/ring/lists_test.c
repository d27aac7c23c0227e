/* Lists at replicas that hear of each other now and then. What must be there, and in which order, is told by the record of who had seen what. */
#include "base/mem.h"
#include "base/testing/rounds.h"
#include "model/ring/testing/ring_fixture.h"

#include <stdio.h>
#include <stdlib.h>

#define PUSHES 60
#define MAILS  8

typedef u64 elements; /* a set: bit by number */

struct record {
    struct ring_world w;
    elements known[RING_NODES]; /* what was pushed, or gone, as far as this one has heard */
    elements gone[RING_NODES];
    elements seen[PUSHES]; /* by who pushed it */
    bool is_right[PUSHES];
    u32 count;
    struct mail {
        struct buf news;
        u32 from;
        elements known, gone;
    } mails[MAILS];
    bool forgets; /* what it remembers beside the rows, before each command */
};

static void forget(struct ring_node *n)
{
    struct buf state = {0};

    n->machine->ops->state_encode(n->machine, &state);
    CHECK_OK(n->machine->ops->state_decode(n->machine, buf_str(&state)));
    buf_done(&state);
}

static struct mail *say(struct record *r, u32 at, const char *line, bool finds)
{
    struct mail *m = &r->mails[prng_below(&r->w.chance, MAILS)]; /* what was there is lost */

    if (r->forgets) forget(&r->w.nodes[at]);
    str said = ring_say(&r->w, at, line);
    CHECK(said.at[0] == ':' && (said.at[1] != '0') == finds);
    buf_clear(&m->news);
    buf_append_str(&m->news, buf_str(&r->w.news));
    m->from = at;
    m->known = m->gone = 0;
    return m;
}

static void write(struct record *r, u32 at)
{
    u32 n = r->count;
    char line[40];
    elements there = r->known[at] & ~r->gone[at];

    if (there && prng_chance(&r->w.chance, 30000)) {
        say(r, at, "DEL l", true)->gone = r->known[at]; /* others may have what is gone here */
        r->gone[at] |= there;
    } else if (n && prng_chance(&r->w.chance, 300000)) {
        elements which = (elements)1 << prng_below(&r->w.chance, n);
        which &= there;
        if (!which) return;
        snprintf(line, sizeof line, "LREM l 0 e%d", __builtin_ctzl(which));
        say(r, at, line, true)->gone = which;
        r->gone[at] |= which;
    } else {
        r->is_right[n] = prng_chance(&r->w.chance, 700000);
        snprintf(line, sizeof line, "%cPUSH l e%u", r->is_right[n] ? 'R' : 'L', n);
        say(r, at, line, true)->known = (elements)1 << n;
        r->seen[n] = there;
        r->known[at] |= (elements)1 << r->count++;
    }
}

static void step(struct record *r)
{
    struct ring_world *w = &r->w;
    u32 at = (u32)prng_below(&w->chance, RING_NODES), other = (at + 1) % RING_NODES;
    u64 what = prng_below(&w->chance, 100);

    if (what < 50 && r->count < PUSHES) {
        write(r, at);
    } else if (what < 85) {
        struct mail *m = &r->mails[prng_below(&w->chance, MAILS)];
        if (!m->news.len || m->from == at) return;
        ring_tell(w, m->from, at, buf_str(&m->news));
        r->known[at] |= m->known;
        r->gone[at] |= m->gone;
    } else if (what < 88) {
        ring_restart(&w->nodes[at]);
    } else if (what < 95) {
        ring_push(w, at, other);
        r->known[other] |= r->known[at];
        r->gone[other] |= r->gone[at];
    } else {
        ring_tidy(w, at);
    }
}

/* The numbers of the elements, as they stand. */
static u32 read_all(struct record *r, u32 at, u32 out[PUSHES])
{
    str said = ring_say(&r->w, at, "LRANGE l 0 -1");
    struct buf text = {0};
    u32 count = 0;

    buf_append_str(&text, said);
    buf_append_u8(&text, 0);
    for (char *e = (char *)buf_bytes(&text); (e = strstr(e, "\ne")); e++)
        out[count++] = (u32)strtoul(e + 2, NULL, 10);
    buf_done(&text);
    return count;
}

static void check(struct record *r, u64 seed)
{
    u32 all[PUSHES], count = read_all(r, 0, all), place[PUSHES] = {0};
    elements there = 0, wanted = 0;

    for (u32 i = 0; i < r->count; i++)
        if (!(r->gone[0] >> i & 1)) wanted |= (elements)1 << i;
    for (u32 i = 0; i < count; i++) {
        there |= (elements)1 << all[i];
        place[all[i]] = i;
    }
    if (there != wanted) fail_msg("seed %lu: %lx is there, not %lx", seed, there, wanted);
    for (u32 n = 0; n < r->count; n++)
        for (u32 s = 0; s < r->count && there >> n & 1; s++) {
            if (!(r->seen[n] >> s & 1) || !(there >> s & 1)) continue;
            if ((place[s] < place[n]) != r->is_right[n])
                fail_msg("seed %lu: e%u stands on the wrong side of e%u", seed, n, s);
        }
}

static u64 run(u64 seed, bool forgets)
{
    struct record *r = mem_zalloc(sizeof *r);

    ring_world_init(&r->w, seed);
    r->forgets = forgets;
    for (u32 i = 0; i < 100; i++) step(r);
    ring_come_together(&r->w);
    for (u32 at = 1; at < RING_NODES; at++) {
        r->gone[0] |= r->gone[at];
        CHECK_EQ(ring_digest(&r->w, at), ring_digest(&r->w, 0));
    }
    check(r, seed);
    u64 sum = ring_digest(&r->w, 0);
    for (u32 i = 0; i < MAILS; i++) buf_done(&r->mails[i].news);
    ring_world_done(&r->w);
    mem_free(r);
    return sum;
}

/* A replay of the log remembers nothing but rows and state, and must give every element the same place. */
TEST(lists, have_what_was_pushed_where_it_was_pushed)
{
    for (u64 seed = 1; seed <= test_rounds(1000); seed++)
        CHECK_EQ(run(seed, false), run(seed, true));
}

static void tell(struct ring_world *w, u32 from, u32 to)
{
    struct buf news = {0};

    buf_append_str(&news, buf_str(&w->news));
    ring_tell(w, from, to, buf_str(&news));
    buf_done(&news);
}

/* Two nodes on one side push in turn, the third one by itself. */
TEST(lists, of_two_sides_stay_together)
{
    struct ring_world w;

    ring_world_init(&w, 1);
    for (u32 c = 0; c < 12; c++) {
        char line[20];
        snprintf(line, sizeof line, "RPUSH l %c", (char)(97 + c));
        ring_say(&w, c % 2, line);
        tell(&w, c % 2, !(c % 2));
        snprintf(line, sizeof line, "RPUSH l %u", 10 + c);
        ring_say(&w, 2, line);
    }
    ring_come_together(&w);
    str said = ring_say(&w, 0, "LRANGE l 0 -1");
    struct buf flat = {0};
    for (size_t i = 1; i < said.len; i++)
        if (said.at[i] >= 'a') buf_append_u8(&flat, said.at[i]);
    CHECK_STR(buf_str(&flat), "abcdefghijkl");
    const u8 *first = memchr(said.at, 'a', said.len), *last = memchr(said.at, 'l', said.len);
    CHECK_EQ(last - first, 11 * 7); /* $1 c, and nothing else */
    buf_done(&flat);
    ring_world_done(&w);
}

/* What removals leave behind for the sake of order goes with the last element. */
TEST(lists, leave_nothing_behind)
{
    struct ring_world w;

    ring_world_init(&w, 1);
    for (u32 i = 0; i < 20; i++) {
        ring_say(&w, i % 2, "RPUSH l x");
        tell(&w, i % 2, !(i % 2));
    }
    ring_say(&w, 0, "RPUSH l y");
    ring_say(&w, 0, "LREM l 0 x");
    ring_say(&w, 0, "LREM l 0 y");
    ring_come_together(&w);
    for (u32 i = 0; i < RING_NODES; i++) CHECK_EQ(ring_row_bytes(&w, i), 0);
    ring_world_done(&w);
}

/* Each pushes behind what it has heard of, and hears of the others' a little later: nobody looks at all that is there. */
TEST(lists, that_are_long_grow_on_all_sides_at_once)
{
    struct ring_world w;
    str argv[502] = {STR("RPUSH"), STR("l")};
    struct buf news[RING_NODES] = {0};

    ring_world_init(&w, 1);
    for (u32 i = 2; i < ARRAY_LEN(argv); i++) argv[i] = STR("x");
    for (u32 i = 0; i < 40; i++) ring_do(&w, &w.nodes[0], true, argv, ARRAY_LEN(argv));
    for (u32 i = 1; i < RING_NODES; i++) ring_fill_up(&w, 0, i);
    u64 before = ring_rows_read(&w);
    for (u32 i = 0; i < 1000; i++) {
        for (u32 at = 0; at < RING_NODES; at++) {
            ring_say(&w, at, i % 3 ? "RPUSH l y" : "LPUSH l y");
            buf_clear(&news[at]);
            buf_append_str(&news[at], buf_str(&w.news));
        }
        for (u32 at = 0; at < RING_NODES; at++)
            for (u32 to = 0; to < RING_NODES; to++)
                if (to != at) ring_tell(&w, at, to, buf_str(&news[at]));
    }
    CHECK(ring_rows_read(&w) - before < 3000 * 200); /* 200 rows for a push, of 20,000 */
    CHECK_STR(ring_say(&w, 0, "LLEN l"), ":23000\r\n");
    ring_come_together(&w);
    for (u32 i = 1; i < RING_NODES; i++) CHECK_EQ(ring_digest(&w, i), ring_digest(&w, 0));
    for (u32 i = 0; i < RING_NODES; i++) buf_done(&news[i]);
    ring_world_done(&w);
}

TEST_MAIN(RUN(lists, that_are_long_grow_on_all_sides_at_once),
          RUN(lists, have_what_was_pushed_where_it_was_pushed),
          RUN(lists, of_two_sides_stay_together), RUN(lists, leave_nothing_behind))
