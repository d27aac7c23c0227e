/* `quorate sim --links`: two clusters of real nodes with a link between them. See README.md. */
#pragma once

#include "base/types.h"

enum links_covered {
    LINKS_COVERED_CUTS,
    LINKS_COVERED_KILLS,
    LINKS_COVERED_RESHAPES,
    LINKS_COVERED_LOSSES,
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

const char *sim_links_scenario_name(u32 index); /* NULL behind the last one */
void sim_links_run_seed(const struct sim_options *options, u64 seed, struct run_result *out);
void sim_links_print_coverage(const u64 covered[LINKS_COVERED_COUNT]);
