/* The anti-entropy of one partition over a link, without I/O. The cluster that dials drives it.
 *
 * A round surveys both sides, which gives each the other's report, and then sends missing changes in
 * each direction. A side that lacks more than the other's index has gets all rows. Any request may fail
 * or be repeated, and several exchanges may run for one link.
 *
 *     do {
 *         request = ring_exchange_request(x);
 *         reply = send(request);
 *     } while (ring_exchange_take_reply(x, reply) == RING_EXCHANGE_GOES_ON); */
#pragma once

#include "model/ring/links.h"

enum ring_side { RING_LOCAL, RING_REMOTE, RING_SIDES };

/* The host of that side puts the link's id first among the arguments of ring.survey and ring.link. */
struct ring_link_request {
    enum ring_side side;
    u32 node;    /* 0: every member gets it, and the reply is the sum by ring_survey_add */
    str argv[3]; /* borrowed until the next call */
    u32 argc;
};

struct ring_exchange { /* zero begins */
    struct ring_survey surveys[RING_SIDES];
    u64 moved; /* changes that the latest round has transferred */

    /* Private. */
    u8 step;
    enum ring_side side; /* that is surveyed, or that sends */
    struct buf arguments[2];
    struct ring_filling filling;
    u32 fill_count;
    u32 stalled_rounds[RING_SIDES]; /* in which a side's open fill has not advanced */
};

enum ring_exchange_result { RING_EXCHANGE_GOES_ON, RING_EXCHANGE_ROUND_OVER, RING_EXCHANGE_FAILED };

void ring_exchange_done(struct ring_exchange *x);
struct ring_link_request ring_exchange_request(struct ring_exchange *x);
/* An empty reply is a failure. Unless the exchange goes on, the next request begins a round. */
enum ring_exchange_result ring_exchange_take_reply(struct ring_exchange *x, str reply);
/* After a round: does the local side have everything that the remote one had at its survey? */
bool ring_exchange_is_current(const struct ring_exchange *x);
