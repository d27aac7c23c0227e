/* The batches of a read_committed fetch that a consumer may see: no markers, and none that is
 * aborted. */
#pragma once

#include "model/topic/reply.h"
#include "wire/kafka/batch.h"

struct topic_committed {
    str batches;        /* that are left */
    struct buf aborted; /* the ranges whose marker has not come yet */
};

struct topic_committed topic_committed_of(const struct topic_fetched *fetched);
bool topic_committed_next(struct topic_committed *c, struct kafka_batch *out);
void topic_committed_done(struct topic_committed *c);
