/* What came of a request where that is no reply of a state machine: kinds and numbers, which each door puts into the words
 * and codes of its protocol (docs/reference/errors.md). */
#pragma once

#include "base/buf.h"

enum outcome_kind {                    /* numbers are on the wire: docs/formats/peer.md */
                    OUTCOME_REPLY = 0, /* none of those below: the machine's own reply */

                    OUTCOME_OK = 1,    /* done; there is nothing to say */
                    OUTCOME_COUNT = 2, /* done; `number` is the answer */

                    /* certainly not done */
                    OUTCOME_NO_QUORUM = 3,  /* `bound` 1: a restore guards the keyspace */
                    OUTCOME_MOVED = 4,      /* the keys are in another partition by now */
                    OUTCOME_OVERLOADED = 5, /* `name` is the limit that is reached */
                    OUTCOME_DISK_FULL = 6,  /* `bound` 1: the keyspace's disk-quota is reached */
                    OUTCOME_STALE =
                        7, /* a read: the state is `number` ms old (OUTCOME_AGE_UNKNOWN), `bound` were asked for */
                    OUTCOME_WALK_LONG = 8, /* a read over all keys, of which there are too many */
                    OUTCOME_TOO_NEW =
                        9, /* the program of node `number`, which leads, does not know `name` */

                    /* may have been done */
                    OUTCOME_UNKNOWN = 10,
                    OUTCOME_FORGOTTEN = 11, /* sent before, so long ago that nobody can tell */
                    OUTCOME_REPLY_LOST =
                        12, /* done; the reply was lost on its way, and too long to be kept */

                    /* of clients' own sessions and tokens */
                    OUTCOME_SESSION_UNKNOWN = 13,
                    OUTCOME_SESSION_GONE = 14,     /* answered long ago */
                    OUTCOME_SESSION_NOT_KEPT = 15, /* done; the result was too long to be kept */
                    OUTCOME_SESSION_TOO_LATE =
                        16, /* not done: issued longer ago than the session lives */
                    OUTCOME_SESSION_WINDOW =
                        17, /* not done: too far ahead of the oldest unanswered call */
                    OUTCOME_SESSIONS_FULL = 18, /* not done */
                    OUTCOME_TOKEN_UNKNOWN = 19, /* the token names a state that there is not */

                    OUTCOME_BUSY =
                        20, /* not done: `name`, a script or the like, has been applied for long */
                    OUTCOME_NO_MEMORY =
                        21, /* not done; `number` of these two: was it a transaction? */
                    OUTCOME_NOT_TRUSTED =
                        22, /* not done: core/proposers.c; ask node `number`, whose Redis address is `name` */

                    OUTCOME_CLOCK =
                        23, /* not done: the leader's clock may be off by `name` ms, more than half of `bound` */

                    /* Not done: model/core/residency.h. No node sends these to another. */
                    OUTCOME_ELSEWHERE = 24, /* this node is outside the datacentres in `name` */
                    OUTCOME_RESIDENCY = 25, /* a transaction would leave those of keyspace `name` */

                    OUTCOME_KINDS
};

#define OUTCOME_AGE_UNKNOWN UINT64_MAX

struct outcome {
    enum outcome_kind kind;
    u64 number;
    u32 bound;
    str name; /* borrowed */
};

/* An error's name and a sentence for people, without an end of line; OK and COUNT: nothing, and their number. */
void outcome_say(const struct outcome *o, struct buf *out);

/* As one node tells another. ERR_MALFORMED: no such bytes; `name` is borrowed from them. */
void outcome_encode(const struct outcome *o, struct buf *out);
MUST_USE err outcome_decode(str bytes, struct outcome *out);
