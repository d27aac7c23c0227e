/* The limits of a keyspace are one for all doors. What the Redis door makes of them:
 * redis/turns_test.c. */
#include "server/admission/bulkhead.h"

#include "base/testing/test.h"
#include "server/self/self.h"

enum { ORDERS = 16, OTHERS };

static struct self self_with_room(u32 requests)
{
    struct self self = {.now = NANOS_SEC};

    self.config.memory_bytes = 5 * requests * bulkhead_bytes(100 * KIB);
    return self;
}

TEST(bulkhead, what_two_doors_ask_for_a_keyspace_is_counted_together)
{
    struct self self = self_with_room(40);
    struct bulkhead b;
    u32 taken = 0;

    bulkhead_init(&b, &self);
    struct share *doors[] = {share_hold(&b, ORDERS), share_hold(&b, ORDERS)},
                 *others = share_hold(&b, OTHERS);
    while (!share_full(&b, doors[taken % 2], true))
        share_take(&b, doors[taken++ % 2], GATEWAY_WRITE, 100 * KIB);
    CHECK_EQ(taken, 32); /* four fifths */
    CHECK_EQ(share_full(&b, doors[0], false), LIMIT_KEYSPACE_SHARE);
    CHECK_EQ(share_full(&b, others, true), LIMIT_NONE);
    while (taken--) share_give_back(&b, doors[taken % 2], GATEWAY_WRITE, 100 * KIB);
    CHECK_EQ(b.room.bytes, 0);
    share_release(doors[0]);
    share_release(doors[1]);
    share_release(others);
    CHECK(list_is_empty(&b.shares));
}

TEST(bulkhead, a_full_window_holds_back_only_its_own_keyspace)
{
    struct self self = self_with_room(40);
    struct bulkhead b;

    bulkhead_init(&b, &self);
    struct share *s = share_hold(&b, ORDERS), *other = share_hold(&b, OTHERS);
    s->window.bytes = other->window.bytes = 100 * KIB;
    bulkhead_note_work(&b, s);
    bulkhead_note_work(&b, other);
    share_take(&b, s, GATEWAY_WRITE, 100 * KIB);
    CHECK_EQ(share_full(&b, s, true), LIMIT_KEYSPACE_WINDOW);
    CHECK_EQ(share_full(&b, other, true), LIMIT_NONE);
    share_give_back(&b, s, GATEWAY_WRITE, 100 * KIB);
    share_release(s);
    share_release(other);
}

TEST(bulkhead, a_share_outlives_its_clients_while_requests_are_under_way)
{
    struct self self = self_with_room(40);
    struct bulkhead b;

    bulkhead_init(&b, &self);
    struct share *s = share_hold(&b, ORDERS);
    share_take(&b, s, GATEWAY_READ, 10);
    share_release(s);
    CHECK_EQ(s->others, 1);
    share_give_back(&b, s, GATEWAY_READ, 10);
    CHECK(list_is_empty(&b.shares));
}

TEST(bulkhead, two_keyspaces_are_at_work_until_one_was_silent_for_a_second)
{
    struct self self = self_with_room(40);
    struct bulkhead b;

    bulkhead_init(&b, &self);
    struct share *s = share_hold(&b, ORDERS), *other = share_hold(&b, OTHERS);
    bulkhead_note_work(&b, s);
    CHECK(bulkhead_is_alone(&b, s));
    CHECK(!bulkhead_is_alone(&b, other));
    bulkhead_note_work(&b, other);
    CHECK(bulkhead_is_shared(&b));
    self.now += NANOS_SEC;
    bulkhead_note_work(&b, s);
    CHECK(bulkhead_is_alone(&b, s));
    share_release(s);
    share_release(other);
}

TEST_MAIN(RUN(bulkhead, what_two_doors_ask_for_a_keyspace_is_counted_together),
          RUN(bulkhead, a_full_window_holds_back_only_its_own_keyspace),
          RUN(bulkhead, a_share_outlives_its_clients_while_requests_are_under_way),
          RUN(bulkhead, two_keyspaces_are_at_work_until_one_was_silent_for_a_second))
