/* The recommended number of nodes, from a report of each node. The result depends only on the
 * arguments, so all nodes agree, and a restart changes nothing.
 *
 * A load is in percent of one node's CPU capacity. */
#pragma once

#include "server/series/demand.h"
#include "server/series/forecast.h"

struct json;

enum { SIZING_STORES = 4 }; /* the resources that the data takes to another node */

struct sizing_report {
    bool is_known;      /* false: the node has not answered, or has no sample yet */
    double load;        /* of this node, in its latest sample */
    double load_peak;   /* of this node, during the last lead time; NAN: unknown */
    double recent_peak; /* the same of the cluster, as this node has recorded it */
    struct demand_prediction prediction;
    struct {
        double needed; /* by this node's data, at the end of the lead time */
        double room;   /* for data on this node; both are 0 without the resource */
    } stores[SIZING_STORES];
};

struct sizing_cluster {
    u32 nodes;    /* that are not leaving */
    u32 replicas; /* the most that a partition wants */
    u32 nodes_max;
    u32 target; /* load of a node */
    u32 lead_s;
};

enum sizing_state { SIZING_NO_SAMPLE, SIZING_OK, SIZING_SHORT_HISTORY, SIZING_INCOMPLETE };

struct sizing { /* zero: there is no recommendation yet */
    enum sizing_state state;
    u32 recommended;
    const char *reason; /* what sets the number; static */
    struct sizing_cluster cluster;
    u32 missing; /* reports */
    double load; /* the sum of the known reports */
    double recent_peak, busiest_peak;
    struct demand_prediction prediction;
};

/* `h` has a sample. `fragment_bytes` are those of objects on this node. */
struct sizing_report sizing_report_of(const struct series_history *h, const struct forecast *f,
                                      double fragment_bytes, u64 lead_s);
/* `reports` has one for each member of the cluster, also for those that leave. */
struct sizing sizing_recommend(struct sizing_cluster cluster, const struct sizing_report *reports,
                               u32 count);

/* sizing_output.c. The first two append a member of GET /v1/forecast, after a comma. */
void sizing_report_put_json(const struct sizing_report *r, struct buf *out);
void sizing_put_json(const struct sizing *s, struct buf *out);
struct sizing_report sizing_report_parse(const struct json *forecast);
void sizing_put_metrics(const struct sizing *s, struct buf *out);

const char *sizing_store_name(u32 store);
