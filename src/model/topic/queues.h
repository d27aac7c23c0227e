/* The queues of one partition, by group. Each is one row of replicated state. */
#pragma once

#include "model/topic/delayed.h"

struct topic_queues {
    struct topic_rows *rows;
    struct topic_queue *items;
    u32 count, cap;
};

void topic_queues_clear(struct topic_queues *t);
struct topic_queue *topic_queues_find(const struct topic_queues *t, str group);

/* Applies TOPIC_SHARE, TOPIC_RESET_QUEUE or TOPIC_DEAD_LETTERS, and appends the body of its reply. */
enum topic_status topic_queues_apply(struct topic_queues *t, const struct topic_request *request,
                                     const struct queue_context *at, struct buf *body);
void topic_queues_describe(const struct topic_queues *t, str group, const struct queue_context *at,
                           struct buf *out);

/* Adds a queue at offset 0, unless the group has one. */
enum topic_status topic_queues_begin(struct topic_queues *t, str group);

void topic_queues_read(struct topic_queues *t);   /* at a start */
void topic_queues_repair(struct topic_queues *t); /* after a loss of rows */
/* The row of a queue or of a page, from a backup. The row may come twice. False: it is malformed. */
bool topic_queues_restore(struct topic_queues *t, str key, str value);
bool topic_queue_row_is_valid(str key, str value);
/* A restore loads a row in pieces, in their order. Each is a row with further ranges. Appends the piece
 * with this number; false: there is none. */
bool topic_queue_row_piece(str value, u32 number, struct buf *out);
