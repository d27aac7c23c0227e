/* Swarm simulation (--swarm): each seed draws a subset of all features and runs them in one
 * cluster. See README.md. */
#pragma once

#include "verify/sim/swarm/features.h"
#include "verify/sim/world.h"

struct client;
struct node_config;
struct swarm_proxy;

struct swarm {
    struct sim_options options; /* the user's, with the modes that the drawn features need */
    feature_set drawn;
    feature_set reached;             /* the features that had an effect in this run */
    u64 turns_seen[WORLD_NODES_MAX]; /* of each node, at the last check of invariants.c */
    struct swarm_proxy *proxy;       /* owned; NULL without FEATURE_PROXY */
};

feature_set swarm_features_of(u64 seed);
bool swarm_wants_seed(const struct sim_options *o, u64 seed); /* by --with */
bool swarm_has_room_for(const char *features); /* for the clients that this comma list needs */

/* Draws the features, sets w->swarm, and points w->options at the options of this seed. */
void swarm_draw(struct world *w);
/* Applies the drawn limits and the master key to the settings that all nodes share. */
void swarm_choose_slice(struct host *h); /* at each start */
void swarm_configure(struct world *w, struct node_config *config);
void swarm_make_clients(struct world *w);

/* One of the operator's drawn features, by their weights. FEATURES_MAX: the operator rests. */
enum feature swarm_choose_operation(const struct world *w, struct prng *p);

/* False outside a swarm. */
static inline bool swarm_has(const struct world *w, enum feature feature)
{
    return w->swarm && w->swarm->drawn & FEATURE_BIT(feature);
}

/* Does nothing outside a swarm. */
static inline void swarm_reach(struct world *w, u32 feature)
{
    if (w->swarm) w->swarm->reached |= FEATURE_BIT(feature);
}

/* A command of the client's workload succeeded. */
void swarm_on_success(struct client *c);
