/* The rule of a recovery point, on the reports of three nodes. */
#include "server/archive/point.h"

#include "model/core/testing/core_fixture.h"
#include "server/gateway/routes.h"

#define NODES    3
#define FOLLOWER (POSITION_IS_HELD | POSITION_MAY_VOTE)
#define LEADER   (FOLLOWER | POSITION_IS_FENCED)

struct scene {
    struct core_fixture f;
    u32 keyspace;
    u64 part, span;
    struct buf replicas[NODES];
    struct archive_report reports[NODES];
    struct archive_point point;
};

static void scene_init(struct scene *s)
{
    *s = (struct scene){0};
    fixture_init(&s->f);
    found(&s->f, NODES);
    s->keyspace = create(&s->f, "orders", "hash:1", "3");
    const struct core_part *row = core_keyspace(s->f.core, s->keyspace)->parts[0];
    struct span span = routes_span(row);
    s->part = row->id;
    s->span = archive_span_hash(&span);
}

static void forget_reports(struct scene *s)
{
    for (u32 i = 0; i < NODES; i++) buf_done(&s->replicas[i]);
    memset(s->replicas, 0, sizeof s->replicas);
    memset(s->reports, 0, sizeof s->reports);
}

static void scene_done(struct scene *s)
{
    forget_reports(s);
    point_done(&s->point);
    fixture_done(&s->f);
}

static void report(struct scene *s, u32 node, struct part_position position)
{
    struct archive_replica r = {.part = s->part, .position = position, .span = s->span};

    r.position.replica = node;
    for (u32 i = 1; i <= NODES; i++) r.position.voters[r.position.voter_count++] = i;
    buf_append(&s->replicas[node - 1], &r, sizeof r);
    s->reports[node - 1] = (struct archive_report){.node = node,
                                                   .replicas = buf_str(&s->replicas[node - 1])};
}

static struct part_position at(u32 flags, struct log_pos held, struct log_pos last)
{
    return (struct part_position){.flags = flags, .held = held, .last = last};
}

#define POS(term, index) ((struct log_pos){term, index})

static const struct point_keyspace *make(struct scene *s)
{
    point_done(&s->point);
    point_make(s->f.core, s->reports, NODES, &s->point);
    return point_keyspace(&s->point, s->keyspace);
}

TEST(point, a_leader_needs_a_majority_that_has_seen_no_later_leader)
{
    struct scene s;

    scene_init(&s);
    report(&s, 1, at(LEADER, POS(1, 5), POS(1, 9)));
    CHECK(!make(&s)->is_complete);
    report(&s, 2, at(FOLLOWER, POS(1, 4), POS(2, 7)));
    CHECK(!make(&s)->is_complete);
    report(&s, 3, at(FOLLOWER, POS(1, 3), POS(1, 8)));
    const struct point_keyspace *k = make(&s);
    CHECK(k->is_complete);
    CHECK_EQ(s.point.positions[k->first].at.index, 5);
    scene_done(&s);
}

TEST(point, without_the_leader_a_majority_must_have_stood_still)
{
    struct scene s;

    scene_init(&s);
    report(&s, 2, at(FOLLOWER, POS(1, 6), POS(1, 6)));
    report(&s, 3, at(FOLLOWER, POS(1, 4), POS(1, 7)));
    CHECK(!make(&s)->is_complete);
    report(&s, 1, at(POSITION_IS_HELD, POS(1, 2), POS(1, 2))); /* it has lost entries */
    CHECK(!make(&s)->is_complete);
    forget_reports(&s);
    report(&s, 2, at(FOLLOWER, POS(1, 6), POS(1, 6)));
    report(&s, 3, at(FOLLOWER, POS(1, 4), POS(1, 6)));
    CHECK(make(&s)->is_complete);
    scene_done(&s);
}

TEST(point, a_position_counts_only_when_its_entry_has_committed)
{
    const struct log_pos outcomes[] = {POS(1, 5), POS(2, 4)};

    for (u32 i = 0; i < ARRAY_LEN(outcomes); i++) {
        struct scene s;
        scene_init(&s);
        report(&s, 1, at(LEADER, POS(1, 5), POS(1, 5)));
        report(&s, 2, at(FOLLOWER, POS(1, 3), POS(1, 3)));
        const struct point_keyspace *k = make(&s);
        CHECK(!point_confirm(&s.point, s.reports, NODES));
        report(&s, 3, (struct part_position){.safe = outcomes[i]});
        CHECK(point_confirm(&s.point, s.reports, NODES));
        CHECK_EQ(k->is_complete, outcomes[i].term == 1);
        scene_done(&s);
    }
}

TEST(point, a_split_that_the_map_has_not_finished_needs_both_halves)
{
    struct scene s;

    scene_init(&s);
    CHECK_EQ(DO(&s.f, .op = CORE_PART_BEGIN, .part = s.part, .epoch = part_epoch(&s.f, s.part),
                .kind = CORE_OP_SPLIT, .slot = 100),
             CORE_OK);
    s.span = archive_span_hash(&(struct span){.slot_last = 99});
    for (u32 node = 1; node <= NODES; node++) report(&s, node, at(FOLLOWER, POS(1, 5), POS(1, 5)));
    CHECK(!make(&s)->is_complete);
    s.part = core_part(s.f.core, s.part)->op.other;
    for (u32 node = 1; node <= NODES; node++) report(&s, node, at(FOLLOWER, POS(1, 1), POS(1, 1)));
    CHECK_EQ(make(&s)->count, 2);
    scene_done(&s);
}

TEST(point, a_replica_that_is_newer_than_the_map_forbids_a_point)
{
    struct scene s;

    scene_init(&s);
    report(&s, 1, at(LEADER, POS(1, 5), POS(1, 5)));
    CHECK(!point_map_is_outdated(s.f.core, s.reports, NODES));
    s.part++;
    report(&s, 1, at(FOLLOWER, POS(1, 5), POS(1, 5)));
    CHECK(point_map_is_outdated(s.f.core, s.reports, NODES));
    scene_done(&s);
}

TEST_MAIN(RUN(point, a_replica_that_is_newer_than_the_map_forbids_a_point),
          RUN(point, a_leader_needs_a_majority_that_has_seen_no_later_leader),
          RUN(point, without_the_leader_a_majority_must_have_stood_still),
          RUN(point, a_position_counts_only_when_its_entry_has_committed),
          RUN(point, a_split_that_the_map_has_not_finished_needs_both_halves))
