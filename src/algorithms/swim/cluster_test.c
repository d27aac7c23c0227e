/* Fifty nodes, and a fifth of all datagrams lost. */
#include "algorithms/swim/testing/cluster.h"
#include "base/testing/rounds.h"

#include "base/testing/test.h"

#include <stdio.h>
#include <stdlib.h>

#define LOSS 200000

TEST(cluster, takes_no_living_node_for_dead)
{
    for (u64 seed = 1; seed <= test_rounds(5); seed++) {
        struct cluster *c = cluster_new(50, LOSS, seed);
        run(c, 300 * NANOS_SEC);
        CHECK_EQ(c->wrong, 0);
        for (node_id id = 1; id <= 50; id++) CHECK_EQ(count_seen(c, id, SWIM_DEAD), 0);
        cluster_free(c);
    }
}

static u32 periods_until_known(struct cluster *c, u64 epoch)
{
    node_id who = 1 + (node_id)prng_below(&c->prng, c->count);

    step(c, who, (struct swim_event){.kind = SWIM_SAY, .map_epoch = epoch});
    for (u32 periods = 1;; periods++) {
        run(c, EVERY);
        u32 known = 0;
        for (node_id id = 1; id <= c->count; id++)
            known += id != who &&
                     swim_member(&c->nodes[id].swim, who)->news.facts.map_epoch == epoch;
        if (known == c->count - 1) return periods;
    }
}

static u32 log2_of(u32 n)
{
    u32 bits = 0;
    while ((1u << bits) < n) bits++;
    return bits;
}

TEST(cluster, spreads_a_change_in_a_logarithm_of_periods)
{
    static const u32 sizes[] = {6, 12, 25, 50};

    for (u32 i = 0; i < ARRAY_LEN(sizes); i++) {
        struct cluster *c = cluster_new(sizes[i], LOSS, 7 + i);
        u32 longest = 0, sum = 0;
        run(c, 30 * NANOS_SEC);
        for (u32 trial = 1; trial <= 40; trial++) {
            u32 periods = periods_until_known(c, trial);
            sum += periods;
            if (periods > longest) longest = periods;
        }
        if (getenv("SHOW"))
            printf("n=%u: mean %.1f, longest %u periods\n", sizes[i], sum / 40.0, longest);
        CHECK(longest <= 3 * log2_of(sizes[i]));
        cluster_free(c);
    }
}

TEST(cluster, knows_of_a_death_within_ten_seconds)
{
    for (u64 seed = 1; seed <= test_rounds(20); seed++) {
        struct cluster *c = cluster_new(50, LOSS, seed);
        node_id victim = 1 + (node_id)prng_below(&c->prng, 50);
        nanos took = 0;

        run(c, 30 * NANOS_SEC);
        c->nodes[victim].is_up = false;
        while (count_seen(c, victim, SWIM_DEAD) < 49 && took < 60 * NANOS_SEC) {
            run(c, 100 * NANOS_MS);
            took += 100 * NANOS_MS;
        }
        if (getenv("SHOW"))
            printf("seed %llu: dead for all after %.1f s\n", (unsigned long long)seed,
                   (double)took / NANOS_SEC);
        CHECK(took <= 10 * NANOS_SEC);
        CHECK_EQ(c->wrong, 0);
        cluster_free(c);
    }
}

struct load {
    double messages, bytes;
}; /* of a node, in a second */

static struct load load_of(u32 nodes)
{
    struct cluster *c = cluster_new(nodes, LOSS, 3);
    struct load l;
    u64 sent = 0;

    run(c, 30 * NANOS_SEC);
    for (u32 i = 1; i <= nodes; i++) c->nodes[i].sent = 0;
    c->bytes = 0;
    run(c, 60 * NANOS_SEC);
    for (u32 i = 1; i <= nodes; i++) {
        CHECK(c->nodes[i].sent < 60 * 12);
        sent += c->nodes[i].sent;
    }
    l = (struct load){.messages = (double)sent / nodes / 60,
                      .bytes = (double)c->bytes / nodes / 60};
    if (getenv("SHOW"))
        printf("n=%u: %.1f messages, %.0f bytes a second\n", nodes, l.messages, l.bytes);
    cluster_free(c);
    return l;
}

TEST(cluster, costs_a_node_the_same_whatever_its_size)
{
    struct load few = load_of(12), many = load_of(50);

    CHECK(many.messages < 1.2 * few.messages);
    CHECK(many.bytes < 10000);
}

TEST(cluster, finds_together_after_it_was_cut_in_two)
{
    struct cluster *c = cluster_new(12, LOSS, 5);

    run(c, 10 * NANOS_SEC);
    c->cut_at = 5;
    run(c, 60 * NANOS_SEC);
    CHECK_EQ(count_seen(c, 9, SWIM_DEAD), 5);
    CHECK_EQ(count_seen(c, 2, SWIM_DEAD), 7);
    c->cut_at = 0;
    run(c, 60 * NANOS_SEC);
    for (node_id id = 1; id <= 12; id++) CHECK_EQ(count_seen(c, id, SWIM_DEAD), 0);
    cluster_free(c);
}

TEST(cluster, goes_on_by_streams_where_datagrams_are_blocked)
{
    struct cluster *c = cluster_new(5, LOSS, 5);

    c->has_stream = true;
    c->deaf = 3;
    for (node_id id = 1; id <= 5; id++) start(c, id, 2);
    run(c, 60 * NANOS_SEC);
    CHECK_EQ(c->wrong, 0);
    CHECK_EQ(count_seen(c, 3, SWIM_ALIVE), 4);
    CHECK(swim_is_blocked(swim_member(&c->nodes[1].swim, 3)));
    CHECK(!swim_is_blocked(swim_member(&c->nodes[1].swim, 2)));
    CHECK(periods_until_known(c, 9) <= 9);
    cluster_free(c);
}

TEST_MAIN(RUN(cluster, takes_no_living_node_for_dead),
          RUN(cluster, spreads_a_change_in_a_logarithm_of_periods),
          RUN(cluster, knows_of_a_death_within_ten_seconds),
          RUN(cluster, costs_a_node_the_same_whatever_its_size),
          RUN(cluster, finds_together_after_it_was_cut_in_two),
          RUN(cluster, goes_on_by_streams_where_datagrams_are_blocked))
