/* A door to many partitions: which one a command goes to, what is refused, and what asks all. In
 * "orders" partition 0 has the slots 0-4095, 1 4096-8191, 2 8192-12287, 3 12288-16383. `foo` has
 * slot 12182, `bar` 5061, `b` 3300, `c` 7365, `a` 15495, `{bar}x` that of bar. */
#include "frontend/redis/testing/door_orders.h"

TEST(routing, a_key_goes_to_the_partition_of_its_slot)
{
    struct cluster_fixture cf = cluster_open();
    struct far_end *e = fixture_connect(cf.f);

    fixture_send(cf.f, e, "SELECT 16\r\nGET foo\r\nGET bar\r\nGET b\r\nGET a\r\nGET x{bar}\r\n");
    CHECK_GOT(e, "+OK\r\n");
    CHECK(went_to(&cf, 0, 2, "GET foo"));
    CHECK(went_to(&cf, 1, 1, "GET bar"));
    CHECK(went_to(&cf, 2, 0, "GET b"));
    CHECK(went_to(&cf, 3, 3, "GET a"));
    CHECK(went_to(&cf, 4, 1, "GET x{bar}"));
    fixture_send(cf.f, e, "SELECT default\r\nGET foo\r\n");
    CHECK_EQ(cf.f->asked_part[5], PART_DEFAULT);
    answer_each(cf.f, "$-1\r\n");
    cluster_close(&cf);
}

/* Nodes of an older program would stop at it in their log. */
TEST(routing, a_new_command_waits_until_the_cluster_works_at_its_level)
{
    struct cluster_fixture cf = cluster_new_at(1);

    fixture_start(cf.f);
    struct far_end *e = fixture_connect(cf.f);
    fixture_send(cf.f, e, "HSET h f v\r\nMULTI\r\nLPUSH l a\r\nEXEC\r\n");
    CHECK_EQ(cf.f->request_count, 0);
    CHECK(strstr((char *)buf_bytes(&e->got), "-ERR 'hset' needs level 2"));
    CHECK(strstr((char *)buf_bytes(&e->got), "-EXECABORT"));
    buf_clear(&e->got);
    fixture_send(cf.f, e, "Q.EXPLAIN HSET h f v\r\n");
    CHECK(strstr((char *)buf_bytes(&e->got), "-ERR 'hset' needs level 2"));
    buf_clear(&e->got);
    fixture_send(cf.f, e, "Q.SESSION CALL 000102030405060708090a0b0c0d0e8f 1 HSET h f v\r\n");
    CHECK(strstr((char *)buf_bytes(&e->got), "-ERR 'hset' needs level 2"));
    CHECK_EQ(cf.f->request_count, 0);
    fixture_send(
        cf.f, e,
        "SET k v\r\nHGET h f\r\nQ.SESSION CALL 000102030405060708090a0b0c0d0e8f 1 SET k v\r\n");
    CHECK_EQ(cf.f->request_count, 3);
    answer_each(cf.f, "$-1\r\n");
    cluster_close(&cf);
}

TEST(routing, keyspaces_are_selected_by_number_and_name)
{
    struct cluster_fixture cf = cluster_open();
    struct far_end *e = fixture_connect(cf.f);

    fixture_send(cf.f, e, "SELECT 3\r\nSELECT 16\r\nSELECT 2\r\nGET b\r\n");
    CHECK_GOT(e, "+OK\r\n+OK\r\n+OK\r\n");
    CHECK_EQ(cf.f->asked_part[0], cluster_part(&cf, ORDERS, 0));
    CHECK(fixture_asked(cf.f, 0, 2, "GET b")); /* a database of the keyspace */
    fixture_answer(cf.f, 0, "$-1\r\n");
    buf_clear(&e->got);
    fixture_send(
        cf.f, e,
        "SELECT orders\r\nSELECT 19\r\nSELECT 1\r\nSELECT -1\r\nSELECT core\r\nSELECT nosuch\r\n");
    CHECK_GOT(e, "+OK\r\n-ERR DB index is out of range\r\n+OK\r\n-ERR DB index is out of range\r\n"
                 "-ERR value is not an integer or out of range\r\n"
                 "-ERR value is not an integer or out of range\r\n");
    fixture_send(cf.f, e, "RESET\r\nGET b\r\n");
    CHECK_EQ(cf.f->asked_part[1], PART_DEFAULT);
    CHECK(fixture_asked(cf.f, 1, 0, "GET b"));
    fixture_answer(cf.f, 1, "$-1\r\n");
    cluster_close(&cf);
}

TEST(routing, a_keyspaces_user_enters_it)
{
    struct cluster_fixture cf = cluster_open();
    struct far_end *e = fixture_connect(cf.f), *h = fixture_connect(cf.f);

    fixture_send(cf.f, e,
                 "SELECT 5\r\nAUTH default x\r\nGET k\r\nAUTH orders x\r\nGET b\r\nAUTH nobody "
                 "x\r\nAUTH core x\r\n");
    CHECK_EQ(cf.f->asked_part[0], PART_DEFAULT);
    CHECK(fixture_asked(cf.f, 0, 5, "GET k"));
    CHECK(went_to(&cf, 1, 0, "GET b"));
    answer_each(cf.f, "$-1\r\n");
    CHECK_GOT(e, "+OK\r\n+OK\r\n$-1\r\n+OK\r\n$-1\r\n"
                 "-WRONGPASS invalid username-password pair or user is disabled.\r\n"
                 "-WRONGPASS invalid username-password pair or user is disabled.\r\n");
    fixture_send(cf.f, h, "HELLO 3 AUTH orders x\r\nGET b\r\n");
    CHECK(went_to(&cf, 2, 0, "GET b"));
    answer_each(cf.f, "_\r\n");
    buf_clear(&h->got);
    fixture_send(cf.f, h, "CLIENT LIST ID 2\r\n");
    buf_append_u8(&h->got, 0);
    CHECK(strstr((const char *)buf_bytes(&h->got), "user=orders ") != NULL);
    cluster_close(&cf);
}

/* It asks for the versions of a key there, to copy it. */
static bool copies_from(struct cluster_fixture *cf, u32 request, u32 place)
{
    return cf->f->requests[request]->kind == GATEWAY_VERSIONS &&
           cf->f->asked_part[request] == cluster_part(cf, ORDERS, place);
}

TEST(routing, keys_of_one_partition_go_together_and_others_are_copied)
{
    struct cluster_fixture cf = cluster_open();
    struct far_end *e = fixture_connect(cf.f);

    fixture_send(cf.f, e, "SELECT 16\r\nMSET bar 1 c 2\r\nRENAME bar foo\r\n");
    CHECK(went_to(&cf, 0, 1, "MSET bar 1 c 2"));
    CHECK_EQ(cf.f->request_count, 1);
    fixture_answer(cf.f, 0, "+OK\r\n");
    CHECK_GOT(e, "+OK\r\n+OK\r\n");
    CHECK_EQ(cf.f->request_count, 3);
    CHECK(copies_from(&cf, 1, 1));
    CHECK(copies_from(&cf, 2, 2));
    e = fixture_connect(cf.f);
    fixture_send(cf.f, e, "SELECT 17\r\nMGET bar c foo b a\r\n");
    CHECK_EQ(cf.f->asked_part[3], cluster_part(&cf, 17, 0));
    fixture_answer(cf.f, 3, "*0\r\n");
    cluster_close(&cf);
}

TEST(routing, a_transaction_runs_in_the_partition_of_its_keys)
{
    struct cluster_fixture cf = cluster_open();
    struct far_end *e = fixture_connect(cf.f);

    fixture_send(cf.f, e, "SELECT 16\r\nMULTI\r\nSET bar 1\r\nINCR c\r\nEXEC\r\n");
    CHECK_EQ(cf.f->asked_part[0], cluster_part(&cf, ORDERS, 1));
    fixture_answer(cf.f, 0, "*2\r\n+OK\r\n:1\r\n");
    CHECK_GOT(e, "+OK\r\n+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n+OK\r\n:1\r\n");
    fixture_send(cf.f, e, "MULTI\r\nDBSIZE\r\nEXEC\r\n");
    CHECK_GOT(e, "+OK\r\n"
                 "-CROSSSLOT the command covers all 4 partitions of keyspace orders and cannot run "
                 "in them atomically; nothing was done. Use a keyspace with one partition\r\n"
                 "-EXECABORT Transaction discarded because of previous errors.\r\n");
    cluster_close(&cf);
}

TEST(routing, watched_keys_count_for_where_exec_runs)
{
    struct cluster_fixture cf = cluster_open();
    struct far_end *e = fixture_connect(cf.f);

    fixture_send(cf.f, e, "SELECT 16\r\nWATCH bar\r\n");
    CHECK_EQ(cf.f->asked_part[0], cluster_part(&cf, ORDERS, 1));
    struct gateway_reply seen = {.bytes = STR("\1\7\0\0\0\0\0\0\0")};
    struct gateway_request *watch = cf.f->requests[0];
    cf.f->requests[0] = NULL;
    rcbuf_unref(watch->entry);
    watch->done(watch, &seen);
    fixture_turn(cf.f);
    CHECK_GOT(e, "+OK\r\n+OK\r\n");
    fixture_send(cf.f, e, "SELECT default\r\nMULTI\r\nEVAL x 1 foo\r\nEXEC\r\n");
    CHECK_GOT(e, "-ERR keys of this keyspace are watched; UNWATCH before you leave it\r\n"
                 "+OK\r\n+QUEUED\r\n");
    CHECK_EQ(cf.f->request_count, 2);
    CHECK(copies_from(&cf, 1, 2));
    cluster_close(&cf);
}

TEST(routing, program_order_is_kept_for_each_partition)
{
    struct cluster_fixture cf = cluster_open();
    struct far_end *e = fixture_connect(cf.f);
    struct gateway_request **r = cf.f->requests;

    fixture_send(cf.f, e, "SELECT 16\r\nSET bar 1\r\nSET foo 1\r\nGET c\r\nGET foo\r\nGET a\r\n");
    CHECK(r[0]->order == r[2]->order);
    CHECK(r[1]->order == r[3]->order);
    CHECK(r[0]->order != r[1]->order);
    CHECK(r[4]->order != r[0]->order && r[4]->order != r[1]->order);
    answer_each(cf.f, "+OK\r\n");
    cluster_close(&cf);
}

TEST(routing, orders_of_idle_partitions_are_forgotten_but_not_those_under_way)
{
    struct cluster_fixture cf = cluster_open();
    cluster_create(&cf, "wide", "hash:64");
    cluster_host_all(&cf);
    struct far_end *e = fixture_connect(cf.f);
    char text[64];

    fixture_send(cf.f, e, "SELECT wide\r\nSET first 1\r\n");
    struct gateway_order *order = cf.f->requests[0]->order;
    for (u32 i = 0; i < 1000; i++) {
        snprintf(text, sizeof text, "SET k%u 1\r\n", i);
        fixture_send(cf.f, e, text);
        fixture_answer(cf.f, cf.f->request_count - 1, "+OK\r\n");
    }
    fixture_send(cf.f, e, "GET first\r\n");
    CHECK(cf.f->requests[cf.f->request_count - 1]->order == order);
    answer_each(cf.f, "+OK\r\n");
    cluster_close(&cf);
}

TEST(routing, a_partition_not_heard_of_is_a_retriable_error)
{
    struct cluster_fixture cf = cluster_open();
    cluster_create(&cf, "new", "hash:2");
    struct far_end *e = fixture_connect(cf.f);

    fixture_send(cf.f, e,
                 "SELECT new\r\nGET foo\r\nMULTI\r\nSET foo 1\r\nEXEC\r\nDBSIZE\r\nFLUSHDB\r\n");
    CHECK_GOT(e, "+OK\r\n-NOQUORUM this node has not heard of the partition yet; nothing was done, "
                 "try again\r\n"
                 "+OK\r\n-NOQUORUM this node has not heard of the partition yet; nothing was done, "
                 "try again\r\n"
                 "-EXECABORT Transaction discarded because of previous errors.\r\n"
                 "-NOQUORUM this node has not heard of the partition yet\r\n"
                 "-NOQUORUM this node has not heard of the partition yet\r\n");
    cluster_host_all(&cf);
    fixture_send(cf.f, e, "GET foo\r\n");
    CHECK_EQ(cf.f->request_count, 1);
    fixture_answer(cf.f, 0, "$-1\r\n");
    cluster_close(&cf);
}

TEST(routing, a_dropped_keyspace_is_said_to_be)
{
    struct cluster_fixture cf = cluster_open();
    struct far_end *e = fixture_connect(cf.f);

    fixture_send(cf.f, e, "SELECT 16\r\n");
    cluster_do(
        &cf, &(struct core_command){.op = CORE_KS_DROP, .keyspace = ORDERS, .name = STR("orders")});
    fixture_send(cf.f, e,
                 "GET foo\r\nDBSIZE\r\nWAIT 0 0\r\nSELECT 0\r\nSELECT default\r\nSELECT 16\r\n");
    CHECK_GOT(e, "+OK\r\n-ERR the keyspace of this connection was dropped; SELECT another one, or "
                 "SELECT default\r\n"
                 "-ERR the keyspace of this connection was dropped; SELECT another one, or SELECT "
                 "default\r\n"
                 ":1\r\n+OK\r\n+OK\r\n-ERR DB index is out of range\r\n");
    cluster_close(&cf);
}

TEST(routing, a_split_moves_the_keys_of_the_upper_half)
{
    struct cluster_fixture cf = cluster_open();
    struct far_end *e = fixture_connect(cf.f);

    fixture_send(cf.f, e, "SELECT 16\r\nGET b\r\nGET bar\r\n"); /* slots 3300 and 5061 */
    cluster_split(&cf, cluster_part(&cf, ORDERS, 0), 3000, (str){0});
    fixture_send(cf.f, e, "GET b\r\n");
    CHECK_EQ(cf.f->request_count,
             2); /* not the lower half's any more, and the upper is not here yet */
    cluster_host_all(&cf);
    fixture_send(cf.f, e, "GET b\r\nGET bar\r\nSCAN 0\r\n");
    CHECK(went_to(&cf, 0, 0, "GET b"));
    CHECK(went_to(&cf, 2, 1, "GET b"));
    CHECK(went_to(&cf, 3, 2, "GET bar"));
    CHECK(cf.f->asked_part[2] != cf.f->asked_part[0]);
    CHECK(cf.f->asked_part[3] == cf.f->asked_part[1]);
    for (u32 i = 0; i < 4; i++) fixture_answer(cf.f, i, "$-1\r\n");
    buf_clear(&e->got);
    fixture_answer(
        cf.f, 4, "*2\r\n$1\r\n0\r\n*1\r\n$1\r\nk\r\n"); /* goes on in the upper half: 3000 << 48 */
    CHECK_GOT(e, "*2\r\n$18\r\n844424930131840000\r\n*1\r\n$1\r\nk\r\n");
    cluster_close(&cf);
}

/* What the gateway does when the partition does not have the keys, and the map says so too. */
static void give_back(struct fixture *f, u32 i)
{
    struct gateway_request *req = f->requests[i];
    struct gateway_reply reply = {.bytes = STR("-NOQUORUM x\r\n"),
                                  .failed = true,
                                  .moved = rcbuf_from(rcbuf_str(req->entry))};

    f->requests[i] = NULL;
    rcbuf_unref(req->entry);
    req->done(req, &reply);
    rcbuf_unref(reply.moved);
    fixture_turn(f);
}

TEST(routing, what_was_sent_by_an_older_map_goes_on_to_the_new_place)
{
    struct cluster_fixture cf = cluster_open();
    struct far_end *e = fixture_connect(cf.f);
    struct gateway_request **r = cf.f->requests;

    fixture_send(cf.f, e, "SELECT 16\r\nMULTI\r\nSET b 0\r\nEXEC\r\n");
    fixture_send(cf.f, e, "SET b 1\r\n"); /* slot 3300 */
    CHECK(!r[0]->moved(r[0]) && !r[1]->moved(r[1]));
    cluster_split(&cf, cluster_part(&cf, ORDERS, 0), 3000, (str){0});
    cluster_host_all(&cf);
    CHECK(r[0]->moved(r[0]) && r[1]->moved(r[1]));
    buf_clear(&e->got);
    give_back(cf.f, 1); /* it must not pass what is before it */
    give_back(cf.f, 0);
    CHECK_GOT(e, "-NOQUORUM x\r\n-NOQUORUM x\r\n");
    CHECK_EQ(cf.f->request_count, 2);

    fixture_send(cf.f, e, "SET b 2\r\n");
    CHECK(went_to(&cf, 2, 1, "SET b 2"));
    cluster_split(&cf, cluster_part(&cf, ORDERS, 1), 3200, (str){0});
    cluster_host_all(&cf);
    give_back(cf.f, 2);
    fixture_send(cf.f, e, "GET b\r\n");
    CHECK_EQ(cf.f->request_count, 4); /* GET waits */
    CHECK(went_to(&cf, 3, 2, "SET b 2"));
    fixture_answer(cf.f, 3, "+OK\r\n");
    CHECK(went_to(&cf, 4, 2, "GET b"));
    fixture_answer(cf.f, 4, "$1\r\n2\r\n");
    CHECK_GOT(e, "+OK\r\n$1\r\n2\r\n");
    cluster_close(&cf);
}

/* Otherwise the gateway repeats it until its deadline, with all later writes of its connection. */
TEST(routing, a_request_has_moved_if_any_of_its_keys_has)
{
    /* The slot of f is 3168, and that of b 3300. */
    static const char *const requests[] = {
        "MSET f 0 b 0\r\n", "MGET f b\r\n",        "MULTI\r\nSET f 0\r\nSET b 0\r\nEXEC\r\n",
        "WATCH f b\r\n",    "MSET f 0 {f}2 0\r\n",
    };
    struct cluster_fixture cf = cluster_open();

    for (u32 i = 0; i < ARRAY_LEN(requests); i++) {
        struct far_end *e = fixture_connect(cf.f);
        fixture_send(cf.f, e, "SELECT 16\r\n");
        fixture_send(cf.f, e, requests[i]);
        CHECK_EQ(cf.f->request_count, i + 1);
        CHECK(!cf.f->requests[i]->moved(cf.f->requests[i]));
    }
    cluster_split(&cf, cluster_part(&cf, ORDERS, 0), 3200, (str){0});
    cluster_host_all(&cf);
    for (u32 i = 0; i < ARRAY_LEN(requests); i++)
        CHECK_EQ(cf.f->requests[i]->moved(cf.f->requests[i]), i + 1 < ARRAY_LEN(requests));
    cluster_close(&cf);
}

/* The upper half has copied its sessions by then, and would not know this one. */
TEST(routing, a_session_is_not_opened_in_a_partition_that_was_split_since)
{
    struct cluster_fixture cf = cluster_open_serving();
    struct far_end *e = fixture_connect(cf.f);
    u64 first = cluster_part(&cf, ORDERS, 0);
    struct machine *m = NULL, *other = NULL; /* of that span, and of another */
    struct entry open;

    for (u32 i = 0; i < cf.f->part_count; i++)
        *(cf.f->parts[i]->partition.id == first ? &m : &other) = cf.f->parts[i]->machine;
    fixture_send(cf.f, e, "SELECT 16\r\nQ.SESSION OPEN\r\n");
    struct gateway_request *r = cf.f->requests[0];
    CHECK_OK(entry_decode(rcbuf_str(r->entry), &open));
    CHECK(m && machine_covers(m, &open) && !r->moved(r));
    CHECK(other && !machine_covers(other, &open));
    cluster_split(&cf, first, 1000, (str){0});
    cluster_host_all(&cf);
    routes_look(cf.f->door->routes);
    CHECK(r->moved(r));
    give_back(cf.f, 0);
    for (u32 i = 1; i < 4; i++) fixture_answer(cf.f, i, "+OK\r\n");
    CHECK_EQ(cf.f->request_count, 4 + 5);
    for (u32 i = 4; i < 9; i++) fixture_answer(cf.f, i, "+OK\r\n");
    CHECK_EQ(e->got.len, strlen("+OK\r\n$32\r\n\r\n") + 32);
    cluster_close(&cf);
}

/* A partition was split: what is meant for all of it is not done for half of it, but again, for
 * both. */
TEST(routing, what_is_about_all_begins_again_after_a_split)
{
    struct cluster_fixture cf = cluster_open();
    struct far_end *e = fixture_connect(cf.f);
    u64 first = cluster_part(&cf, ORDERS, 0);

    fixture_send(cf.f, e, "SELECT 16\r\nDBSIZE\r\n");
    CHECK_EQ(cf.f->request_count, 4);
    CHECK(!cf.f->requests[0]->moved(cf.f->requests[0]));
    cluster_split(&cf, first, 1000, (str){0});
    cluster_host_all(&cf);
    routes_look(cf.f->door->routes);
    CHECK(cf.f->requests[0]->moved(cf.f->requests[0]));
    give_back(cf.f, 0);
    CHECK_EQ(cf.f->request_count, 9);
    for (u32 i = 4; i < 9; i++) {
        CHECK_EQ(cf.f->asked_part[i], cluster_part(&cf, ORDERS, i - 4));
        fixture_answer(cf.f, i, ":2\r\n");
    }
    CHECK_GOT(e, "+OK\r\n:10\r\n");

    fixture_send(cf.f, e, "FLUSHDB\r\n");
    u32 from = cf.f->request_count - 5;
    for (u32 i = 0; i < 4; i++) fixture_answer(cf.f, from + i, "+OK\r\n");
    cluster_split(&cf, cluster_part(&cf, ORDERS, 4), 15000, (str){0});
    cluster_host_all(&cf);
    routes_look(cf.f->door->routes);
    give_back(cf.f, from + 4);
    CHECK_EQ(cf.f->request_count, from + 5 + 6);
    for (u32 i = 0; i < 6; i++) fixture_answer(cf.f, from + 5 + i, "+OK\r\n");
    CHECK_GOT(e, "+OK\r\n");
    cluster_close(&cf);
}

/* --- WAIT and sessions --- */

TEST(routing, wait_is_about_all_partitions_written)
{
    struct cluster_fixture cf = cluster_open();
    struct far_end *e = fixture_connect(cf.f);

    fixture_send(cf.f, e, "SELECT 16\r\nSET bar 1\r\nSET foo 1\r\n");
    fixture_answer_index(cf.f, 0, STR("+OK\r\n"), 70);
    fixture_answer_index(cf.f, 1, STR("+OK\r\n"), 80);
    fixture_send(cf.f, e, "WAIT 2 100\r\n");
    CHECK_EQ(cf.f->requests[2]->kind, GATEWAY_WAIT);
    CHECK_EQ(cf.f->requests[2]->index, 70);
    CHECK_EQ(cf.f->requests[2]->replicas, 2);
    CHECK_EQ(cf.f->requests[3]->index, 80);
    CHECK_EQ(cf.f->asked_part[3], cluster_part(&cf, ORDERS, 2));
    CHECK(cf.f->requests[3]->deadline == cf.f->self.now + 100 * NANOS_MS);
    fixture_answer(cf.f, 2, ":2\r\n");
    fixture_answer(cf.f, 3, ":1\r\n");
    CHECK_GOT(e, "+OK\r\n+OK\r\n+OK\r\n:1\r\n");
    cluster_close(&cf);
}

TEST(routing, wait_does_not_fail_for_partitions_that_are_gone)
{
    struct cluster_fixture cf = cluster_open();
    struct far_end *e = fixture_connect(cf.f);

    fixture_send(cf.f, e, "SELECT 16\r\nSET bar 1\r\nSET foo 1\r\nSELECT default\r\n");
    fixture_answer_index(cf.f, 0, STR("+OK\r\n"), 70);
    fixture_answer_index(cf.f, 1, STR("+OK\r\n"), 80);
    cluster_do(
        &cf, &(struct core_command){.op = CORE_KS_DROP, .keyspace = ORDERS, .name = STR("orders")});
    for (u32 i = 0; i < cf.f->part_count; i++) /* forgotten */
        if (cf.f->parts[i]->partition.id == cf.f->asked_part[0])
            cf.f->parts[i]->partition.id = 9999;
    cf.f->parts_changes++;
    fixture_send(cf.f, e, "WAIT 2 100\r\n");
    CHECK_GOT(e, "+OK\r\n+OK\r\n+OK\r\n+OK\r\n:1\r\n");
    cluster_close(&cf);
}

TEST(routing, a_session_is_opened_in_every_partition_and_called_in_one)
{
    struct cluster_fixture cf = cluster_open();
    struct far_end *e = fixture_connect(cf.f);

    fixture_send(cf.f, e, "SELECT 16\r\nQ.SESSION OPEN\r\n");
    CHECK_EQ(cf.f->request_count, 4);
    for (u32 i = 0; i < 4; i++) {
        struct entry open = fixture_entry(cf.f, i), first = fixture_entry(cf.f, 0);
        CHECK_EQ(open.op, ENTRY_SESSION_OPEN);
        CHECK(mem_equal(open.session.bytes, first.session.bytes, 16) || i == 0);
        if (i) fixture_answer(cf.f, i, "+OK\r\n");
    }
    fixture_answer(cf.f, 0, "+OK\r\n");
    CHECK(got_begins(e, "+OK\r\n$32\r\n"));
    fixture_send(cf.f, e,
                 "Q.SESSION CALL 00112233445566778899aabbccddeeff 5 INCR bar\r\n"
                 "Q.SESSION CALL 00112233445566778899aabbccddeeff 6 DEL bar foo\r\n");
    CHECK(went_to(&cf, 4, 1, "INCR bar"));
    CHECK_EQ(fixture_entry(cf.f, 4).seq, 5);
    fixture_answer(cf.f, 4, ":1\r\n");
    CHECK(got_begins(e, ":1\r\n-CROSSSLOT the keys"));
    fixture_send(cf.f, e, "Q.SESSION CLOSE 00112233445566778899aabbccddeeff\r\n");
    for (u32 i = 5; i < 9; i++)
        fixture_answer(cf.f, i, i == 6 ? "-SESSION unknown x\r\n" : "+OK\r\n");
    CHECK_GOT(e, "+OK\r\n");
    cluster_close(&cf);
}

TEST_MAIN(RUN(routing, a_new_command_waits_until_the_cluster_works_at_its_level),
          RUN(routing, a_key_goes_to_the_partition_of_its_slot),
          RUN(routing, keyspaces_are_selected_by_number_and_name),
          RUN(routing, a_keyspaces_user_enters_it),
          RUN(routing, keys_of_one_partition_go_together_and_others_are_copied),
          RUN(routing, a_transaction_runs_in_the_partition_of_its_keys),
          RUN(routing, watched_keys_count_for_where_exec_runs),
          RUN(routing, program_order_is_kept_for_each_partition),
          RUN(routing, orders_of_idle_partitions_are_forgotten_but_not_those_under_way),
          RUN(routing, a_partition_not_heard_of_is_a_retriable_error),
          RUN(routing, a_dropped_keyspace_is_said_to_be),
          RUN(routing, a_split_moves_the_keys_of_the_upper_half),
          RUN(routing, what_was_sent_by_an_older_map_goes_on_to_the_new_place),
          RUN(routing, a_request_has_moved_if_any_of_its_keys_has),
          RUN(routing, a_session_is_not_opened_in_a_partition_that_was_split_since),
          RUN(routing, what_is_about_all_begins_again_after_a_split),
          RUN(routing, wait_is_about_all_partitions_written),
          RUN(routing, wait_does_not_fail_for_partitions_that_are_gone),
          RUN(routing, a_session_is_opened_in_every_partition_and_called_in_one))
