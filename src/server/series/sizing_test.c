#include "base/prng.h"
#include "base/testing/test.h"
#include "server/series/sizing.h"
#include "wire/json/json.h"

#include <math.h>

enum { MINUTE = 60, HOUR = 60 * MINUTE, DAY = 24 * HOUR, WEEK = 7 * DAY, STEP = 10 };
enum { TARGET = 60, NODES_MAX = 64, MOVE_SECONDS = 40 * MINUTE };

static struct sizing_cluster cluster_of(u32 nodes)
{
    return (struct sizing_cluster){nodes, 3, NODES_MAX, TARGET, HOUR};
}

/* ---- A replay, in which an autoscaler follows the recommendation ---- */

struct replay {
    struct series_history history;
    struct prng noise;
    double weekly_growth;
    u32 second;         /* since a Monday, 00:00 */
    u32 nodes, serving; /* a new node serves after MOVE_SECONDS */
    u32 serves_at;
    struct sizing latest;
    struct tally {
        u32 overloaded_minutes, changes, node_minutes, least, most;
    } tally;
};

/* Working days have two steep peaks, from 09:00 to 12:00 and from 19:00 to 21:00. */
static double true_load(const struct replay *r)
{
    u32 hour = r->second % DAY / HOUR;
    bool is_weekend = r->second % WEEK >= 5 * DAY;
    double peak = hour >= 9 && hour < 12 ? 270 : hour >= 19 && hour < 21 ? 210 : 0;
    double wave = 80 - 30 * cos(2 * M_PI * r->second / DAY);

    return (peak > 0 && !is_weekend ? peak : wave) *
           pow(r->weekly_growth, (double)r->second / WEEK);
}

static void follow(struct replay *r)
{
    struct sizing_report reports[NODES_MAX];

    reports[0] = sizing_report_of(&r->history, &(struct forecast){}, 0, HOUR);
    reports[0].load_peak = NAN;
    for (u32 i = 1; i < r->nodes; i++) reports[i] = (struct sizing_report){.is_known = true};
    r->latest = sizing_recommend(cluster_of(r->nodes), reports, r->nodes);
    if (r->latest.recommended > r->nodes) r->serves_at = r->second + MOVE_SECONDS;
    r->tally.changes += r->latest.recommended != r->nodes;
    r->nodes = r->latest.recommended;
    if (r->second >= r->serves_at || r->nodes < r->serving) r->serving = r->nodes;
    r->tally.overloaded_minutes += true_load(r) > r->serving * TARGET;
    r->tally.node_minutes += r->nodes;
    r->tally.least = (u32)u64_min(r->tally.least, r->nodes);
    r->tally.most = (u32)u64_max(r->tally.most, r->nodes);
}

/* Each sample has up to 30% of noise. */
static struct tally replay_until(struct replay *r, u32 end, double extra_load)
{
    r->tally = (struct tally){.least = NODES_MAX};
    for (; r->second < end; r->second += STEP) {
        double load = true_load(r) * (0.7 + (double)prng_below(&r->noise, 601) / 1000) + extra_load;
        const float values[SERIES_COUNT] = {[SERIES_CLUSTER_LOAD] = (float)load};
        series_history_add(&r->history, (u64)r->second * 1000, values);
        if (r->second % MINUTE == 0) follow(r);
    }
    return r->tally;
}

static void replay_init(struct replay *r, double weekly_growth)
{
    *r = (struct replay){.weekly_growth = weekly_growth, .nodes = 3, .serving = 3};
    prng_init(&r->noise, 1, 0);
    series_history_init(&r->history);
}

TEST(sizing, the_number_rises_before_each_peak_of_a_replayed_week)
{
    struct replay r;

    replay_init(&r, 1);
    CHECK(replay_until(&r, DAY, 0).overloaded_minutes >= 40); /* the first peak is a surprise */
    for (u32 day = 1; day <= 7; day++) {
        bool has_gap = day == 2; /* the cluster is down until after Wednesday's first peak */
        if (has_gap) r.second += 13 * HOUR;
        struct tally t = replay_until(&r, (day + 1) * DAY, 0);
        print_message("day %u: %u to %u nodes, %u node hours, %u changes, %u minutes short\n", day,
                      t.least, t.most, t.node_minutes / 60, t.changes, t.overloaded_minutes);
        CHECK_EQ(t.overloaded_minutes, 0);
        CHECK(t.least == 3 && t.most == (has_gap ? 4 : 5));
        CHECK(t.changes <= 6);
        CHECK(t.node_minutes < 4 * 1440);
    }
    series_history_done(&r.history);
}

TEST(sizing, the_prediction_follows_growth_through_weekends)
{
    struct replay r;

    replay_init(&r, 1.3);
    replay_until(&r, 2 * WEEK + 8 * HOUR + 30 * MINUTE, 0);
    double predicted = r.latest.prediction.peak;
    r.second += HOUR;
    CHECK(fabs(predicted / true_load(&r) - 1) < 0.06); /* Friday's peak is 11% lower */
    series_history_done(&r.history);
}

TEST(sizing, one_unusual_night_is_followed_but_not_expected_again)
{
    struct replay r;

    replay_init(&r, 1);
    replay_until(&r, WEEK + 2 * HOUR, 0);
    CHECK(replay_until(&r, WEEK + 3 * HOUR, 400).most >= 8);
    replay_until(&r, WEEK + DAY, 0);
    CHECK_EQ(replay_until(&r, WEEK + DAY + 6 * HOUR, 0).most, 3);
    series_history_done(&r.history);
}

TEST(sizing, a_gap_in_the_only_earlier_day_keeps_the_nodes)
{
    struct replay r;

    replay_init(&r, 1);
    r.nodes = r.serving = 7;
    replay_until(&r, 20 * MINUTE, 0);
    r.second += HOUR;
    CHECK_EQ(replay_until(&r, DAY + HOUR, 0).least, 7);
    CHECK_EQ(r.latest.state, SIZING_SHORT_HISTORY);
    CHECK_EQ(replay_until(&r, DAY + 2 * HOUR, 0).least, 3);
    series_history_done(&r.history);
}

/* ---- The rules ---- */

struct five {
    struct sizing_report at[5];
};

static struct five five_with_peak(double peak)
{
    struct five f;

    for (u32 i = 0; i < 5; i++)
        f.at[i] = (struct sizing_report){true, peak / 5, peak / 5, peak, {peak, 7}, {}};
    return f;
}

static bool recommends(const struct five *f, u32 nodes, const char *reason)
{
    struct sizing s = sizing_recommend(cluster_of(5), f->at, 5);

    if (s.recommended == nodes && strcmp(s.reason, reason) == 0) return true;
    print_message("%u nodes, because of %s\n", s.recommended, s.reason);
    return false;
}

TEST(sizing, a_cluster_shrinks_only_with_a_margin_and_not_below_its_replicas)
{
    struct five idle = five_with_peak(0), near = five_with_peak(235), below = five_with_peak(200);

    CHECK(recommends(&idle, 3, "replicas"));
    CHECK(recommends(&near, 5, "hysteresis"));
    CHECK(recommends(&below, 4, "recent load"));
    below.at[2].load_peak = TARGET + 1;
    CHECK(recommends(&below, 5, "busiest node"));
    below.at[2].prediction.peak = 1e18;
    CHECK(recommends(&below, NODES_MAX, "predicted load"));
}

TEST(sizing, a_missing_node_allows_growth_but_no_shrinking)
{
    struct five f = five_with_peak(10);

    f.at[4] = (struct sizing_report){};
    CHECK(recommends(&f, 5, "missing data"));
    for (u32 i = 0; i < 4; i++) f.at[i].recent_peak = NAN, f.at[i].load_peak = 100;
    CHECK(recommends(&f, 7, "recent load"));
}

TEST(sizing, a_cluster_does_not_shrink_before_its_recent_load_is_known)
{
    struct five f = five_with_peak(10);

    for (u32 i = 0; i < 5; i++) f.at[i].recent_peak = f.at[i].load_peak = NAN;
    CHECK(recommends(&f, 5, "missing data"));
}

TEST(sizing, the_data_needs_its_nodes_but_other_files_need_none)
{
    float values[SERIES_COUNT] = {[SERIES_DISK] = 700, [SERIES_DISK_LIMIT] = 1000};
    static const struct {
        float data, fragments;
        u32 nodes;
        const char *reason;
    } rows[] = {{1, 0, 3, "replicas"}, {200, 150, 4, "disk"}, {700, 0, 5, "disk"}};
    struct five f = five_with_peak(10);
    struct series_history h;

    series_history_init(&h);
    for (size_t row = 0; row < ARRAY_LEN(rows); row++) {
        values[SERIES_DATA] = rows[row].data;
        values[SERIES_DISK] = row == 1 ? 680 : 700;
        series_history_add(&h, 1, values);
        struct sizing_report r = sizing_report_of(&h, &(struct forecast){}, rows[row].fragments, 1);
        for (u32 i = 0; i < 5; i++) mem_copy(f.at[i].stores, r.stores, sizeof r.stores);
        CHECK(recommends(&f, rows[row].nodes, rows[row].reason));
    }
    series_history_done(&h);
}

static struct sizing_report parsed(str text)
{
    struct json j = {};

    CHECK_EQ(json_parse(&j, text), OK);
    struct sizing_report r = sizing_report_parse(&j);
    json_done(&j);
    return r;
}

TEST(sizing, a_report_is_read_back_and_an_earlier_release_has_none)
{
    struct sizing_report sent = {true, 1.5, NAN, 30, {40, 2}, {[3] = {5, 6}}};
    struct buf text = {};

    buf_append_text(&text, "{\"node\":1");
    sizing_report_put_json(&sent, &text);
    buf_append_u8(&text, '}');
    struct sizing_report r = parsed(buf_str(&text));
    CHECK(r.is_known && r.load == 1.5 && isnan(r.load_peak) && r.recent_peak == 30);
    CHECK(r.prediction.peak == 40 && r.prediction.days == 2 && r.stores[3].room == 6);
    CHECK(!parsed(STR("{\"node\":1,\"resources\":[]}")).is_known);
    CHECK(!parsed(STR("{\"report\":{\"load\":-1,\"predicted-peak\":1e999}}")).is_known);
    buf_done(&text);
}

TEST_MAIN(RUN(sizing, the_number_rises_before_each_peak_of_a_replayed_week),
          RUN(sizing, the_prediction_follows_growth_through_weekends),
          RUN(sizing, one_unusual_night_is_followed_but_not_expected_again),
          RUN(sizing, a_gap_in_the_only_earlier_day_keeps_the_nodes),
          RUN(sizing, a_cluster_shrinks_only_with_a_margin_and_not_below_its_replicas),
          RUN(sizing, a_missing_node_allows_growth_but_no_shrinking),
          RUN(sizing, a_cluster_does_not_shrink_before_its_recent_load_is_known),
          RUN(sizing, the_data_needs_its_nodes_but_other_files_need_none),
          RUN(sizing, a_report_is_read_back_and_an_earlier_release_has_none))
