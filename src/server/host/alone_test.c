/* When a cluster of one starts, and when it says what is missing. */
#include "base/testing/test.h"
#include "replica/part/loss.h"
#include "replica/part/reshape.h"
#include "replica/part/status.h"
#include "server/host/alone.h"
#include "server/host/host.h"

static struct {
    bool damaged, blank, crashed, log_doubtful, merged;
    u64 marker;
    struct raft_config config;
    struct replica_row row;
} found;
static char problem[600];

u32 parts_count(const struct parts *p) { return (void)p, 1; }
struct partition *parts_at(struct parts *p, u32 i)
{
    static struct partition h = {.id = PART_DEFAULT};
    (void)p, (void)i;
    h.part = (struct part *)(void *)&h;
    h.store = (struct store *)(void *)&h;
    return &h;
}
struct replica_row *replicas_find(const struct replicas *r, u64 part)
{
    return (void)r, (void)part, &found.row;
}
bool part_is_damaged(const struct part *p) { return (void)p, found.damaged; }
bool part_is_blank(const struct part *p) { return (void)p, found.blank; }
bool part_has_merged(const struct part *p, u64 right) { return (void)p, (void)right, found.merged; }
bool part_has_logged_loss(struct part *p) { return (void)p, true; }
u64 part_marker(const struct part *p) { return (void)p, found.marker; }
struct part_durability part_durability(struct part *p)
{
    return (void)p, (struct part_durability){.recovering = found.crashed};
}
bool part_stored_members(struct store *store, struct raft_config *out)
{
    *out = found.config;
    return store && out->count;
}
struct raft *part_raft(struct part *p) { return (void)p, NULL; }
const struct raft_config *raft_config(const struct raft *r) { return (void)r, &found.config; }
bool wal_is_doubtful(const struct wal *w) { return (void)w, found.log_doubtful; }

static bool starts(void)
{
    static struct self self;
    static struct replica_host host = {.self = &self};
    problem[0] = 0;
    return alone_is_whole(&host, problem, sizeof problem) == OK;
}

TEST(alone, a_node_without_its_log_or_its_store_says_what_is_missing)
{
    memset(&found, 0, sizeof found);
    found.config.count = 1;
    CHECK(starts());
    found.damaged = true;
    CHECK(!starts());
    CHECK(strstr(problem, "store/") && strstr(problem, "accept-loss") &&
          strstr(problem, "quorate restore"));
    found.log_doubtful = true;
    CHECK(!starts());
    CHECK(strstr(problem, "wal/"));
    found.config.count = 0;
    CHECK(!starts() && strstr(problem, "quorate recover") && !strstr(problem, "accept-loss"));
    found.config.count = 3; /* it has others after all */
    CHECK(starts());
}

TEST(alone, a_partition_that_its_neighbour_has_merged_is_not_missing)
{
    memset(&found, 0, sizeof found);
    found.config.count = 1;
    found.damaged = found.merged = true;
    CHECK(starts());
    found.marker = 7; /* it still has rows: the damage is real */
    CHECK(!starts());
}

/* The list of members is one of the pieces that may be gone. */
TEST(alone, a_node_whose_rows_know_others_is_not)
{
    struct self self = {.config.member_count = 1};
    struct replica_host host = {.self = &self};

    memset(&found, 0, sizeof found);
    CHECK(alone_is_node(&host)); /* a new one */
    found.config.count = 1;
    CHECK(alone_is_node(&host));
    found.config.count = 3;
    CHECK(!alone_is_node(&host));
    found.config.count = 1;
    self.config.member_count = 3;
    CHECK(!alone_is_node(&host));
}

TEST(alone, a_new_directory_is_not_one_that_lost_all)
{
    memset(&found, 0, sizeof found);
    found.config.count = 1;
    found.damaged = found.blank = true;
    CHECK(starts());
    found.row.started = true;
    CHECK(!starts());
}

/* durability=memory: quorate group recover decides. */
TEST(alone, a_crash_with_entries_in_memory_is_an_operators_to_decide)
{
    memset(&found, 0, sizeof found);
    found.config.count = 1;
    found.damaged = found.crashed = true;
    CHECK(starts());
}

TEST_MAIN(RUN(alone, a_node_without_its_log_or_its_store_says_what_is_missing),
          RUN(alone, a_partition_that_its_neighbour_has_merged_is_not_missing),
          RUN(alone, a_node_whose_rows_know_others_is_not),
          RUN(alone, a_new_directory_is_not_one_that_lost_all),
          RUN(alone, a_crash_with_entries_in_memory_is_an_operators_to_decide))
