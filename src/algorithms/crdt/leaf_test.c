/* Replicas of two elements, with messages that are lost, late and repeated, and actors that end. What must be there in
 * the end is told by the record of who had seen what, which knows nothing of the join. */
#include "base/mem.h"
#include "base/prng.h"
#include "base/testing/test.h"
#include "algorithms/crdt/value.h"
#include "base/testing/rounds.h"

#include <stdio.h>

#define REPLICAS 3
#define ELEMENTS 2
#define OPS_MAX  40
#define MAILS    64

enum op_kind { OP_SET, OP_DEL, OP_INCR };

typedef u64 ops; /* a set of operations: bit by number */

struct op {
    enum op_kind kind;
    u32 element;
    i64 by; /* of an INCR; the text of a SET */
    struct dot dot;
    ops seen; /* by a SET or DEL: these it takes away */
};

struct replica {
    u64 actor;
    struct dots clock, said[REPLICAS]; /* mine; what others have said of theirs */
    struct buf rows[ELEMENTS];
    ops known[ELEMENTS];
};

struct mail {
    bool is_full;
    u32 to, from, element;
    struct buf leaf;
    struct dots clock, settles;
    ops known;
};

struct reading { /* of a client, for a later write */
    bool is_full;
    struct buf leaf;
    struct dots had;
    ops known;
};

struct world {
    struct prng chance;
    struct replica replicas[REPLICAS];
    struct mail mails[MAILS];
    struct reading readings[ELEMENTS];
    struct op ops[OPS_MAX];
    u32 op_count;
    u64 actors, time;
};

static struct leaf leaf_of(const struct buf *row)
{
    struct leaf l = {0};
    if (!row->len) return l;
    struct reader r = reader_of(buf_str(row));
    CHECK_OK(leaf_decode(&r, &l));
    CHECK_OK(reader_end(&r));
    return l;
}

static void store(struct buf *row, struct leaf *l)
{
    struct buf new = {0};
    if (!leaf_is_empty(l)) leaf_encode(l, &new);
    leaf_done(l);
    buf_done(row);
    *row = new;
}

static void copy_buf(struct buf *to, const struct buf *from)
{
    buf_clear(to);
    buf_append_str(to, buf_str(from));
}

/* ---- operations ---- */

static void send(struct world *w, u32 from, u32 to, u32 element, const struct dots *settles)
{
    struct replica *r = &w->replicas[from];
    struct mail *m =
        &w->mails[prng_below(&w->chance, MAILS)]; /* one that is there already is lost */
    m->is_full = true;
    m->from = from;
    m->to = to;
    m->element = element;
    m->known = r->known[element];
    copy_buf(&m->leaf, &r->rows[element]);
    dots_copy(&m->clock, &r->clock);
    dots_copy(&m->settles, settles);
}

static void take_away(struct world *w, struct replica *r, struct op *o, struct leaf *l)
{
    struct reading *read = &w->readings[o->element];

    if (!read->is_full || prng_chance(&w->chance, 500000)) {
        o->seen = r->known[o->element];
        leaf_remove(l, o->dot);
        return;
    }
    struct leaf had = leaf_of(&read->leaf);
    o->seen = read->known;
    leaf_remove_read(l, o->dot, &r->clock, &read->had, &had);
    r->known[o->element] |= read->known;
    leaf_done(&had);
}

static void operate(struct world *w)
{
    u32 at = (u32)prng_below(&w->chance, REPLICAS);
    struct replica *r = &w->replicas[at];
    struct op *o = &w->ops[w->op_count];
    char digits[LEAF_DIGITS];

    *o = (struct op){.kind = (enum op_kind)prng_below(&w->chance, 3),
                     .element = (u32)prng_below(&w->chance, ELEMENTS),
                     .by = (i64)prng_between(&w->chance, 1, 9) * 100,
                     .dot = {r->actor, dots_last(&r->clock, r->actor) + 1}};
    struct leaf l = leaf_of(&r->rows[o->element]);
    snprintf(digits, sizeof digits, "%d", (int)o->by);
    if (o->kind == OP_INCR)
        leaf_add_whole(&l, o->dot, o->by);
    else
        take_away(w, r, o, &l);
    if (o->kind == OP_SET) leaf_write(&l, o->dot, ++w->time, str_of(digits));
    dots_add(&r->clock, o->dot);
    r->known[o->element] |= (ops)1 << w->op_count;
    w->op_count++;
    leaf_forget_later(&l, &r->clock);
    store(&r->rows[o->element], &l);

    struct dots settles = {0};
    dots_add(&settles, o->dot);
    for (u32 to = 0; to < REPLICAS; to++)
        if (to != at) send(w, at, to, o->element, &settles);
    dots_done(&settles);
}

static void read_value(struct world *w)
{
    u32 element = (u32)prng_below(&w->chance, ELEMENTS);
    struct replica *r = &w->replicas[prng_below(&w->chance, REPLICAS)];
    struct reading *to = &w->readings[element];

    to->is_full = true;
    to->known = r->known[element];
    copy_buf(&to->leaf, &r->rows[element]);
    struct leaf l = leaf_of(&to->leaf);
    leaf_context(&l, &r->clock, &to->had);
    leaf_done(&l);
}

/* ---- messages ---- */

static void receive(struct world *w, const struct mail *m)
{
    struct replica *r = &w->replicas[m->to];
    struct leaf mine = leaf_of(&r->rows[m->element]), theirs = leaf_of(&m->leaf);

    leaf_join(&mine, &r->clock, NULL, &theirs, &m->clock);
    dots_join(&r->clock, &m->settles);
    leaf_forget_later(&mine, &r->clock);
    dots_join(&r->said[m->from], &m->clock);
    r->known[m->element] |= m->known;
    store(&r->rows[m->element], &mine);
    leaf_done(&theirs);
}

static void forget_laters(struct replica *r)
{
    for (u32 e = 0; e < ELEMENTS; e++) {
        struct leaf l = leaf_of(&r->rows[e]);
        leaf_forget_later(&l, &r->clock);
        store(&r->rows[e], &l);
    }
}

/* The dots that one lacks, and the leaves they belong to. */
static void pull(struct world *w, u32 at, u32 from)
{
    struct dots settles = {0};

    for (u32 e = 0; e < ELEMENTS; e++) {
        struct replica *r = &w->replicas[at], *s = &w->replicas[from];
        dots_clear(&settles);
        for (u32 i = 0; i < w->op_count; i++)
            if (w->ops[i].element == e && dots_has(&s->clock, w->ops[i].dot) &&
                !dots_has(&r->clock, w->ops[i].dot))
                dots_add(&settles, w->ops[i].dot);
        if (!settles.count) continue;
        struct mail m = {.to = at,
                         .from = from,
                         .element = e,
                         .known = s->known[e],
                         .leaf = s->rows[e],
                         .clock = s->clock,
                         .settles = settles};
        receive(w, &m);
    }
    dots_join(&w->replicas[at].said[from], &w->replicas[from].clock);
    forget_laters(&w->replicas[at]);
    dots_done(&settles);
}

/* All have these, and I have all that they had by then. */
static void settle(struct world *w, u32 at)
{
    struct replica *r = &w->replicas[at];
    struct dots stable = {0};

    dots_copy(&stable, &r->clock);
    for (u32 other = 0; other < REPLICAS; other++) {
        if (other == at) continue;
        if (!dots_covers(&r->clock, &r->said[other])) dots_clear(&stable);
        dots_meet(&stable, &r->said[other]);
    }
    for (u32 e = 0; e < ELEMENTS; e++) {
        struct leaf l = leaf_of(&r->rows[e]);
        leaf_settle(&l, &stable);
        store(&r->rows[e], &l);
    }
    dots_done(&stable);
}

static void step(struct world *w)
{
    u64 what = prng_below(&w->chance, 100);
    u32 at = (u32)prng_below(&w->chance, REPLICAS),
        other = (at + 1 + (u32)prng_below(&w->chance, REPLICAS - 1)) % REPLICAS;

    if (what < 25 && w->op_count < OPS_MAX)
        operate(w);
    else if (what < 30)
        read_value(w);
    else if (what < 33)
        w->replicas[at].actor = ++w->actors; /* it starts again, with the rows it has */
    else if (what < 40)
        pull(w, at, other);
    else if (what < 50)
        settle(w, at);
    else {
        struct mail *m = &w->mails[prng_below(&w->chance, MAILS)];
        if (!m->is_full) return;
        receive(w, m);
        m->is_full = prng_chance(&w->chance, 300000); /* it may come once more */
    }
}

/* ---- what must be there ---- */

static bool is_alive(const struct world *w, u32 op)
{
    for (u32 i = 0; i < w->op_count; i++)
        if (w->ops[i].kind != OP_INCR && w->ops[i].element == w->ops[op].element &&
            (w->ops[i].seen >> op & 1))
            return false;
    return true;
}

static void check_element(struct world *w, u32 element)
{
    struct leaf l = leaf_of(&w->replicas[0].rows[element]);
    u32 registers = 0;
    i64 sum = 0;

    for (u32 i = 0; i < w->op_count; i++) {
        const struct op *o = &w->ops[i];
        if (o->element != element || o->kind == OP_DEL || !is_alive(w, i)) continue;
        if (o->kind == OP_INCR)
            sum += o->by;
        else
            registers++;
    }
    CHECK_EQ(l.register_count, registers);
    CHECK_EQ(leaf_sum_whole(&l), sum);
    CHECK_EQ(leaf_exists(&l), registers > 0 || sum > 0);
    CHECK_EQ(l.later.count, 0);
    for (u32 i = 0; i < l.amount_count; i++) CHECK(!leaf_amount_is_gone(&l.amounts[i]));
    for (u32 r = 1; r < REPLICAS; r++)
        CHECK(str_equal(buf_str(&w->replicas[0].rows[element]),
                        buf_str(&w->replicas[r].rows[element])));
    leaf_done(&l);
}

static void come_together(struct world *w)
{
    for (u32 round = 0; round < 3; round++)
        for (u32 a = 0; a < REPLICAS; a++)
            for (u32 b = 0; b < REPLICAS; b++)
                if (a != b) pull(w, a, b);
    for (u32 a = 0; a < REPLICAS; a++) {
        CHECK(dots_equal(&w->replicas[0].clock, &w->replicas[a].clock));
        settle(w, a);
    }
}

static void world_done(struct world *w)
{
    for (u32 r = 0; r < REPLICAS; r++) {
        dots_done(&w->replicas[r].clock);
        for (u32 i = 0; i < REPLICAS; i++) dots_done(&w->replicas[r].said[i]);
        for (u32 e = 0; e < ELEMENTS; e++) buf_done(&w->replicas[r].rows[e]);
    }
    for (u32 i = 0; i < MAILS; i++) {
        buf_done(&w->mails[i].leaf);
        dots_done(&w->mails[i].clock);
        dots_done(&w->mails[i].settles);
    }
    for (u32 e = 0; e < ELEMENTS; e++) {
        buf_done(&w->readings[e].leaf);
        dots_done(&w->readings[e].had);
    }
}

TEST(leaf, is_what_nobody_has_seen_and_taken_away)
{
    for (u64 seed = 1; seed <= test_rounds(20000); seed++) {
        struct world w = {0};
        prng_init(&w.chance, seed, 7);
        for (u32 r = 0; r < REPLICAS; r++) w.replicas[r].actor = ++w.actors;
        for (u64 steps = prng_between(&w.chance, 5, 200); steps > 0; steps--) step(&w);
        come_together(&w);
        for (u32 e = 0; e < ELEMENTS; e++) check_element(&w, e);
        world_done(&w);
    }
}

/* ---- one by one ---- */

static const struct dots nothing = {0};

static struct dots clock_of(u64 actor, u64 last)
{
    struct dots d = {0};
    dots_add_run(&d, (struct dot_run){actor, 1, last});
    return d;
}

TEST(leaf, an_increment_beside_a_delete_counts_alone)
{
    struct leaf here = {0}, there = {0};
    struct dots both = clock_of(1, 1), mine = {0}, theirs = {0};

    leaf_add_whole(&here, (struct dot){1, 1}, 100);
    leaf_copy(&there, &here);
    leaf_add_whole(&here, (struct dot){1, 2}, 1);
    leaf_remove(&there, (struct dot){2, 1});
    dots_copy(&mine, &both);
    dots_copy(&theirs, &both);
    dots_add(&mine, (struct dot){1, 2});
    dots_add(&theirs, (struct dot){2, 1});
    leaf_join(&here, &mine, NULL, &there, &theirs);
    CHECK(leaf_exists(&here));
    CHECK_EQ(leaf_sum_whole(&here), 1);
    leaf_done(&here);
    leaf_done(&there);
    dots_done(&both);
    dots_done(&mine);
    dots_done(&theirs);
}

TEST(leaf, an_increment_is_above_all_old_floors)
{
    struct leaf old = {0}, new = {0};
    struct dots had = clock_of(1, 1), has = clock_of(1, 2);

    leaf_add_whole(&old, (struct dot){1, 1}, 100);
    leaf_remove(&old, (struct dot){2, 1}); /* is settled elsewhere, and nothing of it left there */
    leaf_add_whole(&new, (struct dot){1, 2}, 1);
    leaf_join(&old, &had, NULL, &new, &has);
    CHECK_EQ(leaf_sum_whole(&old), 1);
    leaf_done(&old);
    leaf_done(&new);
    dots_done(&had);
    dots_done(&has);
}

TEST(leaf, a_text_is_the_latest_and_a_number_what_was_added_to_it)
{
    struct leaf l = {0};
    char digits[LEAF_DIGITS];

    CHECK(!leaf_exists(&l));
    leaf_write(&l, (struct dot){1, 1}, 5, STR("40"));
    leaf_write(&l, (struct dot){2, 1}, 4, STR("later in order, earlier in time"));
    leaf_add_whole(&l, (struct dot){2, 2}, 2);
    CHECK_STR(leaf_text(&l, digits), "42");
    leaf_write(&l, (struct dot){3, 1}, 6, STR("no number"));
    CHECK_STR(leaf_text(&l, digits), "no number");
    leaf_remove(&l, (struct dot){3, 2});
    CHECK(!leaf_exists(&l));
    leaf_done(&l);
}

TEST(leaf, a_sum_stops_at_the_ends_of_its_range)
{
    struct leaf l = {0};
    i64 whole;

    leaf_add_whole(&l, (struct dot){1, 1}, INT64_MAX);
    leaf_add_whole(&l, (struct dot){2, 1}, 5);
    CHECK_EQ(leaf_sum_whole(&l), INT64_MAX);
    leaf_write(&l, (struct dot){2, 2}, 1, STR("-7"));
    CHECK(leaf_whole(&l, &whole));
    CHECK_EQ(whole, INT64_MAX - 2);
    leaf_done(&l);
}

TEST(leaf, a_predecessor_that_comes_late_is_no_sibling)
{
    struct leaf first = {0}, second = {0}, mine = {0};
    struct dots sent = clock_of(1, 2), clock = {0};

    leaf_write(&first, (struct dot){1, 1}, 1, STR("old"));
    leaf_write(&second, (struct dot){1, 2}, 2, STR("new"));
    leaf_join(&mine, &clock, NULL, &second, &sent);
    dots_add(&clock, (struct dot){1, 2});
    leaf_forget_later(&mine, &clock);
    CHECK_EQ(mine.later.count, 1);
    leaf_join(&mine, &clock, NULL, &first, &nothing);
    CHECK_EQ(mine.register_count, 1);
    CHECK_STR(mine.registers[0].value, "new");
    leaf_done(&mine);
    leaf_done(&first);
    leaf_done(&second);
    dots_done(&sent);
    dots_done(&clock);
}

TEST_MAIN(RUN(leaf, is_what_nobody_has_seen_and_taken_away),
          RUN(leaf, an_increment_beside_a_delete_counts_alone),
          RUN(leaf, an_increment_is_above_all_old_floors),
          RUN(leaf, a_text_is_the_latest_and_a_number_what_was_added_to_it),
          RUN(leaf, a_sum_stops_at_the_ends_of_its_range),
          RUN(leaf, a_predecessor_that_comes_late_is_no_sibling))
