/* The kinds of requests to a topic (model/topic/request.h). The gateway needs them, and includes no
 * model. */
#pragma once

#include "base/str.h"

/* Stored numbers. */
enum topic_kind {
    /* Writes. */
    TOPIC_PRODUCE = 1,
    TOPIC_DELETE_RECORDS = 2,
    TOPIC_LOAD = 3,                   /* of a restore */
    TOPIC_PRODUCE_IN_TRANSACTION = 4, /* answered as TOPIC_PRODUCE */
    TOPIC_MARKER = 5,
    TOPIC_SHARE = 6, /* these three and TOPIC_QUEUES: model/topic/share.h */
    TOPIC_RESET_QUEUE = 7,
    TOPIC_DEAD_LETTERS = 8,
    TOPIC_FINISHED = 9, /* level 4 */
    /* Reads. Any replica can answer them, and has only committed records. */
    TOPIC_FETCH = 32,
    TOPIC_LIST_OFFSET = 33,
    TOPIC_EPOCH_END = 34, /* OffsetForLeaderEpoch */
    TOPIC_PRODUCERS = 35, /* DescribeProducers */
    TOPIC_DESCRIBE = 36,
    TOPIC_QUEUES = 37,
};

/* Such a request neither carries nor returns a record. Coordinators send these requests from any node,
 * so a gateway lets them pass residency=strict. */
static inline bool topic_request_is_control(str body)
{
    switch (body.len >= 2 ? body.at[1] : 0) {
    case TOPIC_DELETE_RECORDS:
    case TOPIC_MARKER:
    case TOPIC_FINISHED:
    case TOPIC_RESET_QUEUE:
    case TOPIC_LIST_OFFSET:
    case TOPIC_EPOCH_END:
    case TOPIC_PRODUCERS:
    case TOPIC_DESCRIBE:
    case TOPIC_QUEUES: return true;
    default: return false;
    }
}
