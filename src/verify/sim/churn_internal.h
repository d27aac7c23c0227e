/* What the operator of a simulated cluster remembers (churn.c), and what it does with keyspaces (churn_keyspaces.c). */
#pragma once

#include "model/core/core.h"
#include "server/cluster/cluster.h"
#include "verify/sim/churn.h"

#define KEYSPACES_MAX 256
#define LOST_MAX      64

struct station {
    node_id node;     /* that lives on it, as far as was seen; 0: none yet */
    bool returning;   /* a founder with an empty disk, that the map does not know to be so yet */
    nanos retires_at; /* removed: when somebody switches it off; 0: not */
};

struct churn {
    struct world *world;
    struct station stations[WORLD_NODES_MAX];
    node_id lost[LOST_MAX]; /* nodes whose disk is gone for ever: to be removed by force */
    u32 lost_count;
    bool drops[KEYSPACES_MAX];   /* by id: a drop was asked */
    bool undrops[KEYSPACES_MAX]; /* likewise */
    u32 made;                    /* names given so far */
    bool tuned;
    bool raises;    /* the cluster's level was asked to rise */
    u32 level;      /* that every running member has seen, at least */
    u32 level_seen; /* the highest that any node has seen */
    u32 told;       /* of the lines of --config */

    struct cluster_request request; /* one at a time */
    u32 asked, asked_boot;          /* the host it is under way at, in that life; 0: none */
    nanos asked_at;
    u8 op;
    bool tells; /* it is a line of --config */
};

/* Of any member; one at a time. `what` and `number` are for the trace. */
void churn_ask(struct churn *c, const struct core_command *cmd, const char *what, u64 number);

u32 churn_keyspaces_made(const struct core *map);
/* The only one of its kind, unless its making was lost. False: it is there. */
bool churn_make_eventual(struct churn *c, const struct core *map);
bool churn_unbind_clocks(struct churn *c,
                         const struct core *map); /* false: clock-bound is as this seed wants it */
bool churn_make_partitions(struct churn *c, const struct core *map);
void churn_make_one(struct churn *c, u32 partitions); /* 0: cut by key ranges */
void churn_drop_or_set_keep(struct churn *c, const struct core *map);
bool churn_undrop(struct churn *c, const struct core *map); /* false: nothing was asked */
void churn_drop_one(struct churn *c, const struct core *map);
void churn_split_at(struct churn *c, const struct core_part *p, u16 slot, str key);
void churn_merge_from(struct churn *c, const struct core *map, const struct core_part *p);
void churn_split_any(struct churn *c, const struct core *map);
void churn_merge_any(struct churn *c, const struct core *map); /* mostly two that may be */
