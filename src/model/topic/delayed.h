/* From level 4 on, a queue keeps only its earliest delayed ranges in memory. The others wait in pages,
 * which are rows of `page_rows` ranges each. A page returns whole when its first range is due. */
#pragma once

#include "model/topic/queue.h"
#include "model/topic/rows.h"

/* Before a delivery: takes back a few pages that are due, unless `window` offsets are ready. */
void delayed_page_in(struct topic_rows *rows, struct topic_queue *q, u32 window,
                     const struct queue_context *at);
u64 delayed_fetch(const struct topic_rows *rows, const struct topic_queue *q,
                  const struct queue_context *at); /* those pages */
/* After a delivery: leaves fewer than two pages of delayed ranges in memory. */
void delayed_page_out(struct topic_rows *rows, struct topic_queue *q, u64 now_us);
/* Deletes the pages that lie wholly below the offset. */
void delayed_drop_before(struct topic_rows *rows, struct topic_queue *q, u64 offset);

str delayed_group_of(str key); /* of a page's row, or of its row in the index */
/* These return false for a malformed row. */
bool delayed_decode(str page, u64 next, struct queue_ranges *out);
bool delayed_restore(struct topic_rows *rows, struct topic_queue *q, str page); /* idempotent */
bool delayed_read_index(struct topic_queue *q, str value);
