/* How a node that holds no replica of the core comes to a newer map. */
#include "server/map/testing/lone_map.h"
#include "server/peers/status.h"
#include "wire/peer/map.h"

#define ANSWER_BYTES 64 /* one object in each answer */

static struct fixture { /* node 1, which holds no replica */
    struct self self;
    struct map map;
    struct buf sent; /* the latest frame's body */
    u16 sent_type;
} node;

/* ---- in place of peers.c and parts.c ---- */

struct buf *peers_begin(struct peers *p, node_id to, const struct frame *f, bool may_drop)
{
    (void)p, (void)to, (void)may_drop;
    buf_clear(&node.sent);
    node.sent_type = f->type;
    return &node.sent;
}
void peers_end(struct peers *p) { (void)p; }
node_id peers_ahead_of(struct peers *p, u32 epoch) { return (void)p, (void)epoch, 0; }
struct partition *parts_find(struct parts *ps, u64 part) { return (void)ps, (void)part, NULL; }
node_id partition_leader(const struct partition *h) { return (void)h, 0; }

static void write_log(struct env *e, enum log_level level, const char *line) { (void)e, (void)level, (void)line; }

/* A copy of the map as it is, and an answer that has been asked for. */
static struct map *copy_that_asked(void)
{
    static const struct env_ops ops = {.log = write_log};
    static struct env env = {.ops = &ops};

    lone_map_open();
    node = (struct fixture){.self = {.env = &env, .config.self = 1, .now = NANOS_SEC}};
    node.map = (struct map){.self = &node.self, .copy = core_copy_of(lone_map.core), .busy = true, .from = 2};
    return &node.map;
}

static void close_both(void)
{
    map_done(&node.map);
    buf_done(&node.sent);
    lone_map_close();
}

static u64 copied_epoch(const struct map *m) { return core_cluster(m->copy)->epoch; }

/* Node 2 answers the latest question, as map_serve does. */
static void answer(struct map *m, size_t bytes)
{
    struct map_pull p;
    struct buf out = {0};

    CHECK_EQ(node.sent_type, FRAME_MAP_PULL);
    CHECK_OK(map_pull_decode(buf_str(&node.sent), &p));
    if (p.pages) core_page(lone_map.core, 0, p.kind, p.id, bytes, &out);
    else core_delta(lone_map.core, p.since, bytes, &out);
    map_take(m, 2, buf_str(&out));
    buf_done(&out);
}

/* Its partitions change once more, so an answer that ends between the two has the keyspace and not them. */
static void make_more_and_lead_it(void)
{
    lone_create("more", "hash:4");
    const struct core_keyspace *k = core_keyspace_named(lone_map.core, STR("more"));
    for (u32 i = 0; i < k->part_count; i++)
        LONE_DO(.op = CORE_PART_LEADER, .part = k->parts[i]->id, .term = 1, .replica = k->parts[i]->members[0].replica);
}

TEST(map_copy, changes_in_one_answer_are_read)
{
    struct map *m = copy_that_asked();
    struct buf out = {0};
    u64 since = copied_epoch(m);

    lone_create("more", "hash:4");
    core_delta(lone_map.core, since, 64 * KIB, &out);
    map_take(m, 2, buf_str(&out));
    CHECK_EQ(copied_epoch(m), core_cluster(lone_map.core)->epoch);
    CHECK(core_keyspace_named(m->copy, STR("more")));
    buf_done(&out);
    close_both();
}

TEST(map_copy, changes_in_several_answers_are_read_beside_the_map_that_is_in_use)
{
    struct map *m = copy_that_asked();
    struct buf out = {0};
    u64 since = copied_epoch(m);
    u32 parts, parts_then;

    make_more_and_lead_it();
    (void)core_parts(m->copy, &parts);
    core_delta(lone_map.core, since, ANSWER_BYTES, &out);
    map_take(m, 2, buf_str(&out));
    CHECK_EQ(copied_epoch(m), since); /* half of the changes is no map */
    for (u32 i = 0; i < 100 && copied_epoch(m) == since; i++) {
        (void)core_parts(m->copy, &parts_then);
        CHECK_EQ(parts_then, parts);
        answer(m, ANSWER_BYTES);
    }
    CHECK_EQ(copied_epoch(m), core_cluster(lone_map.core)->epoch);
    CHECK_EQ(core_keyspace_named(m->copy, STR("more"))->part_count, 4);
    buf_done(&out);
    close_both();
}

TEST(map_copy, a_map_that_only_a_newer_program_reads_stops_the_node)
{
    struct map *m = copy_that_asked();
    struct buf out = {0};
    u64 since = copied_epoch(m);

    lone_create("more", "hash:4");
    core_delta(lone_map.core, since, 64 * KIB, &out);
    buf_bytes(&out)[1 + 1 + 8 + 8 + 4 + 1 + 8 + 4] = 9; /* the format of the first row */
    map_take(m, 2, buf_str(&out));
    CHECK(node.self.failure.is_set && strstr(node.self.failure.text, "newer program"));
    buf_done(&out);
    close_both();
}

TEST(map_copy, an_answer_to_nothing_is_not_read)
{
    struct map *m = copy_that_asked();
    struct buf out = {0};
    u64 since = copied_epoch(m);

    lone_create("more", "hash:4");
    core_delta(lone_map.core, since, 64 * KIB, &out);
    map_take(m, 3, buf_str(&out)); /* which was not asked */
    CHECK_EQ(copied_epoch(m), since);
    buf_done(&out);
    close_both();
}

TEST(map_copy, a_node_without_a_map_has_epoch_0)
{
    CHECK_EQ(map_epoch(NULL), 0);
    CHECK(!map_is_founded(NULL));
}

TEST_MAIN(RUN(map_copy, a_node_without_a_map_has_epoch_0),
          RUN(map_copy, changes_in_one_answer_are_read),
          RUN(map_copy, changes_in_several_answers_are_read_beside_the_map_that_is_in_use),
          RUN(map_copy, a_map_that_only_a_newer_program_reads_stops_the_node),
          RUN(map_copy, an_answer_to_nothing_is_not_read))
