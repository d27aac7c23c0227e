/* The reserved keyspaces of workload/origins.c, one for each write mode. */
#pragma once

#include "verify/sim/origin_model.h"

struct churn;
struct core;

#define ORIGIN_KEY_PREFIX "item:"

u32 origin_keyspace_id(const struct world *w, enum cache_mode mode); /* 0: none yet */
bool origin_keyspaces_operate(struct churn *c, const struct core *map);
