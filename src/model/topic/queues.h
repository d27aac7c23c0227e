/* The queues of one partition, by group. Each is one row of replicated state. */
#pragma once

#include "model/topic/queue.h"
#include "replica/machine/machine.h"

#define TOPIC_QUEUE_ROW 'q' /* the first byte of a row's key */

struct topic_queues { /* zero: empty */
    struct topic_queue *items;
    u32 count, cap;
    u32 live;
};

void topic_queues_done(struct topic_queues *t);
struct topic_queue *topic_queues_find(const struct topic_queues *t, str group);

/* Applies TOPIC_SHARE, TOPIC_RESET_QUEUE or TOPIC_DEAD_LETTERS, and appends the body of its reply. */
enum topic_status topic_queues_apply(struct topic_queues *t, const struct topic_request *request,
                                     const struct queue_context *at, struct buf *body);
void topic_queues_describe(const struct topic_queues *t, str group, const struct queue_context *at,
                           struct buf *out);

/* Adds a queue at offset 0, unless the group has one. */
enum topic_status topic_queues_begin(struct topic_queues *t, str group);

/* For machine_ops.local_rows. A row from a backup may come twice. */
void topic_queues_rows(struct topic_queues *t, enum machine_rows which, machine_row_fn fn,
                       void *context);
MUST_USE err topic_queues_restore(struct topic_queues *t, str key, str value, bool is_from_backup);
/* A restore loads a row in pieces, in their order. Each is a row with further ranges. Appends the piece
 * with this number; false: there is none. */
bool topic_queue_row_piece(str value, u32 number, struct buf *out);
