/* Writes of keys that clients of other nodes keep copies of, on a real log. The other nodes' gateways are the test. */
#include "replica/machine/feed.h"
#include "replica/part/testing/one_group.h"
#include "wire/peer/track.h"

#define ANSWERS 64

static struct told { /* answers by the number of the request */
    bool came;
    u64 index;
    struct buf reply;
} told[ANSWERS];
static u64 number;
static struct feed *feed;

static void take_any(void *context, const struct part_answer *a)
{
    struct told *t = &told[a->to.number];

    (void)context;
    t->came = true;
    t->index = a->index;
    buf_clear(&t->reply);
    buf_append_str(&t->reply, a->reply);
}

/* ---- the machine: texts, which tells what changed ---- */

static void listen(struct machine *m, struct feed *f) { (void)m, feed = f; }

static void keys(const struct machine *m, const struct entry *e, bool read, machine_key_fn fn,
                 void *context)
{
    struct reader r = reader_of(e->body);
    struct entry_command c;

    (void)m;
    if (entry_decode_command(&r, &c)) return;
    if (!read || c.argc == 1) fn(context, c.argv[0]);
    entry_command_done(&c);
}

static void tell_change(void *context, str key)
{
    (void)context;
    feed_add(feed, &(struct feed_event){.kind = FEED_CHANGED, .subject = key});
}

static err apply(struct machine *m, const struct entry *e, u64 ver, struct buf *out)
{
    if ((e->op == ENTRY_COMMAND || e->op == ENTRY_PREPARE) && feed)
        keys(m, e, false, tell_change, NULL);
    return texts_apply(m, e, ver, out);
}

static struct machine_ops ops;
static struct machine *make(struct store *store)
{
    static const struct machine_feed_ops feed_ops = {.listen = listen};

    ops = texts_ops;
    ops.feed = &feed_ops;
    ops.requests.keys = keys;
    ops.apply = apply;
    return texts_new(&ops, store, 1);
}

/* ---- the nodes ---- */

static nanos passed; /* leases end when a test says so, however busy the machine is */
static nanos mono(struct env *env) { return (void)env, ++passed; }

static struct one *open(void)
{
    static struct env_ops slow;

    feed = NULL;
    number = 0;
    struct one *o = one_with(make);
    o->part->host.answer = take_any;
    passed = env_mono(o->f.env);
    slow = *o->f.env->ops;
    slow.mono = mono;
    o->f.env->ops = &slow;
    return o;
}

static void done(struct one *o)
{
    one_free(o);
    for (u32 i = 0; i < ANSWERS; i++) buf_done(&told[i].reply);
    memset(told, 0, sizeof told);
}

static enum entry_op writes_by = ENTRY_COMMAND;

static u64 send(struct one *o, enum part_kind kind, node_id node, str body, u64 session)
{
    enum entry_op op = kind == PART_WRITE ? writes_by : ENTRY_COMMAND;
    struct entry e = {.apply_ver = ENTRY_APPLY_VER, .op = (u8)op, .body = body};
    struct part_request r = {.kind = kind,
                             .from = {.node = node, .boot = 1, .number = ++number},
                             .entry = entry_make(&e),
                             .tracks = session,
                             .deadline = env_mono(o->f.env) + 30 * NANOS_SEC};

    assert(number < ANSWERS);
    part_submit(o->part, &r);
    return number;
}

static u64 command(struct one *o, enum part_kind kind, node_id node, const char *key, u64 session)
{
    struct buf body = {0};
    const str words[] = {str_of(key), STR("x")};

    entry_encode_command(0, words, kind == PART_WRITE ? 2 : 1, &body);
    u64 sent = send(o, kind, node, buf_str(&body), session);
    buf_done(&body);
    return sent;
}

static u64 question(struct one *o, node_id node, u64 session, u64 confirmed)
{
    struct buf body = {0};

    track_ask_encode(&(struct track_ask){.session = session, .told = confirmed}, &body);
    u64 sent = send(o, PART_TRACK, node, buf_str(&body), 0);
    buf_done(&body);
    return sent;
}

static u64 awaited;
static bool has_come(struct fixture *f)
{
    turn(one_of(f));
    return told[awaited].came;
}

static void await(struct one *o, u64 request)
{
    awaited = request;
    fixture_run(&o->f, has_come);
}

static bool has_applied_all(struct fixture *f)
{
    struct part *p = one_of(f)->part;

    turn(one_of(f));
    return !p->submit.queue.count && part_applied(p) == raft_last(part_raft(p)).index;
}

/* What can be answered is. */
static void settle(struct one *o)
{
    fixture_run(&o->f, has_applied_all);
    turn(o);
}

static u64 begin(struct one *o, node_id node)
{
    u64 first = question(o, node, 0, 0);

    await(o, first);
    CHECK(told[first].index != 0);
    return told[first].index;
}

static bool names(u64 answer, const char *key, u64 *last)
{
    struct track_news news;
    struct track_event e;

    CHECK_OK(track_news_decode(buf_str(&told[answer].reply), &news));
    struct reader r = reader_of(news.events);
    *last = news.last;
    return track_next_event(&r, &e) && e.kind == TRACK_KEY && str_equal(e.subject, str_of(key));
}

/* ---- */

TEST(track, a_write_is_answered_when_all_copies_are_known_to_be_void)
{
    struct one *o = open();
    u64 last, session = begin(o, 2), asks = question(o, 2, session, 0);

    await(o, command(o, PART_READ, 2, "a", session));
    u64 other = command(o, PART_WRITE, 3, "b", 0), write = command(o, PART_WRITE, 3, "a", 0);
    await(o, other);
    await(o, asks);
    settle(o);
    CHECK(names(asks, "a", &last));
    CHECK(!told[write].came);
    question(o, 2, session, last);
    await(o, write);
    await(o, command(o, PART_WRITE, 3, "a", 0)); /* there are no copies any more */
    done(o);
}

/* Its vote may be the last one that its client waits for. */
TEST(track, a_transaction_over_partitions_waits_for_copies_with_its_vote)
{
    struct one *o = open();
    u64 last, session = begin(o, 2), asks = question(o, 2, session, 0);

    await(o, command(o, PART_READ, 2, "a", session));
    writes_by = ENTRY_PREPARE;
    u64 vote = command(o, PART_WRITE, 3, "a", 0);
    writes_by = ENTRY_COMMAND;
    await(o, asks);
    settle(o);
    CHECK(names(asks, "a", &last));
    CHECK(!told[vote].came);
    question(o, 2, session, last);
    await(o, vote);
    done(o);
}

/* Who reads it would else be ahead of the copies. */
TEST(track, nobody_is_told_the_new_value_before)
{
    struct one *o = open();
    u64 last, session = begin(o, 2), asks = question(o, 2, session, 0);

    await(o, command(o, PART_READ, 2, "a", session));
    command(o, PART_WRITE, 3, "a", 0);
    await(o, asks);
    u64 read = command(o, PART_READ, 3, "a", 0), repeated = command(o, PART_WRITE, 4, "a", 0);
    settle(o);
    CHECK(!told[read].came);
    CHECK(!told[repeated].came);
    CHECK(names(asks, "a", &last));
    asks = question(o, 2, session, last);
    await(o, read);
    await(o, asks);
    CHECK(names(asks, "a", &last)); /* the second write's */
    question(o, 2, session, last);
    await(o, repeated);
    done(o);
}

TEST(track, a_silent_node_delays_no_write_for_longer_than_its_lease)
{
    struct one *o = open();
    u64 session = begin(o, 2);

    await(o, command(o, PART_READ, 2, "a", session));
    u64 write = command(o, PART_WRITE, 3, "a", 0);
    settle(o);
    CHECK(!told[write].came);
    passed += 600 * NANOS_MS;
    await(o, write);
    u64 asks = question(o, 2, session, 0);
    await(o, asks);
    CHECK_EQ(told[asks].index, 0); /* it has to begin anew */
    done(o);
}

/* Its clients believe in their copies until their node hears of it. */
TEST(track, a_session_that_ends_here_delays_writes_until_its_lease_is_over)
{
    struct one *o = open();
    u64 session = begin(o, 2);

    await(o, command(o, PART_READ, 2, "a", session));
    await(o, question(o, 2, session + 1, 0)); /* another one's: all that the node had is over */
    u64 write = command(o, PART_WRITE, 3, "a", 0);
    settle(o);
    CHECK(!told[write].came);
    passed += 600 * NANOS_MS;
    await(o, write);
    done(o);
}

TEST(track, a_node_that_started_again_delays_nobody)
{
    struct one *o = open();
    u64 session = begin(o, 2);

    await(o, command(o, PART_READ, 2, "a", session));
    part_on_peer_lost(o->part, 2, true);
    u64 write = command(o, PART_WRITE, 3, "a", 0);
    settle(o);
    CHECK(told[write].came);
    done(o);
}

/* As the leader of a later term would: it knows by the log alone who may have copies. */
TEST(track, another_leader_waits_until_each_node_has_begun_anew)
{
    struct one *o = open();
    u64 session = begin(o, 2);

    await(o, command(o, PART_READ, 2, "a", session));
    track_free(o->part);
    track_begin_anew(o->part);
    u64 write = command(o, PART_WRITE, 3, "a", 0);
    settle(o);
    u64 read = command(o, PART_READ, 3, "a", 0);
    u64 other = command(o, PART_READ, 3, "b", 0), old = question(o, 2, session, 0);
    await(o, other);
    await(o, old);
    CHECK_EQ(told[old].index, 0);
    u64 anew = begin(o, 2);
    settle(o);
    CHECK(!told[write].came); /* the question may be an old one */
    CHECK(!told[read].came);
    question(o, 2, anew, 0);
    await(o, write);
    await(o, read);
    done(o);
}

TEST(track, clients_of_the_leaders_own_node_need_no_mark)
{
    struct one *o = open();
    u64 applied = part_applied(o->part), session = begin(o, 1);

    CHECK_EQ(part_applied(o->part), applied);
    CHECK(part_has_session(o->part, session));
    track_begin_anew(o->part);
    CHECK(!part_has_session(o->part, session));
    done(o);
}

TEST_MAIN(RUN(track, a_session_that_ends_here_delays_writes_until_its_lease_is_over),
          RUN(track, a_transaction_over_partitions_waits_for_copies_with_its_vote),
          RUN(track, a_write_is_answered_when_all_copies_are_known_to_be_void),
          RUN(track, nobody_is_told_the_new_value_before),
          RUN(track, a_silent_node_delays_no_write_for_longer_than_its_lease),
          RUN(track, a_node_that_started_again_delays_nobody),
          RUN(track, another_leader_waits_until_each_node_has_begun_anew),
          RUN(track, clients_of_the_leaders_own_node_need_no_mark))
