#include "server/tolerance/tolerance.h"

#include "model/core/buckets.h"
#include "model/core/testing/core_fixture.h"
#include "server/tolerance/inventory.h"

enum { NODES_MAX = 7 };

struct scene { /* node i + 1 has place i, and says the same of each of its copies */
    struct core_fixture f;
    u32 count;
    node_set silent, lost, unverified, full, behind, unconfirmed;
    node_set cut;       /* these do not reach each other */
    node_set connected; /* although silent, or no member */
    node_set handoff, weak_write;
    bool has_no_leader;
    struct tolerance *verdict;
};

static void found_on(struct scene *s, const char *racks)
{
    struct core_command cmd = {.op = CORE_FOUND, .uuid = {{7}}, .version = 4};

    *s = (struct scene){.count = (u32)strlen(racks)};
    for (u32 i = 0; i < s->count; i++) {
        cmd.nodes[i] = spec((u8)(i + 1), "");
        cmd.nodes[i].rack = str_from(racks + i, 1);
        cmd.nodes[i].version_max = 4;
    }
    cmd.node_count = s->count;
    fixture_init(&s->f);
    CHECK_EQ(fixture_do(&s->f, &cmd), CORE_OK);
}

/* `settings` like "replicas=5,write=1". */
static void add_keyspace(struct scene *s, const char *name, const char *settings)
{
    struct core_command cmd = {
        .op = CORE_KS_CREATE, .flags = CORE_ACCEPT_RISK, .name = str_of(name)};

    for (str list = str_of(settings); list.at;) {
        struct core_setting_row *row = &cmd.rows[cmd.row_count++];
        row->value = str_cut(&list, ',');
        row->name = str_cut(&row->value, '=');
    }
    CHECK_EQ(fixture_do(&s->f, &cmd), CORE_OK);
    u32 id = result_u32(&s->f);
    if (core_is_bucket(core_keyspace(s->f.core, id)))
        CHECK_EQ(DO(&s->f, .op = CORE_BUCKET, .kind = CORE_BUCKET_CREATE_POOL, .keyspace = id),
                 CORE_OK);
}

static void add_copy(const struct scene *s, const struct core_part *p, u32 place, struct buf *out)
{
    node_set own = node_set_of(place), leader = 0;
    struct copy_report copy = {.group = p->id, .state = COPY_INTACT, .spare = COPY_SPARE_ANY};
    u32 running = 0;

    for (u32 i = 0; i < p->member_count; i++) {
        node_set member = node_set_of(p->members[i].node - 1);
        if (member == own) copy.replica = p->members[i].replica;
        if (member & s->behind) copy.behind |= (u16)BIT(i);
        if (member & s->unconfirmed) copy.unconfirmed |= (u16)BIT(i);
        if (member & (s->silent | s->lost)) continue;
        running++;
        if (!leader || member < leader) leader = member;
    }
    if (own & s->unverified) copy.state = COPY_UNVERIFIED;
    if (own & s->lost) copy.state = COPY_LOST;
    if (own & s->full) copy.flags |= COPY_FULL;
    if (own == leader && 2 * running > p->member_count && !s->has_no_leader)
        copy.flags |= COPY_LEADS;
    if (copy.replica) inventory_add(&copy, out);
    copy.state = own & s->handoff ? COPY_HANDOFF : COPY_WEAK_WRITE;
    if (own & (s->handoff | s->weak_write)) inventory_add(&copy, out);
}

static const struct owner_verdict *judge(struct scene *s, const char *name)
{
    struct tolerance_report reports[NODES_MAX] = {0};
    struct buf bytes[NODES_MAX] = {0};
    u32 count;
    const struct core_part *const *parts = core_parts(s->f.core, &count);

    for (u32 n = 0; n < s->count; n++) {
        struct inventory head = {.epoch = core_cluster(s->f.core)->epoch};
        node_set away = s->silent | (s->cut & node_set_of(n) ? s->cut : 0);
        node_set peers = ((node_set_of(s->count) - 1) & ~away) | s->connected;
        for (u32 i = 0; i < NODES_MAX; i++)
            if (peers & node_set_of(i)) head.peers[head.peer_count++] = i + 1;
        inventory_begin(&head, &bytes[n]);
        for (u32 i = 0; i < count; i++) add_copy(s, parts[i], n, &bytes[n]);
        reports[n].node = n + 1;
        if (!(s->silent & node_set_of(n))) reports[n].inventory = buf_str(&bytes[n]);
    }
    tolerance_free(s->verdict);
    s->verdict = tolerance_new(s->f.core, reports, s->count);
    for (u32 n = 0; n < s->count; n++) buf_done(&bytes[n]);
    const struct owner_verdict *o = s->verdict->owners;
    while (!str_equal(core_str(&o->label), str_of(name))) o++;
    return o;
}

/* Nodes before a stop, and before a loss. */
static str figures(struct scene *s, const char *name)
{
    static char text[32];
    const struct owner_verdict *o = judge(s, name);

    (void)snprintf(text, sizeof text, "%d %d", o->stop.nodes, o->loss.nodes);
    return str_of(text);
}

static void scene_done(struct scene *s)
{
    tolerance_free(s->verdict);
    fixture_done(&s->f);
}

TEST(tolerance, a_replica_counts_only_while_nothing_is_wrong_with_it)
{
    struct scene s;
    node_set *const faults[] = {&s.silent, &s.lost, &s.unverified, &s.behind};

    found_on(&s, "abc");
    CHECK_STR(figures(&s, "default"), "1 2");
    for (u32 i = 0; i < ARRAY_LEN(faults); i++) {
        *faults[i] = BIT(2);
        CHECK_STR(figures(&s, "default"), "0 1");
        CHECK_EQ(judge(&s, "default")->essential, BIT(0) | BIT(1));
        *faults[i] = 0;
    }
    s.full = BIT(2);
    CHECK_STR(figures(&s, "default"), "0 2");
    s.full = 0;
    s.cut = BIT(1) | BIT(2);
    CHECK_STR(figures(&s, "default"), "0 2");
    scene_done(&s);
}

TEST(tolerance, without_a_leader_no_replica_is_known_to_be_complete)
{
    struct scene s;

    found_on(&s, "abc");
    s.has_no_leader = true;
    CHECK_STR(figures(&s, "default"), "-1 1");
    CHECK(!s.verdict->is_current);
    s.silent = BIT(0) | BIT(1);
    CHECK_STR(figures(&s, "default"), "-1 -1");
    scene_done(&s);
}

TEST(tolerance, a_write_quorum_of_one_needs_confirmed_copies)
{
    struct scene s;

    found_on(&s, "abc");
    add_keyspace(&s, "carts", "consistency=eventual,write=1,read=1");
    CHECK_STR(figures(&s, "carts"), "2 2");
    s.unconfirmed = BIT(1) | BIT(2);
    CHECK_STR(figures(&s, "carts"), "2 0");
    s.unconfirmed = 0;
    s.silent = BIT(0); /* with writes that no other node has seen */
    CHECK_STR(figures(&s, "carts"), "1 -1");
    scene_done(&s);
}

static node_set sole_holders(struct scene *s, const char *name)
{
    const struct owner_verdict *o = judge(s, name);

    return tolerance_without(s->verdict, o, UINT64_MAX).sole_holders;
}

TEST(tolerance, a_weak_write_may_be_on_one_node_alone)
{
    struct scene s;

    found_on(&s, "abc");
    add_keyspace(&s, "carts", "consistency=causal");
    s.unconfirmed = BIT(1) | BIT(2);
    CHECK_EQ(sole_holders(&s, "carts"), 0);
    s.weak_write = BIT(1);
    CHECK(sole_holders(&s, "carts") & BIT(0));
    CHECK_STR(figures(&s, "carts"), "1 2");
    s.unconfirmed = 0;
    CHECK_EQ(sole_holders(&s, "carts"), 0);
    s.handoff = BIT(0);
    s.silent = BIT(2);
    CHECK_EQ(sole_holders(&s, "carts"), BIT(0) | BIT(2));
    CHECK_EQ(sole_holders(&s, "default"), 0);
    scene_done(&s);

    found_on(&s, "abcd"); /* one node has no replica by the map */
    add_keyspace(&s, "carts", "consistency=eventual,partitions=hash:1");
    s.unconfirmed = BIT(4) - 1;
    for (s.silent = 1; s.silent < BIT(4); s.silent <<= 1) {
        s.connected = 0;
        CHECK_EQ(sole_holders(&s, "carts"), s.silent);
        s.connected = s.silent; /* may be the coordinator */
        CHECK(sole_holders(&s, "carts") & ~s.silent);
    }
    s.silent = 0;
    s.connected = BIT(4);
    CHECK(sole_holders(&s, "carts"));
    scene_done(&s);
}

TEST(tolerance, a_bucket_is_as_weak_as_its_fragments)
{
    struct scene s;

    found_on(&s, "abc");
    add_keyspace(&s, "cold", "model=bucket,code=2+1");
    CHECK_STR(figures(&s, "cold"), "0 1");
    s.silent = BIT(2);
    CHECK_STR(figures(&s, "cold"), "-1 0");
    scene_done(&s);
}

TEST(tolerance, a_node_with_a_lost_copy_is_awaited_only_at_the_limit)
{
    struct scene s;

    found_on(&s, "abcde");
    s.lost = BIT(4);
    judge(&s, "default");
    CHECK(!tolerance_awaits_node(s.verdict, 5));
    s.silent = BIT(3);
    judge(&s, "default");
    CHECK(tolerance_awaits_node(s.verdict, 5));
    CHECK(!tolerance_awaits_node(s.verdict, 1));
    scene_done(&s);
}

TEST(tolerance, lost_copies_never_make_all_nodes_unready)
{
    struct scene s;

    found_on(&s, "abc");
    s.lost = BIT(0) | BIT(1);
    judge(&s, "default");
    CHECK(tolerance_awaits_node(s.verdict, 2));
    s.silent = BIT(2);
    judge(&s, "default");
    CHECK(tolerance_awaits_node(s.verdict, 1));
    CHECK(!tolerance_awaits_node(s.verdict, 2));
    scene_done(&s);
}

static u32 racks_of(const struct tolerance *t, node_set nodes)
{
    u32 count = 0;

    for (u32 i = 0; i < t->rack_count; i++) count += (nodes & t->racks[i]) != 0;
    return count;
}

/* Each prediction is compared with the verdict after the failure. */
TEST(tolerance, no_failure_within_the_figures_stops_a_keyspace)
{
    static const char *const kinds[] = {
        "partitions=hash:4",     "replicas=5",           "replicas=1",
        "leader=none",           "consistency=eventual", "consistency=eventual,sloppy=on",
        "consistency=byzantine", "model=bucket",         "model=bucket,code=2+1",
        "model=bucket,code=4+2"};
    struct scene s;

    for (u32 i = 0; i < ARRAY_LEN(kinds); i++) {
        found_on(&s, "aaabbcc");
        add_keyspace(&s, "data", kinds[i]);
        for (node_set failed = 1; failed < BIT(NODES_MAX); failed++) {
            s.silent = 0;
            const struct owner_verdict *o = judge(&s, "data");
            struct failure_effect e = tolerance_without(s.verdict, o, failed);
            i32 nodes = (i32)node_set_count(failed), racks = (i32)racks_of(s.verdict, failed);
            CHECK(o->stop.nodes >= 0);
            if (nodes <= o->stop.nodes || racks <= o->stop.racks) CHECK(!e.stops);
            if (nodes <= o->loss.nodes || racks <= o->loss.racks) CHECK(!e.loses);
            s.silent = failed;
            if (!e.stops) CHECK(judge(&s, "data")->stop.nodes >= 0);
        }
        scene_done(&s);
    }
}

TEST(tolerance, a_truncated_inventory_is_refused)
{
    struct inventory inventory = {.epoch = 1};
    struct buf bytes = {0};

    inventory_begin(&inventory, &bytes);
    size_t head = bytes.len;
    inventory_add(&(struct copy_report){.group = 1}, &bytes);
    for (size_t n = 0; n <= bytes.len; n++)
        CHECK_EQ(inventory_decode(str_from(buf_bytes(&bytes), n), &inventory),
                 n == head || n == bytes.len);
    buf_done(&bytes);
}

TEST_MAIN(RUN(tolerance, a_replica_counts_only_while_nothing_is_wrong_with_it),
          RUN(tolerance, without_a_leader_no_replica_is_known_to_be_complete),
          RUN(tolerance, a_write_quorum_of_one_needs_confirmed_copies),
          RUN(tolerance, a_weak_write_may_be_on_one_node_alone),
          RUN(tolerance, a_bucket_is_as_weak_as_its_fragments),
          RUN(tolerance, a_node_with_a_lost_copy_is_awaited_only_at_the_limit),
          RUN(tolerance, lost_copies_never_make_all_nodes_unready),
          RUN(tolerance, no_failure_within_the_figures_stops_a_keyspace),
          RUN(tolerance, a_truncated_inventory_is_refused))
