#include "server/series/sizing.h"

#include "base/assert.h"

#include <math.h>

#define FILL_MAX      0.85 /* rebalancing fills no disk further */
#define SHRINK_MARGIN 0.85 /* the remaining nodes must stay below this share of a limit */

/* `memory` is missing because it is a cache: a node with more data reads from its disk. */
static const struct {
    enum series_id used, limit;
} stores[SIZING_STORES] = {
    {SERIES_DISK, SERIES_DISK_LIMIT},
    {SERIES_CHUNK_DISK, SERIES_CHUNK_DISK_LIMIT},
    {SERIES_INDEX_MEMORY, SERIES_INDEX_MEMORY_LIMIT},
    {SERIES_CONNECTIONS, SERIES_CONNECTIONS_LIMIT},
};

const char *sizing_store_name(u32 store) { return series_table[stores[store].used].name; }

/* The part of a resource's use that would move to other nodes. A disk also has the log, the reserve
 * and the files of other programs. */
static double movable(const float *values, enum series_id used, double fragment_bytes)
{
    bool has_chunk_disk = values[SERIES_CHUNK_DISK_LIMIT] > 0;
    double on_disk = fmax(values[SERIES_DATA], 0) + (has_chunk_disk ? 0 : fragment_bytes);

    if (used == SERIES_DISK) return fmin(values[used], on_disk);
    return used == SERIES_CHUNK_DISK ? fmin(values[used], fragment_bytes) : values[used];
}

struct sizing_report sizing_report_of(const struct series_history *h, const struct forecast *f,
                                      double fragment_bytes, u64 lead_s)
{
    const struct series_sample *latest = series_history_at(h, SERIES_FINE, h->newest[SERIES_FINE]);
    const float *values = latest->values;
    struct sizing_report r = {
        .is_known = !isnan(values[SERIES_LOAD]),
        .load = values[SERIES_LOAD],
        .load_peak = demand_recent_peak(h, SERIES_LOAD, lead_s * 1000),
        .recent_peak = demand_recent_peak(h, SERIES_CLUSTER_LOAD, lead_s * 1000),
        .prediction = demand_predict(h, latest->at_ms, lead_s * 1000),
    };

    for (u32 i = 0; i < SIZING_STORES; i++) {
        double used = values[stores[i].used], limit = values[stores[i].limit];
        if (!(used >= 0 && limit > 0)) continue;
        double own = movable(values, stores[i].used, fragment_bytes);
        r.stores[i].needed = own +
                             forecast_growth_per_hour(f, stores[i].used) * (double)lead_s / 3600;
        r.stores[i].room = fmax(FILL_MAX * limit - (used - own), 0);
    }
    return r;
}

static void require(struct sizing *s, double nodes, const char *reason)
{
    u32 whole = (u32)fmin(ceil(nodes), s->cluster.nodes_max);

    if (whole <= s->recommended) return;
    s->recommended = whole;
    s->reason = reason;
}

/* A new node is taken to have the mean room of the present ones. */
static double nodes_for_store(const struct sizing *s, u32 store,
                              const struct sizing_report *reports, u32 count)
{
    double needed = 0, room = 0;

    for (const struct sizing_report *r = reports; r < reports + count; r++) {
        if (!r->is_known) continue;
        needed += r->stores[store].needed;
        room += r->stores[store].room;
    }
    if (!(needed > 0)) return 0;
    /* Without any room, the disks are full of other files, and a further node would not help. */
    return room > 0 ? needed * (count - s->missing) / room : s->cluster.nodes;
}

/* A new node has little history, so the longest history predicts for all. */
static void add_report(struct sizing *s, const struct sizing_report *r)
{
    struct demand_prediction p = r->prediction;

    s->load += r->load;
    s->recent_peak = fmax(s->recent_peak, r->recent_peak);
    s->busiest_peak = fmax(s->busiest_peak, r->load_peak);
    if (p.days > s->prediction.days ||
        (p.days == s->prediction.days && p.peak > s->prediction.peak))
        s->prediction = p;
}

struct sizing sizing_recommend(struct sizing_cluster cluster, const struct sizing_report *reports,
                               u32 count)
{
    struct sizing s = {.cluster = cluster, .recent_peak = NAN, .busiest_peak = NAN};
    double node_peaks = 0; /* stands in for the cluster's peak while a node is missing */

    assert(cluster.target > 0);
    for (const struct sizing_report *r = reports; r < reports + count; r++) {
        s.missing += !r->is_known;
        if (!r->is_known) continue;
        add_report(&s, r);
        node_peaks += fmax(r->load_peak, 0);
    }
    s.state = s.missing                                    ? SIZING_INCOMPLETE
              : !s.prediction.days || isnan(s.recent_peak) ? SIZING_SHORT_HISTORY
                                                           : SIZING_OK;

    /* Of several reasons for the same number, the first one is named. */
    require(&s, fmax(cluster.replicas, 1), "replicas");
    for (u32 i = 0; i < SIZING_STORES; i++)
        require(&s, nodes_for_store(&s, i, reports, count), sizing_store_name(i));
    require(&s, (isnan(s.recent_peak) ? node_peaks : s.recent_peak) / cluster.target,
            "recent load");
    require(&s, s.prediction.peak / cluster.target, "predicted load");

    /* These only keep nodes. */
    double peak = fmax(s.recent_peak, s.prediction.peak);
    if (s.state != SIZING_OK) require(&s, cluster.nodes, "missing data");
    if (s.busiest_peak > cluster.target) require(&s, cluster.nodes, "busiest node");
    require(&s, fmin(peak / (SHRINK_MARGIN * cluster.target), cluster.nodes), "hysteresis");
    for (u32 i = 0; i < SIZING_STORES; i++)
        require(&s, fmin(nodes_for_store(&s, i, reports, count) / SHRINK_MARGIN, cluster.nodes),
                "hysteresis");
    return s;
}
