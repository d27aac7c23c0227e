/* Programs (program.h) that belong to a workload, and whose code lies in a higher layer: cli/sim. */
#pragma once

#include "base/types.h"

struct workload;
struct world;

struct workload_programs {
    const struct workload *workload;
    void *(*start)(struct world *w); /* returns the state of the programs */
    /* After the clients have stopped. NULL: the programs have ended. Else what they wait for. */
    const char *(*finish)(void *state);
    void (*destroy)(void *state); /* after the network is freed */
};

#define WORKLOAD_PROGRAMS_MAX 4

/* These three take the rows of sim_options.programs whose workloads the seed has. */
void workload_programs_start(struct world *w);
void workload_programs_finish(struct world *w);
void workload_programs_free(struct world *w);
