/* What the Redis frontend needs of differentially private queries and secret-shared sums. */
#pragma once

#include "base/buf.h"
#include "base/list.h"

struct call;
struct gather_result;
struct redis_door;
struct resp_writer;

struct private_scans { /* of the frontend */
    u32 queries;       /* from before the charge until after the delay */
    u32 running;
    struct list waiting; /* initialised while any is running */
};

/* The gather rule of Q.DATASET SCAN, which merges pages. */
bool redis_dataset_take_page(struct gather_result *g, u64 part, str reply);
void redis_dataset_give_page(struct gather_result *g, struct resp_writer *w);

/* Q.SUM ADD in the name of `contributor`. `args` are the round, the share and the options. */
void redis_sum_add(struct call *call, str contributor, const str *args, u32 count);

/* Of the shares and stored answers in one keyspace. */
u64 redis_private_bytes_max(const struct redis_door *d);

void redis_privacy_metrics(const struct redis_door *d, struct buf *out);
/* The members `datasets` and `rounds` of /v1/local, for the first partitions that the node leads. */
void redis_privacy_status(const struct redis_door *d, struct buf *out);
