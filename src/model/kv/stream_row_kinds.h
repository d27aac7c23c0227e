/* The first bytes of the keys in a stream's second and third tree, and the sizes of the rows. The
 * heads of stream_groups.c and stream_idempotency.c describe the rows. */
#pragma once

#include "model/kv/stream.h"

/* In STREAM_NAMES. */
enum { OF_GROUPS = 1, OF_CONSUMERS = 2, OF_CONSUMER_NAMES = 3 };
enum { BY_MESSAGE = 4, BY_PRODUCER = 5, BY_AGE = 6 };
/* In STREAM_PENDING. */
enum { BY_GROUP = 1, BY_CONSUMER = 2, BY_TIME = 3, BY_RELEASE = 4 };

#define GROUP_BYTES    (16 + STREAM_ID_BYTES) /* and `indexed`, if the group is extended */
#define CONSUMER_BYTES 16
#define PENDING_BYTES  24
#define OWNED_RANK     ((u64)1 << 63) /* plus the delivery time: after all released entries */
