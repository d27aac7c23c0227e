/* The order of a pipeline across partitions. The gateway orders a connection's requests within one
 * partition, and requests to different partitions normally overlap. With `pipelines=ordered`, and at
 * the level `sequential`, a command stays in the input until the earlier requests to other
 * partitions have their replies (docs/design/consistency.md). */
#pragma once

struct call;

/* The connection has unanswered requests. True: the call must be dispatched again after a reply. */
bool redis_pipeline_must_wait(const struct call *call);
