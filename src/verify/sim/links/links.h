/* Two clusters of real nodes with a link between them, for `quorate sim --links` and for a swarm. See
 * README.md. */
#pragma once

#include "verify/sim/swarm/features.h"

#define PAIR_KEYSPACE "linked"

enum links_covered {
    LINKS_COVERED_CUTS,
    LINKS_COVERED_KILLS,
    LINKS_COVERED_RESHAPES,
    LINKS_COVERED_LOSSES,
    LINKS_COVERED_ROLLBACKS,
    LINKS_COVERED_SWITCHES,
    LINKS_COVERED_MIRROR_READS,
    LINKS_COVERED_CACHE_READS,
    LINKS_COVERED_OBJECT_HITS,
    LINKS_COVERED_RELINKS,
    LINKS_COVERED_STALE_REFUSALS,
    LINKS_COVERED_MERGED_TRIALS,
    LINKS_COVERED_COUNT
};

struct run_result;
struct sim_options;
struct world;

const char *sim_links_scenario_name(u32 index); /* NULL behind the last one */
void sim_links_run_seed(const struct sim_options *options, u64 seed, struct run_result *out);
void sim_links_print_coverage(const u64 covered[LINKS_COVERED_COUNT]);

/* ---- in_swarm.c ---- */

feature_set swarm_links_draw(u64 seed);        /* FEATURE_LINKS, or nothing */
bool swarm_links_merge(const struct world *w); /* the seed's link needs an eventual keyspace */
void swarm_links_start(struct world *w);       /* after all clients exist; sets w->pair */
bool swarm_links_keyspace_is(const struct world *w, u32 keyspace); /* of the swarm's cluster */
void swarm_links_finish(struct world *w);                          /* the scenario's audit */
void swarm_links_report(const struct world *w, struct run_result *out);
void swarm_links_free(struct world *w); /* after the network is freed */
