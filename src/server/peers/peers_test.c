/* Who is let in, and by which way and how far frames queue. Node 1 is the test's, node 2 the peer. */
#include "server/peers/testing/two_peers.h"

TEST(peers, a_member_is_let_in)
{
    open_node_1();
    CHECK(is_let_in((struct greeting_of){.cluster = 7, .from = 2, .to = 1}));
    close_node_1();
}

/* Node 2 drops its replies until its own connection to node 1 is up. */
TEST(peers, a_member_is_connected_only_while_it_can_reply)
{
    struct buf status = {0};

    open_node_1();
    reach_node_2();
    CHECK(is_let_in((struct greeting_of){.cluster = 7, .from = 2, .to = 1}));
    CHECK(!peers_is_connected(fixture.peers, 2));

    status_encode(&(struct status){0}, &status);
    put(fixture.accepted, FRAME_STATUS, buf_str(&status));
    CHECK(peers_is_connected(fixture.peers, 2));

    event(ENV_CLOSED, fixture.accepted);
    CHECK(!peers_is_connected(fixture.peers, 2));
    buf_done(&status);
    close_node_1();
}

TEST(peers, a_node_of_another_cluster_is_refused)
{
    open_node_1();
    CHECK(!is_let_in((struct greeting_of){.cluster = 8, .from = 2, .to = 1}));
    close_node_1();
}

/* Node 1 is new, and guessed 7. */
TEST(peers, a_new_node_learns_its_cluster_where_it_dials)
{
    for (u32 is_new = 0; is_new < 2; is_new++) {
        open_node_1();
        fixture.is_new = is_new;
        CHECK(!is_let_in((struct greeting_of){.cluster = 8, .from = 2, .to = 1})); /* anybody could say so */
        CHECK_EQ(fixture.self.config.cluster_id[0], 7);
        peers_turn(fixture.peers);
        struct stream *s = fixture.dialled[0];
        answer_dialler(s, (struct greeting_of){.cluster = 8, .from = 2, .to = 1});
        CHECK_EQ(called, is_new ? 8 : 7);
        CHECK_EQ(can_send_to_node_2(), is_new);
        CHECK_EQ(fixture.self.config.cluster_id[0], is_new ? 8 : 7);
        close_node_1();
    }
}

TEST(peers, a_certificate_that_names_a_node_is_good_for_no_other)
{
    open_node_1();
    fixture.certified = 2;
    CHECK(is_let_in((struct greeting_of){.cluster = 7, .from = 2, .to = 1}));
    fixture.certified = 3;
    CHECK(!is_let_in((struct greeting_of){.cluster = 7, .from = 2, .to = 1}));
    close_node_1();
}

/* Its address was another node's before. */
TEST(peers, who_looks_for_another_node_is_refused)
{
    open_node_1();
    CHECK(!is_let_in((struct greeting_of){.cluster = 7, .from = 2, .to = 4}));
    close_node_1();
}

TEST(peers, a_node_that_was_removed_is_refused_and_told_so)
{
    struct frame f;
    str body, bytes;

    open_node_1();
    CHECK(!is_let_in((struct greeting_of){.cluster = 7, .from = 3, .to = 1}));
    CHECK(next_frame(fixture.accepted, &f, &body, &bytes));
    CHECK_EQ(f.type, FRAME_JOIN_REPLY);
    fixture.was_member = false;
    CHECK(!is_let_in((struct greeting_of){.cluster = 7, .from = 3, .to = 1}));
    CHECK_EQ(fixture.accepted->out.len, 0);
    CHECK(!was_answered); /* else it would found a cluster on the word of who does not know it */
    close_node_1();
}

static void send_frame(u32 from_boot, u32 to_boot)
{
    struct frame f = {.type = FRAME_RAFT, .src_node = 2, .src_boot = from_boot, .dst_node = 1, .dst_boot = to_boot};
    frame_end(&fixture.accepted->in, frame_begin(&fixture.accepted->in, &f));
    event(ENV_RECEIVED, fixture.accepted);
}

TEST(peers, a_frame_of_another_life_ends_the_connection)
{
    static const struct {
        u32 from, to;
    } lives[] = {{PEER_BOOT - 1, BOOT}, {PEER_BOOT, BOOT - 1}};

    for (u32 i = 0; i < ARRAY_LEN(lives); i++) {
        open_node_1();
        CHECK(is_let_in((struct greeting_of){.cluster = 7, .from = 2, .to = 1}));
        send_frame(PEER_BOOT, BOOT);
        CHECK_EQ(fixture.frames, 1);
        send_frame(lives[i].from, lives[i].to);
        CHECK_EQ(fixture.frames, 1);
        CHECK(fixture.closed);
        close_node_1();
    }
}

/* What node 1 tells node 2 of its earlier lives. */
static struct past answer_to(struct greeting_of g)
{
    g.cluster = 7, g.from = 2, g.to = 1;
    CHECK(is_let_in(g));
    return proved.past;
}

TEST(peers, a_node_is_told_of_its_earlier_lives_before_all_else)
{
    struct frame status = {.type = FRAME_STATUS, .src_node = 2, .src_boot = PEER_BOOT, .dst_node = 1, .dst_boot = BOOT, .part = 4096};

    open_node_1();
    CHECK_EQ(answer_to((struct greeting_of){.life = 1}).boot, 0);
    size_t place = frame_begin(&fixture.accepted->in, &status);
    status_encode(&(struct status){0}, &fixture.accepted->in);
    frame_end(&fixture.accepted->in, place);
    event(ENV_RECEIVED, fixture.accepted);
    CHECK_EQ(answer_to((struct greeting_of){.life = 1}).boot, 0); /* the same life */
    struct past past = answer_to((struct greeting_of){.life = 2});     /* and the number of its start is that of before */
    CHECK(past.boot == PEER_BOOT && past.mileage == 4096);
    CHECK_EQ(fixture.restarts, 1); /* it may not have what it acknowledged */
    CHECK(is_let_in((struct greeting_of){.cluster = 7, .from = 2, .to = 1, .life = 3, .level = 1})); /* an older program is asked nothing */
    CHECK_EQ(fixture.accepted->out.len, 0);
    close_node_1();
}

TEST(peers, whose_directory_is_an_older_copy_says_nothing_to_others)
{
    struct greeting_of g = {.cluster = 7, .from = 2, .to = 1, .past = {.boot = BOOT, .mileage = 9}};

    for (u32 older = 0; older < 2; older++, g.past.boot = BOOT - 1) {
        open_node_1();
        peers_turn(fixture.peers);
        answer_dialler(fixture.dialled[0], g);
        CHECK_EQ(fixture.recalled.mileage, 9);
        CHECK_EQ(can_send_to_node_2(), older);
        close_node_1();
    }
}

TEST(peers, a_snapshot_does_not_go_before_heartbeats)
{
    open_node_1();
    reach_node_2();
    CHECK(has_room(FRAME_SNAPSHOT_CHUNK, false));
    CHECK_EQ(fixture.dialled[0]->out.len, 0);
    CHECK(fixture.dialled[1]->out.len > 0);
    CHECK(has_room(FRAME_RAFT, false));
    CHECK(fixture.dialled[0]->out.len > 0);
    close_node_1();
}

static bool takes_channel(struct frame f, u8 channel)
{
    struct buf *out = peers_begin(fixture.peers, 2, &f, true);
    if (out) peers_end(fixture.peers);
    return out == &fixture.dialled[channel]->out;
}

TEST(peers, control_has_its_own_connection_while_channel_0_is_up)
{
    const struct frame ping = {.type = FRAME_PING}, vote = {.type = FRAME_RAFT, .is_vote = true};

    open_node_1();
    reach_node_2();
    CHECK(takes_channel(ping, 1) && takes_channel(vote, 0));
    peers_turn(fixture.peers);
    answer_dialler(fixture.dialled[CHANNEL_CONTROL], (struct greeting_of){.cluster = 7, .from = 2, .to = 1, .channel = CHANNEL_CONTROL});
    CHECK(takes_channel(ping, CHANNEL_CONTROL) && takes_channel(vote, CHANNEL_CONTROL));
    CHECK(takes_channel((struct frame){.type = FRAME_RAFT}, 0));
    event(ENV_CLOSED, fixture.dialled[0]);
    CHECK(!peers_begin(fixture.peers, 2, &ping, true) && !peers_begin(fixture.peers, 2, &vote, true));
    close_node_1();
}

TEST(peers, a_node_of_level_3_gets_no_control_connection)
{
    open_node_1();
    peers_turn(fixture.peers);
    answer_dialler(fixture.dialled[0], (struct greeting_of){.cluster = 7, .from = 2, .to = 1, .level = 3});
    peers_turn(fixture.peers);
    CHECK(can_send_to_node_2() && !fixture.dialled[CHANNEL_CONTROL]);
    close_node_1();
}

/* In two seconds of periodic calls, each followed by one that announces a change. */
static u32 statuses_on_bulk_channel(u32 level, bool gives_support)
{
    u32 counts[2] = {};
    struct frame f;
    str body, bytes;

    open_node_1();
    peers_turn(fixture.peers);
    for (u8 channel = 0; channel < 2; channel++)
        answer_dialler(fixture.dialled[channel], (struct greeting_of){.cluster = 7, .from = 2, .to = 1, .channel = channel, .level = level});
    if (gives_support) CHECK(has_room(FRAME_PING, true));
    for (nanos end = fixture.self.now + 2 * NANOS_SEC; fixture.self.now < end;) {
        peers_send_status(fixture.peers, &(struct status){}, 1);
        fixture.self.now += 20 * NANOS_MS;
        peers_send_status(fixture.peers, &(struct status){}, 2);
        fixture.self.now = peers_status_due(fixture.peers);
    }
    for (u8 channel = 0; channel < 2; channel++)
        while (next_frame(fixture.dialled[channel], &f, &body, &bytes)) counts[channel] += f.type == FRAME_STATUS;
    CHECK_EQ(counts[0], 20);
    close_node_1();
    return counts[1];
}

TEST(status, is_a_rare_keepalive_unless_the_peer_is_supported_or_old)
{
    CHECK_EQ(statuses_on_bulk_channel(4, false), 2);
    CHECK_EQ(statuses_on_bulk_channel(4, true), 10);
    CHECK_EQ(statuses_on_bulk_channel(3, false), 10);
}

TEST(status, support_begins_between_keepalives_and_then_needs_frequent_frames)
{
    open_node_1();
    reach_node_2();
    fixture.self.now += 990 * NANOS_MS;
    CHECK(has_room(FRAME_PING, true));
    fixture.self.now += 300 * NANOS_MS;
    put(fixture.dialled[0], FRAME_STATUS, STR(""));
    fixture.self.now += 710 * NANOS_MS;
    CHECK(!has_room(FRAME_PING, true));
    close_node_1();
}

TEST(status, a_link_without_keepalives_is_closed)
{
    open_node_1();
    reach_node_2();
    fixture.self.now += 2700 * NANOS_MS;
    peers_turn(fixture.peers);
    CHECK(can_send_to_node_2());
    fixture.self.now = peers_deadline(fixture.peers);
    CHECK_EQ(fixture.self.now, NANOS_SEC + 2800 * NANOS_MS);
    peers_turn(fixture.peers);
    CHECK(!can_send_to_node_2());
    close_node_1();
}

/* A row goes whole: the marker of a partition has all that transactions have prepared there, and names their keys again. */
TEST(peers, the_longest_row_of_a_snapshot_fits_a_frame_however_small_values_are)
{
    const size_t prepared = 2 * 16 * MIB;
    struct buf row = {0};

    open_node_1();
    CHECK(is_let_in((struct greeting_of){.cluster = 7, .from = 2, .to = 1}));
    memset(buf_reserve(&row, prepared), 0, prepared);
    buf_extend(&row, prepared);
    put(fixture.accepted, FRAME_SNAPSHOT_CHUNK, buf_str(&row));
    CHECK_EQ(fixture.frames, 1);
    buf_done(&row);
    close_node_1();
}

TEST(peers, what_can_be_repeated_finds_no_room_in_a_long_queue)
{
    open_node_1();
    reach_node_2();
    memset(buf_reserve(&fixture.dialled[0]->out, A_LOT), 0, A_LOT);
    buf_extend(&fixture.dialled[0]->out, A_LOT);
    CHECK(!has_room(FRAME_RAFT, true));
    CHECK(has_room(FRAME_RAFT, false));
    close_node_1();
}

/* Request numbers begin anew at each start, so an old reply could match a new request. */
TEST(peers, a_reply_to_an_earlier_boot_is_not_sent)
{
    struct frame reply = {.type = FRAME_FORWARD_REPLY, .dst_boot = PEER_BOOT - 1};

    open_node_1();
    reach_node_2();
    CHECK(peers_begin(fixture.peers, 2, &reply, false) == NULL);
    reply.dst_boot = PEER_BOOT;
    CHECK(peers_begin(fixture.peers, 2, &reply, false) != NULL);
    peers_end(fixture.peers);
    close_node_1();
}

static u16 next_port(void)
{
    return discovery_next_address(fixture.peers, &peer_find(fixture.peers, 2)->links[0]).peer_port;
}

TEST(discovery, tries_a_seed_or_a_reported_address_in_turn_with_the_recorded_one)
{
    struct node_config *c = &fixture.self.config;
    struct buf body = {0};

    open_node_1();
    c->seeds[c->seed_count++] = (struct node_member){.host = "seed", .peer_port = 70};
    for (u32 i = 0; i < 4; i++) CHECK_EQ(next_port(), i % 2 * 70);
    CHECK(is_let_in((struct greeting_of){.cluster = 7, .from = 2, .to = 1}));
    join_reply_encode(&(struct join_reply){.member_count = 1, .members = {{2, STR("new:71")}}}, &body);
    put(fixture.accepted, FRAME_ADDRESSES, buf_str(&body));
    for (u32 i = 0; i < 4; i++) CHECK_EQ(next_port(), i % 2 * 71);
    c->named[c->named_count++].id = 2;
    for (u32 i = 0; i < 4; i++) CHECK_EQ(next_port(), 0);
    buf_done(&body);
    close_node_1();
}

TEST(degraded, a_list_has_whole_rows_and_expires)
{
    struct buf rows = {0};

    open_node_1();
    CHECK(is_let_in((struct greeting_of){.cluster = 7, .from = 2, .to = 1}));
    degraded_add(&rows, 9, 3);
    degraded_add(&rows, 256, 1);
    put(fixture.accepted, FRAME_DEGRADED, buf_str(&rows));
    CHECK(degraded_is_reported(fixture.peers, 2, 9, 3));
    CHECK(!degraded_is_reported(fixture.peers, 2, 9, 1));
    CHECK(!degraded_is_reported(fixture.peers, 1, 9, 3));
    fixture.self.now += 3 * DEGRADED_SEND_EVERY;
    CHECK(!degraded_is_reported(fixture.peers, 2, 9, 3));
    put(fixture.accepted, FRAME_DEGRADED, STR("short"));
    CHECK(fixture.closed);
    buf_done(&rows);
    close_node_1();
}

TEST(peers, the_last_frame_of_a_removed_node_is_remembered)
{
    open_node_1();
    nanos heard_at = fixture.self.now += NANOS_SEC;
    CHECK(is_let_in((struct greeting_of){.cluster = 7, .from = 2, .to = 1}));
    fixture.self.now += NANOS_SEC;
    CHECK_EQ(peers_last_departure(fixture.peers), heard_at);
    peers_set(fixture.peers, NULL, 0);
    peers_turn(fixture.peers);
    CHECK_EQ(peers_last_departure(fixture.peers), heard_at);
    close_node_1();
}

TEST_MAIN(RUN(peers, a_member_is_let_in),
          RUN(peers, a_member_is_connected_only_while_it_can_reply),
          RUN(peers, a_node_of_another_cluster_is_refused),
          RUN(peers, a_new_node_learns_its_cluster_where_it_dials),
          RUN(peers, a_certificate_that_names_a_node_is_good_for_no_other),
          RUN(peers, who_looks_for_another_node_is_refused),
          RUN(peers, a_node_that_was_removed_is_refused_and_told_so),
          RUN(peers, a_frame_of_another_life_ends_the_connection),
          RUN(peers, a_node_is_told_of_its_earlier_lives_before_all_else),
          RUN(peers, whose_directory_is_an_older_copy_says_nothing_to_others),
          RUN(peers, a_snapshot_does_not_go_before_heartbeats),
          RUN(peers, control_has_its_own_connection_while_channel_0_is_up),
          RUN(peers, a_node_of_level_3_gets_no_control_connection),
          RUN(status, is_a_rare_keepalive_unless_the_peer_is_supported_or_old),
          RUN(status, support_begins_between_keepalives_and_then_needs_frequent_frames),
          RUN(status, a_link_without_keepalives_is_closed),
          RUN(peers, the_longest_row_of_a_snapshot_fits_a_frame_however_small_values_are),
          RUN(peers, what_can_be_repeated_finds_no_room_in_a_long_queue),
          RUN(peers, a_reply_to_an_earlier_boot_is_not_sent),
          RUN(discovery, tries_a_seed_or_a_reported_address_in_turn_with_the_recorded_one),
          RUN(degraded, a_list_has_whole_rows_and_expires),
          RUN(peers, the_last_frame_of_a_removed_node_is_remembered))
