/* How nodes prove that they know the cluster's secret, or a join token. */
#include "server/peers/testing/two_peers.h"

static struct secrets secret_of(u8 byte, u64 generation)
{
    struct secrets s = {.newest = {.generation = generation, .key = {byte}}};
    s.agreed = s.newest;
    return s;
}

static struct greeting_of member_with(struct secrets s)
{
    return (struct greeting_of){.cluster = 7, .from = 2, .to = 1, .secrets = s};
}

TEST(proof, lets_in_who_knows_the_secret_alone)
{
    struct greeting_of older = member_with((struct secrets){0});

    older.level = 1;
    open_node_1();
    fixture.self.secrets = secret_of(5, 1);
    CHECK(is_let_in(member_with(secret_of(5, 1))));
    CHECK(!is_let_in(member_with(secret_of(6, 1))));
    CHECK(!is_let_in(member_with((struct secrets){0})));
    CHECK(!is_let_in(older));
    close_node_1();
}

/* It names the right one, but signs with another key. */
TEST(proof, the_name_of_the_secret_is_no_proof)
{
    struct greeting said = {0};
    struct frame f;
    str body, bytes;
    struct proof p = {.kind = PROOF_SECRET, .hmac = {1}};
    struct buf b = {0};

    open_node_1();
    fixture.self.secrets = secret_of(5, 1);
    struct secret_name n = secret_name_of(&fixture.self.secrets.newest);
    mem_copy(p.id, n.id, sizeof n.id);
    event(ENV_ACCEPTED, NULL);
    put_hello(&fixture.accepted->in, member_with((struct secrets){0}));
    event(ENV_RECEIVED, fixture.accepted);
    while (next_frame(fixture.accepted, &f, &body, &bytes)) greeting_hear(&said, bytes);
    proof_encode(&p, &b);
    put(fixture.accepted, FRAME_PROOF, buf_str(&b));
    CHECK(fixture.closed);
    buf_done(&b);
    close_node_1();
}

TEST(proof, cannot_be_repeated_on_another_connection)
{
    struct frame f;
    str body, bytes;
    struct buf heard = {0};

    open_node_1();
    fixture.self.secrets = secret_of(5, 1);
    CHECK(is_let_in(member_with(secret_of(5, 1))));
    buf_append_str(&heard, buf_str(&proof_sent));
    event(ENV_ACCEPTED, NULL);
    put_hello(&fixture.accepted->in, member_with((struct secrets){0}));
    event(ENV_RECEIVED, fixture.accepted);
    while (next_frame(fixture.accepted, &f, &body, &bytes)) continue;
    put(fixture.accepted, FRAME_PROOF, buf_str(&heard));
    CHECK(fixture.closed);
    buf_done(&heard);
    close_node_1();
}

/* Node 1 dials a stranger, who sends its own proof back. */
TEST(proof, cannot_be_sent_back_to_its_maker)
{
    struct secrets known = secret_of(5, 1);
    struct greeting said = {0};
    struct challenge c;
    struct proof p;
    struct proved back = {0};
    struct buf b = {0};
    struct frame f;
    str body, bytes;

    open_node_1();
    fixture.self.secrets = known;
    peers_turn(fixture.peers);
    struct stream *s = fixture.dialled[0];
    event(ENV_CONNECTED, s);
    CHECK(next_frame(s, &f, &body, &bytes));
    put_hello(&s->in, member_with((struct secrets){0}));
    event(ENV_RECEIVED, s);
    proof_ask(&fixture.env, &known, (str){0}, &said, &c); /* the names of secrets are no secret */
    challenge_encode(&c, &b);
    put(s, FRAME_CHALLENGE, buf_str(&b));
    CHECK(next_frame(s, &f, &body, &bytes) && f.type == FRAME_PROOF);
    CHECK_OK(proof_decode(body, &p));
    mem_copy(back.hmac, p.hmac, sizeof back.hmac);
    buf_clear(&b);
    proved_encode(&back, &b);
    put(s, FRAME_PROVED, buf_str(&b));
    CHECK(!can_send_to_node_2());
    buf_done(&b);
    close_node_1();
}

TEST(proof, is_asked_of_who_is_dialled_too)
{
    static const struct secrets none;

    for (u32 i = 0; i < 3; i++) {
        struct greeting_of g = member_with(i ? none : secret_of(5, 1));
        g.level = i == 2;
        open_node_1();
        fixture.self.secrets = secret_of(5, 1);
        peers_turn(fixture.peers);
        answer_dialler(fixture.dialled[0], g);
        CHECK_EQ(can_send_to_node_2(), i == 0);
        close_node_1();
    }
}

/* A frame that asks to join; what is shown then. */
static void ask_to_join(u32 level, const struct secrets *known, const struct join_token *token)
{
    struct join_request r = {.version_min = 1,
                             .version_max = level,
                             .peer = STR("a:1"),
                             .listeners = listeners_fixed(STR("a:2"), STR("a:3"))};
    struct greeting said = {0};
    struct buf b = {0};
    struct frame f = {.type = FRAME_JOIN};

    event(ENV_ACCEPTED, NULL);
    size_t place = frame_begin(&b, &f);
    join_request_encode(&r, &b);
    frame_end(&b, place);
    greeting_hear(&said, buf_str(&b));
    buf_append_str(&fixture.accepted->in, buf_str(&b));
    buf_done(&b);
    event(ENV_RECEIVED, fixture.accepted);
    if (level > 1 && fixture.self.secrets.newest.generation)
        prove(fixture.accepted, &said, known, token);
}

TEST(proof, a_token_lets_a_node_join_until_it_expires_and_no_more)
{
    static const struct secrets none;
    struct secrets known = secret_of(5, 1), other = secret_of(6, 1);
    struct join_token t = {.expires_us = 100, .salt = {1}}, forged = t;

    token_derive(&known.newest, &t);
    token_derive(&other.newest, &forged);
    open_node_1();
    fixture.self.secrets = known;
    ask_to_join(2, &none, NULL);
    CHECK(fixture.closed && fixture.joins == 0);
    ask_to_join(1, &none, NULL);
    CHECK(fixture.closed && fixture.joins == 0);
    ask_to_join(2, &none, &forged);
    CHECK(fixture.closed && fixture.joins == 0);
    ask_to_join(2, &none, &t);
    CHECK(!fixture.closed && fixture.joins == 1);
    ask_to_join(2, &known, NULL);
    CHECK(!fixture.closed && fixture.joins == 2);
    fixture.wall_us = 100;
    ask_to_join(2, &none, &t);
    CHECK(fixture.closed && fixture.joins == 2);
    t.expires_us = 200; /* its holder would like that */
    ask_to_join(2, &none, &t);
    CHECK(fixture.closed && fixture.joins == 2);
    fixture.self.secrets = none;
    ask_to_join(1, &none, NULL); /* a cluster without a secret is as before */
    CHECK(!fixture.closed && fixture.joins == 3);
    close_node_1();
}

TEST(proof, a_node_that_joins_during_a_renewal_gets_both_secrets)
{
    struct secrets known = secret_of(5, 1);
    struct frame f;
    str body, bytes;
    u32 gifts = 0;

    open_node_1();
    fixture.self.secrets = (struct secrets){.newest = secret_of(6, 2).newest,
                                            .agreed = known.agreed};
    ask_to_join(2, &known, NULL);
    peers_answer_join(fixture.peers, 1, &(struct join_reply){.status = JOIN_DONE, .node = 3});
    while (next_frame(fixture.accepted, &f, &body, &bytes)) gifts += f.type == FRAME_SECRET_GIVE;
    CHECK_EQ(gifts, 2);
    close_node_1();
}

/* Both nodes have made a secret of generation 2. Does node 1 send its own to node 2? */
static bool gives_rival_secret(u8 own, u8 rival, node_id outside_core)
{
    struct secrets theirs = secret_of(rival, 2);
    struct secret_name name = secret_name_of(&theirs.newest);
    struct frame f = {.type = FRAME_SECRET_HAVE, .req = name.generation, .part = get_u64(name.id)};
    str body, bytes;
    bool gives = false;

    open_node_1();
    fixture.outside_core = outside_core;
    fixture.self.secrets = secret_of(5, 1);
    reach_node_2();
    fixture.self.secrets.newest = secret_of(own, 2).newest;
    struct peer *node_2 = peer_find(fixture.peers, 2);
    mem_copy(node_2->public_key, fixture.peers->seal.public_key, PROOF_BYTES);
    spread_on_have(fixture.peers, node_2, &f);
    spread_turn(fixture.peers);
    while (next_frame(fixture.dialled[0], &f, &body, &bytes)) gives |= f.type == FRAME_SECRET_GIVE;
    close_node_1();
    return gives;
}

TEST(proof, a_secret_made_outside_the_metadata_service_loses_every_tie)
{
    CHECK(gives_rival_secret(6, 7, 0) != gives_rival_secret(7, 6, 0));
    CHECK(gives_rival_secret(6, 7, 2));
    CHECK(gives_rival_secret(7, 6, 2));
    CHECK(!gives_rival_secret(6, 6, 2));
}

/* The node has generation 2, and crashed before it saw that all members have it. */
TEST(proof, a_later_secret_keeps_the_one_that_the_other_members_accept)
{
    struct secrets own = {.newest = secret_of(6, 2).newest, .agreed = secret_of(5, 1).agreed};
    struct secrets later = secret_of(7, 3), rival = secret_of(8, 2);

    CHECK_EQ(spread_secrets_after(&own, &later.newest).agreed.key[0], 6);
    CHECK_EQ(spread_secrets_after(&own, &later.newest).newest.key[0], 7);
    CHECK_EQ(spread_secrets_after(&own, &rival.newest).agreed.key[0], 5);
}

static bool tells_its_secret(void)
{
    struct frame f;
    str body, bytes;
    bool tells = false;

    spread_turn(fixture.peers);
    while (next_frame(fixture.dialled[0], &f, &body, &bytes)) tells |= f.type == FRAME_SECRET_HAVE;
    return tells;
}

TEST(proof, a_refused_secret_is_asked_for_again_when_its_node_may_renew)
{
    open_node_1();
    fixture.outside_core = 2;
    fixture.self.secrets = secret_of(5, 1);
    reach_node_2();
    (void)tells_its_secret();
    spread_on_gift(fixture.peers, peer_find(fixture.peers, 2), STR(""));
    CHECK(!tells_its_secret());
    fixture.outside_core = 0;
    CHECK(tells_its_secret());
    CHECK(!tells_its_secret());
    close_node_1();
}

/* The members would refuse the new node, and never give it the secret. */
TEST(proof, is_not_required_until_a_node_that_joins_without_one_has_the_secret)
{
    static const struct secrets none;
    struct frame have = {.type = FRAME_SECRET_HAVE};

    open_node_1();
    fixture.was_member = false;
    ask_to_join(2, &none, NULL);
    CHECK_EQ(fixture.joins, 1);
    fixture.self.secrets.newest = secret_of(5, 1).newest;
    struct secret_name name = secret_name_of(&fixture.self.secrets.newest);
    have.req = name.generation;
    have.part = get_u64(name.id);
    spread_on_have(fixture.peers, peer_find(fixture.peers, 2), &have);
    peers_agree(fixture.peers, true);
    CHECK(!self_wants_proofs(&fixture.self));
    peers_answer_join(fixture.peers, 1, &(struct join_reply){.status = JOIN_DONE, .node = 3});
    peers_agree(fixture.peers, true);
    CHECK(!self_wants_proofs(&fixture.self));
    fixture.was_member = true; /* node 3 was removed again */
    CHECK(!inbound_admits_unproven(fixture.peers));
    close_node_1();
}

/* Who is let in by a token to join speaks for no member. */
TEST(proof, a_token_makes_nobody_a_member)
{
    struct secrets known = secret_of(5, 1);
    struct join_token t = {.expires_us = 100};
    struct greeting said = {0};
    struct frame f;
    str body, bytes;

    token_derive(&known.newest, &t);
    open_node_1();
    fixture.self.secrets = known;
    event(ENV_ACCEPTED, NULL);
    put_hello(&fixture.accepted->in, member_with((struct secrets){0}));
    greeting_hear(&said, buf_str(&fixture.accepted->in));
    event(ENV_RECEIVED, fixture.accepted);
    CHECK(next_frame(fixture.accepted, &f, &body, &bytes));
    greeting_hear(&said, bytes);
    prove(fixture.accepted, &said, &(struct secrets){0}, &t);
    CHECK(fixture.closed);
    close_node_1();
}

TEST_MAIN(RUN(proof, lets_in_who_knows_the_secret_alone),
          RUN(proof, the_name_of_the_secret_is_no_proof),
          RUN(proof, cannot_be_repeated_on_another_connection),
          RUN(proof, cannot_be_sent_back_to_its_maker), RUN(proof, is_asked_of_who_is_dialled_too),
          RUN(proof, a_token_lets_a_node_join_until_it_expires_and_no_more),
          RUN(proof, a_node_that_joins_during_a_renewal_gets_both_secrets),
          RUN(proof, a_secret_made_outside_the_metadata_service_loses_every_tie),
          RUN(proof, a_later_secret_keeps_the_one_that_the_other_members_accept),
          RUN(proof, a_refused_secret_is_asked_for_again_when_its_node_may_renew),
          RUN(proof, is_not_required_until_a_node_that_joins_without_one_has_the_secret),
          RUN(proof, a_token_makes_nobody_a_member))
