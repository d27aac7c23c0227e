/* The replies of the coordinator. All have one header; request.h says what follows it. A request
 * that is refused has changed nothing, except that INIT_PRODUCER aborts an open transaction. */
#pragma once

#include "model/coordinator/records.h"

/* Stored numbers. */
enum coordinator_status {
    COORDINATOR_OK,

    /* What the frontend has to do next. */
    COORDINATOR_WAIT,             /* read again later */
    COORDINATOR_NEEDS_WRITE,      /* submit the request as a write */
    COORDINATOR_NEEDS_ASSIGNMENT, /* check the target assignment */

    COORDINATOR_MALFORMED,
    COORDINATOR_NAME_TOO_LONG,
    COORDINATOR_TOO_MANY_MEMBERS,
    COORDINATOR_GROUP_FULL,
    COORDINATOR_FULL,

    COORDINATOR_NO_GROUP,
    COORDINATOR_WRONG_TYPE, /* the members use the other group protocol */
    COORDINATOR_NOT_EMPTY,
    COORDINATOR_CHANGED, /* since the frontend has read the group */

    COORDINATOR_UNKNOWN_MEMBER,
    COORDINATOR_FENCED_INSTANCE,
    COORDINATOR_ID_REQUIRED,
    COORDINATOR_WRONG_GENERATION,
    COORDINATOR_REBALANCING,
    COORDINATOR_WRONG_PROTOCOL,

    COORDINATOR_FENCED_EPOCH,
    COORDINATOR_STALE_EPOCH,
    COORDINATOR_UNRELEASED_INSTANCE,
    COORDINATOR_NEEDS_MEMBER_EPOCH,

    COORDINATOR_UNKNOWN_PRODUCER, /* the transactional id does not exist, or has another producer */
    COORDINATOR_PRODUCER_FENCED,
    COORDINATOR_WRONG_STATE,
    COORDINATOR_COMPLETING, /* the markers of the previous transaction are not all applied */
    COORDINATOR_HAS_QUEUES, /* DELETE: the frontend must delete these first; with the record */
    COORDINATOR_STATUSES
};

enum coordinator_reply_flags {
    COORDINATOR_WAKES = BIT(0),      /* the group changed its phase: repeat the waiting reads */
    COORDINATOR_REASSIGNED = BIT(1), /* the member's set of partitions has changed */
    COORDINATOR_EXPECTS = BIT(2),    /* the member has not reached its target yet */
    COORDINATOR_HAS_MORE = BIT(3),   /* LIST: ask again, from the group named in `member` */
};

struct coordinator_reply {
    u8 status, flags;
    i32 epoch;  /* CONSUMER_HEARTBEAT: the member's */
    str member; /* JOIN, CONSUMER_HEARTBEAT: the member's id */
    struct reader body;
};

void coordinator_reply_encode(const struct coordinator_reply *reply, struct buf *out);
MUST_USE err coordinator_reply_decode(str bytes, struct coordinator_reply *out); /* borrows */

struct coordinator_listed {
    struct coordinator_group group;
    u32 members;
    str offsets; /* records without their metadata, if they were asked for */
};

void coordinator_listed_append(const struct coordinator_listed *listed, struct buf *out);
bool coordinator_listed_next(struct reader *r, struct coordinator_listed *out);

const char *coordinator_phase_name(enum coordinator_phase phase); /* Kafka's group state */
const char *coordinator_type_name(enum coordinator_group_type type);
