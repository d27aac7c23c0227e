/* What the files of this folder share on one node. */
#pragma once

#include "base/buf.h"
#include "base/list.h"
#include "feature/privacy/copy_recorder.h"

struct call;
struct gather_result;
struct redis_door;
struct resp_writer;

struct private_scans {
    u32 queries; /* from before the charge until after the delay */
    u32 running;
    struct list waiting; /* initialised while any is running */
};

struct privacy {
    const struct redis_door *redis;
    struct private_scans scans;
    struct copy_recorder recorder;
    u64 answers, refusals, overruns; /* of queries */
};

struct privacy *privacy_of(const struct redis_door *d);

/* The gather rule of Q.DATASET SCAN, which merges pages. */
bool redis_dataset_take_page(struct gather_result *g, u64 part, str reply);
void redis_dataset_give_page(struct gather_result *g, struct resp_writer *w);

void privacy_debug_sum_add(struct call *call);

/* Of the shares and stored answers in one keyspace. */
u64 redis_private_bytes_max(const struct redis_door *d);
