#include "frontend/admin/sizing_round.h"

#include "base/mem.h"
#include "frontend/admin/page.h"
#include "model/core/regions.h"
#include "server/node/series.h"
#include "server/series/recorder.h"

struct sizing_round {
    struct sizing_cluster cluster;
    u32 count;
    struct page_question questions[];
};

/* A pool's setting `replicas` is the width of its code. */
static u32 most_replicas(const struct core *map)
{
    u32 count;
    const struct core_keyspace *const *all = core_keyspaces(map, &count);
    u64 most = 0;

    for (u32 i = 0; i < count; i++) {
        const struct core_keyspace *k = all[i];
        u64 wanted = k->settings[CORE_REPLICAS] + core_observers_wanted(k);
        if (k->part_count) most = u64_max(most, wanted);
        for (u32 p = 0; k->settings[CORE_MODEL] == CORE_MODEL_TOPIC && p < k->part_count; p++)
            most = u64_max(most, k->parts[p]->assigned_count);
    }
    return (u32)most;
}

static void begin_round(struct admin_door *d, const struct core *map)
{
    const u64 *settings = core_cluster(map)->settings;
    u32 count;
    const struct core_node *const *nodes = core_nodes(map, &count);
    struct sizing_round *round = mem_zalloc(sizeof *round + count * sizeof *round->questions);

    round->cluster = (struct sizing_cluster){.replicas = most_replicas(map),
                                             .nodes_max = NODE_MEMBERS_MAX,
                                             .target = (u32)settings[CORE_FORECAST_TARGET],
                                             .lead_s = (u32)settings[CORE_FORECAST_LEAD_S]};
    series_recorder_begin_sizing(node_series(d->node), round->cluster.lead_s);
    for (u32 i = 0; i < count; i++) {
        if (nodes[i]->state == CORE_REMOVED) continue;
        round->cluster.nodes += nodes[i]->state == CORE_JOINING || nodes[i]->state == CORE_UP;
        page_ask(d, &round->questions[round->count++], nodes[i]->id, "/v1/forecast");
    }
    d->sizing = round;
}

static void end_round(struct admin_door *d)
{
    const struct sizing_round *round = d->sizing;
    struct json answer = {};

    for (u32 i = 0; i < round->count; i++)
        if (round->questions[i].is_open) return;
    struct sizing_report *reports = mem_zalloc_array(round->count + 1, sizeof *reports);
    for (u32 i = 0; i < round->count; i++)
        if (json_parse(&answer, buf_str(&round->questions[i].body)) == OK)
            reports[i] = sizing_report_parse(&answer);
    node_series(d->node)->sizing = sizing_recommend(round->cluster, reports, round->count);
    json_done(&answer);
    mem_free(reports);
    sizing_round_free(d);
}

void sizing_round_turn(struct admin_door *d)
{
    if (!d->sizing && node_series(d->node)->wants_sizing && node_cluster(d->node)) {
        const struct core *map = map_newest(node_map(d->node));
        if (map && core_cluster(map)) begin_round(d, map);
    }
    if (d->sizing) end_round(d);
}

void sizing_round_free(struct admin_door *d)
{
    if (!d->sizing) return;
    for (u32 i = 0; i < d->sizing->count; i++) page_question_done(&d->sizing->questions[i]);
    mem_free(d->sizing);
    d->sizing = nullptr;
}
