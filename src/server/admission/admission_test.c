/* Two frontends on one node: one reads frames with a length prefix, the other reads lines. Each
 * request is a write to a partition that answers when the test says so. */
#include "server/admission/admission.h"

#include "base/mem.h"
#include "base/testing/test.h"
#include "server/gateway/routes.h"
#include "server/self/self.h"
#include "server/gateway/on_demand.h"

#include <stdio.h>

enum { ORDERS = 16, EVENTS, CLIENTS_MAX = 80, PENDING_MAX = 2048, FRAME_HEAD = sizeof(u32) };

#define BUDGET (4 * MIB)

struct frontend {
    struct admission_frontend admission;
    size_t (*measure)(str input); /* the length of the first request; 0: not known yet */
    const char *wording;          /* its word for a refusal */
};

struct client {
    struct admission_conn admission;
    struct stream stream;
    struct admission_backlog backlog;
    enum limit_id paused_by;
    u32 served, refused, grants;
    u32 retry_ms;
    nanos deadline; /* inherited by the latest request */
    u64 written;
    char refusal[64];
    bool is_partial, is_dropped;
};

static struct {
    struct env env;
    struct self self;
    struct admission admission;
    struct frontend frames, lines;
    struct client clients[CLIENTS_MAX];
    u32 client_count;
    struct {
        struct client *client;
        struct share *share;
        size_t bytes;
    } pending[PENDING_MAX];
    u32 pending_count;
    bool answers_at_once, partition_is_full;
} w;

/* ---- the node: no cluster map, and one partition for the default keyspace ---- */

static struct partition partition = {.id = PART_DEFAULT, .gateway = (struct gateway *)&partition};

const struct core *map_newest(const struct map *m) { return (void)m, NULL; }
node_id map_core_leader(const struct map *m) { return (void)m, 0; }
node_id partition_leader(const struct partition *h) { return (void)h, 0; }
u64 parts_changes(const struct parts *ps) { return (void)ps, 0; }
struct partition *gateway_on_demand(const struct map *m, u64 part)
{
    return (void)m, (void)part, NULL;
}
struct partition *parts_way(struct parts *ps, u64 id) { return (void)ps, (void)id, &partition; }
enum limit_id gateway_full(const struct gateway *g) { return (void)g, LIMIT_NONE; }
nanos gateway_answered_at(const struct gateway *g) { return (void)g, 0; }
nanos gateway_least_delay(const struct gateway *g) { return (void)g, NANOS_MS; }
u64 gateway_room(const struct gateway *g, enum gateway_kind kind)
{
    return (void)g, (void)kind, w.partition_is_full ? 0 : UINT64_MAX;
}

static u64 fake_random(struct env *e) { return (void)e, 7; }
static nanos fake_mono(struct env *e) { return (void)e, w.self.now; }
static void fake_accept(struct env *e, void *p, struct stream *s) { (void)e, (void)p, (void)s; }
static void fake_flush(struct env *e, struct stream *s) { (void)e, (void)s; }

/* ---- the frontends ---- */

static size_t measure_frame(str input)
{
    struct reader r = reader_of(input);

    return input.len < FRAME_HEAD ? 0 : FRAME_HEAD + reader_u32(&r);
}

static size_t measure_line(str input)
{
    const u8 *end = memchr(input.at, '\n', input.len);

    return end ? (size_t)(end - input.at) + 1 : 0;
}

static struct client *client_of(const struct admission_conn *conn)
{
    return CONTAINER_OF(conn, struct client, admission);
}

static struct frontend *frontend_of(const struct client *c)
{
    return CONTAINER_OF(c->admission.frontend, struct frontend, admission);
}

static void refuse(struct client *c, struct admission_refusal why)
{
    admission_count_limit(&w.admission, why.limit);
    snprintf(c->refusal, sizeof c->refusal, "%s %s", frontend_of(c)->wording,
             limit_rows[why.limit].name);
    c->retry_ms = (u32)admission_jitter(c->admission.frontend, why.retry_ms);
    c->refused++;
}

static void answer_all(void)
{
    for (u32 i = 0; i < w.pending_count; i++) {
        struct client *c = w.pending[i].client;
        share_give_back(&w.admission.bulkhead, w.pending[i].share, GATEWAY_WRITE,
                        w.pending[i].bytes);
        c->backlog = (struct admission_backlog){0};
        admission_wake(&c->admission);
    }
    w.pending_count = 0;
}

static void submit(struct client *c, size_t bytes)
{
    admission_establish(&c->admission);
    c->served++;
    c->deadline = admission_inherited_deadline(&c->admission);
    if (w.answers_at_once) return;
    CHECK(w.pending_count < PENDING_MAX);
    w.pending[w.pending_count].client = c;
    w.pending[w.pending_count].bytes = bytes;
    w.pending[w.pending_count++].share = admission_charge(&c->admission, GATEWAY_WRITE, bytes);
    c->backlog.requests++;
    c->backlog.request_bytes += bytes;
}

static bool is_complete(struct client *c, size_t bytes)
{
    const struct buf *in = &c->stream.in;
    size_t needs = bytes ? bytes : 2 * in->len;

    c->is_partial = !bytes || bytes > in->len;
    if (c->is_partial && needs > in->limit) admission_request_input(&c->admission, needs);
    return !c->is_partial;
}

static u32 serve(struct admission_conn *conn, u32 max)
{
    struct client *c = client_of(conn);
    u32 cost = 0;

    while (cost < max && c->stream.in.len) {
        size_t bytes = frontend_of(c)->measure(buf_str(&c->stream.in));
        c->paused_by = admission_check(conn, &c->backlog);
        if (c->paused_by || !is_complete(c, bytes)) break;
        if (w.partition_is_full && !admission_is_shed(conn)) {
            admission_wait_for_partition(conn, PART_DEFAULT, GATEWAY_WRITE);
            break;
        }
        cost += admission_begin_request(conn, bytes);
        if (admission_is_shed(conn))
            refuse(c, admission_shed_refusal(conn));
        else
            submit(c, bytes);
        admission_consume(conn, bytes);
        if (admission_has_large_input(conn)) admission_release_input(conn);
    }
    return cost;
}

static void input_granted(struct admission_conn *conn) { client_of(conn)->grants++; }

static struct admission_progress progress(const struct admission_conn *conn)
{
    const struct client *c = client_of(conn);

    return (struct admission_progress){.written_bytes = c->written, .is_receiving = c->is_partial};
}

static void evict_request(struct admission_conn *conn, struct admission_refusal why)
{
    refuse(client_of(conn), why);
    admission_consume(conn, conn->stream->in.len);
    admission_release_input(conn);
}

static void evict_reader(struct admission_conn *conn) { client_of(conn)->is_dropped = true; }

static const struct admission_ops ops = {.serve = serve,
                                         .input_granted = input_granted,
                                         .progress = progress,
                                         .evict_request = evict_request,
                                         .evict_reader = evict_reader};

/* ---- for the tests ---- */

static void begin(void)
{
    static const struct env_ops env_ops = {
        .mono = fake_mono, .random = fake_random, .accept = fake_accept, .flush = fake_flush};

    memset(&w, 0, sizeof w);
    w.env.ops = &env_ops;
    w.self.env = &w.env;
    w.self.now = 100 * NANOS_SEC;
    w.self.config.memory_bytes = 5 * BUDGET;
    w.self.config.clients_max = 10;
    w.self.config.request_timeout = NANOS_SEC;
    admission_init(&w.admission, &w.self, NULL, NULL);
    w.frames = (struct frontend){.measure = measure_frame, .wording = "THROTTLED"};
    w.lines = (struct frontend){.measure = measure_line, .wording = "SlowDown"};
    admission_frontend_init(&w.frames.admission, &w.admission, &ops);
    admission_frontend_init(&w.lines.admission, &w.admission, &ops);
}

/* Every test ends with the check that all memory and all counts have come back. */
static void end(void)
{
    answer_all();
    for (u32 i = 0; i < w.client_count; i++) {
        struct client *c = &w.clients[i];
        admission_conn_done(&c->admission);
        buf_done(&c->stream.in);
        buf_done(&c->stream.out);
    }
    admission_frontend_done(&w.frames.admission);
    admission_frontend_done(&w.lines.admission);
    admission_done(&w.admission);
    CHECK_EQ(w.admission.bulkhead.room.bytes, 0);
    CHECK_EQ(w.admission.count + w.admission.rejected_count, 0);
    CHECK(list_is_empty(&w.admission.bulkhead.shares));
}

/* NULL: the socket is refused. */
static struct client *connect_to(struct frontend *f, u32 keyspace)
{
    enum admission_verdict verdict = admission_on_connect(&w.admission);

    if (verdict == ADMISSION_DROP) return NULL;
    CHECK(w.client_count < CLIENTS_MAX);
    struct client *c = &w.clients[w.client_count++];
    admission_conn_init(&c->admission, &f->admission, &c->stream, keyspace,
                        verdict == ADMISSION_REJECT);
    admission_accept(&c->admission, NULL);
    return c;
}

static void append_filler(struct buf *b, size_t bytes)
{
    for (size_t i = 0; i < bytes; i++) buf_append_u8(b, 'x');
}

static void send_small(struct client *c, u32 count)
{
    for (u32 i = 0; i < count; i++) {
        if (frontend_of(c) == &w.frames)
            buf_append_u32(&c->stream.in, 0);
        else
            buf_append_text(&c->stream.in, "put\n");
    }
    admission_on_received(&c->admission);
}

/* Sends more of a large request, for as long as the node reads. Returns the bytes that remain. */
static size_t upload(struct client *c, size_t bytes)
{
    size_t step;

    while ((step = size_min(bytes, buf_room(&c->stream.in)))) {
        append_filler(&c->stream.in, step);
        bytes -= step;
        admission_on_received(&c->admission);
        admission_turn(&w.admission);
    }
    return bytes;
}

static void write_reply(struct client *c, size_t bytes)
{
    append_filler(&c->stream.out, bytes);
    c->written += bytes;
    admission_count_replies(&c->admission, 0);
}

static void pass(nanos time)
{
    for (nanos until = w.self.now + time; w.self.now < until;) {
        w.self.now += 5 * NANOS_MS;
        admission_turn(&w.admission);
    }
}

static u64 reached(enum limit_id id)
{
    struct limits_now now = {0};

    admission_limits(&w.admission, &now);
    return now.at[id].reached;
}

/* Leaves a keyspace that is alone room for 16 small requests. */
static void shrink_budget(void) { w.admission.bulkhead.room.bytes_max = 20 * bulkhead_bytes(4); }

/* ---- connections ---- */

TEST(admission, the_connection_limit_covers_all_frontends)
{
    begin();
    for (u32 i = 0; i < 10; i++)
        CHECK(!connect_to(i < 7 ? &w.frames : &w.lines, ORDERS)->admission.is_rejected);
    for (u32 i = 0; i < REJECTED_MAX; i++)
        CHECK(connect_to(&w.lines, ORDERS)->admission.is_rejected);
    CHECK(!connect_to(&w.frames, ORDERS));
    CHECK_EQ(reached(LIMIT_CLIENT_CONNECTIONS), REJECTED_MAX + 1);
    CHECK_EQ(w.lines.admission.count, 3);

    admission_on_closed(&w.clients[0].admission);
    CHECK(!connect_to(&w.lines, ORDERS)->admission.is_rejected);
    end();
}

TEST(admission, a_connection_pauses_at_its_own_limits)
{
    begin();
    struct client *deep = connect_to(&w.frames, ORDERS), *deaf = connect_to(&w.lines, ORDERS);
    send_small(deep, PIPELINE_DEPTH_MAX + 1);
    write_reply(deaf, OUTPUT_PAUSE_BYTES + 1);
    send_small(deaf, 1);
    CHECK(!admission_turn(&w.admission));
    CHECK_EQ(deep->served, PIPELINE_DEPTH_MAX);
    CHECK_EQ(deep->paused_by, LIMIT_CLIENT_PIPELINE_REQUESTS);
    CHECK_EQ(deaf->served, 0);
    CHECK_EQ(deaf->paused_by, LIMIT_CLIENT_UNREAD);
    CHECK_EQ(reached(LIMIT_CLIENT_UNREAD), 1);
    end();
}

/* ---- scheduling ---- */

TEST(admission, a_greedy_connection_does_not_delay_another_keyspace)
{
    begin();
    struct client *greedy = connect_to(&w.frames, EVENTS), *light = connect_to(&w.lines, ORDERS);
    w.answers_at_once = true;
    send_small(greedy, 10000);
    for (u32 turn = 1; turn <= 10; turn++) {
        u32 before = greedy->served;
        send_small(light, 1);
        CHECK(admission_turn(&w.admission));
        if (turn == 1) continue; /* the greedy keyspace began this iteration alone */
        CHECK(greedy->served - before <= TURN_SHARED_MAX);
        CHECK_EQ(light->served, turn);
    }
    end();
}

TEST(admission, more_connections_win_a_keyspace_no_more_turns)
{
    begin();
    w.answers_at_once = true;
    for (u32 i = 0; i < 9; i++) {
        struct client *c = connect_to(&w.lines, i ? EVENTS : ORDERS);
        admission_establish(&c->admission);
        send_small(c, 10000);
    }
    pass(250 * NANOS_MS);
    CHECK(w.clients[0].served > 4 * w.clients[8].served);
    end();
}

TEST(admission, connections_of_one_keyspace_take_turns_across_frontends)
{
    begin();
    struct client *first = connect_to(&w.frames, ORDERS), *second = connect_to(&w.lines, ORDERS);
    w.answers_at_once = true;
    admission_establish(&first->admission);
    admission_establish(&second->admission);
    send_small(first, 10000);
    send_small(second, 10000);
    CHECK(admission_turn(&w.admission));
    CHECK_EQ(first->served, TURN_REQUESTS_MAX / 2);
    CHECK_EQ(second->served, TURN_REQUESTS_MAX / 2);
    CHECK_EQ(admission_deadline(&w.admission), w.self.now);
    end();
}

TEST(admission, a_keyspace_has_one_share_for_all_frontends)
{
    begin();
    struct client *greedy = connect_to(&w.frames, EVENTS), *same = connect_to(&w.lines, EVENTS);
    struct client *other = connect_to(&w.lines, ORDERS);
    shrink_budget();
    send_small(greedy, 20);
    send_small(same, 1);
    send_small(other, 1);
    admission_turn(&w.admission);
    CHECK_EQ(greedy->served, 16);
    CHECK_EQ(same->paused_by, LIMIT_KEYSPACE_SHARE);
    CHECK_EQ(other->served, 1);

    answer_all();
    pass(5 * NANOS_MS);
    CHECK_EQ(greedy->served, 20);
    CHECK_EQ(same->served, 1);
    end();
}

TEST(admission, a_greedy_connection_does_not_keep_a_full_share_to_itself)
{
    begin();
    struct client *greedy = connect_to(&w.frames, EVENTS), *light = connect_to(&w.lines, EVENTS);
    shrink_budget();
    send_small(greedy, 2000);
    send_small(light, 1);
    for (u32 i = 0; i < 100 && !light->served; i++) {
        pass(5 * NANOS_MS);
        answer_all();
    }
    CHECK_EQ(light->served, 1);
    CHECK(greedy->served <= VISIT_REQUESTS_MAX);
    end();
}

TEST(admission, a_request_waits_in_the_input_until_its_partition_has_room)
{
    begin();
    struct client *c = connect_to(&w.frames, ORDERS);
    w.partition_is_full = true;
    send_small(c, 1);
    pass(10 * NANOS_SEC); /* alone, so never shed */
    CHECK_EQ(c->served + c->refused, 0);
    CHECK_EQ(reached(LIMIT_GATEWAY_BYTES), 1);
    CHECK_EQ(admission_deadline(&w.admission), w.self.now + 5 * NANOS_MS);
    w.partition_is_full = false;
    pass(5 * NANOS_MS);
    CHECK_EQ(c->served, 1);
    CHECK_EQ(admission_deadline(&w.admission), NANOS_NEVER);
    end();
}

TEST(admission, overload_sheds_the_newest_connection_and_names_the_limit)
{
    begin();
    struct client *oldest = connect_to(&w.lines, EVENTS), *newest = connect_to(&w.frames, EVENTS);
    struct client *other = connect_to(&w.lines, ORDERS);
    shrink_budget();
    send_small(oldest, 20);
    send_small(newest, 3);
    admission_turn(&w.admission);
    w.answers_at_once = true;
    for (u32 i = 0; i < 23; i++) { /* the timeout, and one and a half intervals of shedding */
        if (i <= 20) CHECK_EQ(newest->refused, 0);
        send_small(other, 1);
        pass(50 * NANOS_MS);
    }
    CHECK_EQ(newest->refused, 3);
    CHECK_STR(str_of(newest->refusal), "THROTTLED keyspace.share");
    CHECK(newest->retry_ms >= 1000 && newest->retry_ms < 2000);
    CHECK_EQ(oldest->refused, 0);
    CHECK_EQ(other->served, 23);
    end();
}

TEST(admission, only_input_behind_a_timeout_inherits_its_deadline)
{
    begin();
    struct client *c = connect_to(&w.frames, ORDERS);
    send_small(c, 1);
    admission_on_timeout(&c->admission);
    admission_turn(&w.admission);
    CHECK_EQ(c->deadline, w.self.now);
    send_small(c, 1);
    admission_turn(&w.admission);
    CHECK_EQ(c->deadline, 0);
    end();
}

/* ---- memory ---- */

TEST(admission, unread_replies_of_one_frontend_limit_the_replies_of_another)
{
    begin();
    struct client *deaf = connect_to(&w.frames, EVENTS), *c = connect_to(&w.lines, ORDERS);
    CHECK(admission_reply_fits(&c->admission, MIB));
    write_reply(deaf, 3 * MIB);
    CHECK(!admission_reply_fits(&c->admission, MIB));
    CHECK(admission_reply_fits(&c->admission, INPUT_SMALL_BYTES));
    admission_on_closed(&deaf->admission);
    CHECK(admission_reply_fits(&c->admission, MIB));
    end();
}

/* Starts uploads until one has to wait for memory, and returns that one. */
static struct client *upload_until_one_waits(void)
{
    for (;;) {
        struct client *c = connect_to(&w.lines, ORDERS);
        if (!upload(c, 200 * KIB)) continue;
        admission_turn(&w.admission); /* the first that waits becomes exempt */
        if (!c->grants) return c;
    }
}

TEST(admission, a_stalled_request_of_one_frontend_gives_way_to_another)
{
    begin();
    struct client *stalled = connect_to(&w.frames, EVENTS);
    buf_append_u32(&stalled->stream.in, 3 * MIB);
    CHECK_EQ(upload(stalled, 5 * MIB / 2), 0);
    pass(2 * NANOS_SEC);
    CHECK_EQ(stalled->refused, 0); /* nothing waits for its memory */

    struct client *waiting = upload_until_one_waits();
    CHECK(reached(LIMIT_MEMORY_LARGE_REQUESTS) > 0);
    CHECK_EQ(waiting->grants, 0);
    pass(NANOS_SEC);
    CHECK_STR(str_of(stalled->refusal), "THROTTLED memory.large-requests");
    CHECK(stalled->retry_ms >= 1000 && stalled->retry_ms < 2000);
    CHECK_EQ(waiting->grants, 1);
    end();
}

TEST(admission, a_client_that_does_not_read_gives_way_and_one_that_reads_does_not)
{
    begin();
    struct client *deaf = connect_to(&w.frames, EVENTS), *reader = connect_to(&w.frames, EVENTS);
    write_reply(reader, 2 * MIB);
    write_reply(deaf, 2 * MIB);
    struct client *waiting = upload_until_one_waits();
    for (u32 i = 0; i < 10; i++) {
        buf_consume(&reader->stream.out, 32 * KIB);
        pass(100 * NANOS_MS);
    }
    CHECK(deaf->is_dropped);
    CHECK(!reader->is_dropped);
    CHECK_EQ(reached(LIMIT_MEMORY_REPLIES), 1);
    CHECK_EQ(waiting->grants, 1);
    end();
}

TEST(admission, far_above_the_budget_the_largest_holder_is_dropped_at_once)
{
    begin();
    struct client *small = connect_to(&w.lines, ORDERS), *large = connect_to(&w.frames, EVENTS);
    write_reply(small, MIB);
    write_reply(large, 2 * BUDGET);
    admission_turn(&w.admission);
    CHECK(large->is_dropped);
    CHECK(!small->is_dropped);
    CHECK_EQ(w.admission.bulkhead.room.bytes, MIB);
    CHECK_EQ(reached(LIMIT_MEMORY_CONNECTIONS), 1);
    end();
}

TEST_MAIN(RUN(admission, the_connection_limit_covers_all_frontends),
          RUN(admission, a_connection_pauses_at_its_own_limits),
          RUN(admission, a_greedy_connection_does_not_delay_another_keyspace),
          RUN(admission, more_connections_win_a_keyspace_no_more_turns),
          RUN(admission, connections_of_one_keyspace_take_turns_across_frontends),
          RUN(admission, a_keyspace_has_one_share_for_all_frontends),
          RUN(admission, a_greedy_connection_does_not_keep_a_full_share_to_itself),
          RUN(admission, a_request_waits_in_the_input_until_its_partition_has_room),
          RUN(admission, overload_sheds_the_newest_connection_and_names_the_limit),
          RUN(admission, only_input_behind_a_timeout_inherits_its_deadline),
          RUN(admission, unread_replies_of_one_frontend_limit_the_replies_of_another),
          RUN(admission, a_stalled_request_of_one_frontend_gives_way_to_another),
          RUN(admission, a_client_that_does_not_read_gives_way_and_one_that_reads_does_not),
          RUN(admission, far_above_the_budget_the_largest_holder_is_dropped_at_once))
