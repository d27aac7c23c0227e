/* The rules one by one. */
#include "algorithms/swim/testing/swim_fixture.h"

#include "base/testing/test.h"

static struct swim_news alive(node_id node, u64 incarnation)
{
    return (struct swim_news){.node = node, .state = SWIM_ALIVE, .incarnation = incarnation};
}

static struct swim_news suspected(node_id node, u64 incarnation, node_id by)
{
    return (struct swim_news){
        .node = node, .state = SWIM_SUSPECT, .incarnation = incarnation, .by = by};
}

TEST(swim, makes_no_member_of_what_it_hears)
{
    struct fixture *f = fixture_new(3);

    fixture_hear(f, SWIM_PING, 2, alive(9, 5));
    CHECK(!swim_member(&f->swim, 9));
    fixture_hear(f, SWIM_PING, 9, alive(9, 5));
    CHECK_EQ(f->out.send_count, 0);
    mem_free(f);
}

TEST(swim, asks_everybody_within_two_rounds)
{
    struct fixture *f = fixture_new(9);
    u32 asked[10] = {0};

    for (node_id id = 2; id <= 9; id++) fixture_hear(f, SWIM_ACK, id, alive(id, 1));
    for (u32 pings = 0; pings < 16;) {
        f->now = u64_max(f->now, swim_deadline(&f->swim));
        fixture_step(f, (struct swim_event){.kind = SWIM_TICK});
        if (fixture_sent(f, SWIM_PING) == 0) continue;
        struct swim_message m = f->out.send[0];
        asked[m.to]++;
        pings++;
        struct swim_message ack = {.kind = SWIM_ACK,
                                   .from = m.to,
                                   .to = 1,
                                   .subject = m.to,
                                   .sequence = m.sequence,
                                   .news_count = 1,
                                   .news = {alive(m.to, 1)}};
        fixture_step(f, (struct swim_event){.kind = SWIM_RECEIVED, .message = &ack});
    }
    for (node_id id = 2; id <= 9; id++) CHECK_EQ(asked[id], 2);
    CHECK_EQ(f->swim.stats.failed, 0);
    mem_free(f);
}

TEST(swim, tries_a_member_for_another_and_tells_how_that_went)
{
    struct fixture *f = fixture_new(4);
    struct swim_message ask = {
        .kind = SWIM_PING_REQ, .from = 2, .to = 1, .subject = 3, .sequence = 77};

    fixture_step(f, (struct swim_event){.kind = SWIM_RECEIVED, .message = &ask});
    CHECK_EQ(f->out.send_count, 1);
    CHECK(f->out.send[0].kind == SWIM_PING && f->out.send[0].to == 3);
    struct swim_message ack = {
        .kind = SWIM_ACK, .from = 3, .to = 1, .subject = 3, .sequence = f->out.send[0].sequence};
    fixture_step(f, (struct swim_event){.kind = SWIM_RECEIVED, .message = &ack});
    CHECK(f->out.send[0].kind == SWIM_ACK && f->out.send[0].to == 2);
    CHECK(f->out.send[0].subject == 3 && f->out.send[0].sequence == 77);

    fixture_step(f, (struct swim_event){.kind = SWIM_RECEIVED, .message = &ask});
    f->now += EVERY / 4;
    fixture_step(f, (struct swim_event){.kind = SWIM_TICK});
    CHECK(f->out.send[0].kind == SWIM_NACK && f->out.send[0].to == 2 &&
          f->out.send[0].sequence == 77);
    mem_free(f);
}

static nanos lasts(const node_id *by, u32 count)
{
    struct fixture *f = fixture_new(9);
    nanos began = f->now;

    for (node_id id = 2; id <= 9; id++) fixture_hear(f, SWIM_ACK, id, alive(id, 1));
    for (u32 i = 0; i < count; i++) fixture_hear(f, SWIM_ACK, 3, suspected(2, 1, by[i]));
    while (fixture_state(f, 2) == SWIM_SUSPECT) {
        f->now += 50 * NANOS_MS;
        fixture_step(f, (struct swim_event){.kind = SWIM_TICK});
    }
    nanos time = f->now - began;
    mem_free(f);
    return time;
}

TEST(swim, waits_less_the_more_suspect_a_member)
{
    nanos one = lasts((node_id[]){3}, 1), same = lasts((node_id[]){3, 3, 3, 3}, 4),
          two = lasts((node_id[]){3, 4}, 2), all = lasts((node_id[]){3, 4, 5, 6, 7}, 5);

    CHECK_EQ(one, same);
    CHECK(two < one);
    CHECK(all < two);
    CHECK(all >= 4 * EVERY);
}

TEST(swim, believes_a_member_that_refutes)
{
    struct fixture *f = fixture_new(3);

    fixture_hear(f, SWIM_ACK, 3, suspected(2, 5, 3));
    fixture_hear(f, SWIM_ACK, 3, alive(2, 5));
    CHECK_EQ(fixture_state(f, 2), SWIM_SUSPECT); /* that is what was suspected */
    fixture_hear(f, SWIM_ACK, 3, alive(2, 6));
    CHECK_EQ(fixture_state(f, 2), SWIM_ALIVE);
    CHECK_EQ(f->out.change_count, 1);
    mem_free(f);
}

TEST(swim, overtakes_its_life_on_a_disk_that_was_lost)
{
    struct fixture *f = fixture_new(3);
    struct swim_news before = alive(1, (u64)99 << 30);

    before.facts = (struct swim_facts){.version = (u64)99 << 30, .load = 700};
    fixture_hear(f, SWIM_PING, 2, before);
    CHECK(f->out.send[0].news[0].incarnation > before.incarnation);
    CHECK(f->out.send[0].news[0].facts.version > before.facts.version);
    CHECK_EQ(f->out.send[0].news[0].facts.load, 0);
    mem_free(f);
}

TEST(swim, suspects_nobody_who_left)
{
    struct fixture *f = fixture_new(7);

    fixture_step(f, (struct swim_event){.kind = SWIM_LEAVE});
    CHECK(f->out.send_count > SWIM_HELPERS);
    struct swim_news left = f->out.send[0].news[0];
    CHECK_EQ(left.state, SWIM_LEFT);
    mem_free(f);

    f = fixture_new(3);
    left.node = 2;
    fixture_hear(f, SWIM_PING, 2, left);
    fixture_hear(f, SWIM_PING, 3, suspected(2, left.incarnation, 3));
    CHECK_EQ(fixture_state(f, 2), SWIM_LEFT);
    fixture_hear(f, SWIM_PING, 2, alive(2, left.incarnation + 1)); /* it has started again */
    CHECK_EQ(fixture_state(f, 2), SWIM_ALIVE);
    mem_free(f);
}

TEST(codec, keeps_every_field)
{
    struct swim_message m = {.kind = SWIM_PING_REQ,
                             .subject = 3,
                             .sequence = 0x01020304,
                             .news_count = 2},
                        same;
    struct buf bytes = {0};

    m.news[0] = (struct swim_news){.node = 1,
                                   .state = SWIM_ALIVE,
                                   .incarnation = 7,
                                   .facts = {.version = 8, .map_epoch = 9, .load = 250}};
    m.news[1] = suspected(2, 5, 4);
    swim_encode(&m, &bytes);
    CHECK_OK(swim_decode(buf_str(&bytes), &same));
    CHECK_EQ(same.kind, SWIM_PING_REQ);
    CHECK_EQ(same.subject, 3);
    CHECK_EQ(same.sequence, 0x01020304);
    CHECK_EQ(same.news[0].facts.map_epoch, 9);
    CHECK_EQ(same.news[0].facts.load, 250);
    CHECK_EQ(same.news[1].by, 4);
    CHECK_EQ(swim_decode(str_from(buf_bytes(&bytes), bytes.len - 1), &same), ERR_MALFORMED);
    buf_done(&bytes);
}

TEST_MAIN(RUN(swim, makes_no_member_of_what_it_hears), RUN(swim, asks_everybody_within_two_rounds),
          RUN(swim, tries_a_member_for_another_and_tells_how_that_went),
          RUN(swim, waits_less_the_more_suspect_a_member),
          RUN(swim, believes_a_member_that_refutes),
          RUN(swim, overtakes_its_life_on_a_disk_that_was_lost),
          RUN(swim, suspects_nobody_who_left), RUN(codec, keeps_every_field))
