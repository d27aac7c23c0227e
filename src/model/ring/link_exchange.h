/* The anti-entropy of one partition over a link, without I/O. The cluster that dials drives it.
 *
 * A round surveys both sides, which gives each the other's report, and then sends missing changes in
 * each direction. A side that lacks more than the other's index has gets all rows. Any request may fail
 * or be repeated, and several exchanges may run for one link.
 *
 *     do {
 *         request = ring_exchange_request(x);
 *         reply = send(request);
 *     } while (ring_exchange_take_reply(x, reply)); */
#pragma once

#include "model/ring/links.h"

enum ring_side { RING_LOCAL, RING_REMOTE, RING_SIDES };

/* The host of that side puts the link's id first among the arguments of ring.survey and ring.link. */
struct ring_link_request {
    enum ring_side side;
    /* The replica that gets the request. Every member gets a survey, whose reply is the sum by
     * ring_survey_add; the members behind this one are added first. */
    u32 node;
    str argv[3]; /* borrowed until the next call */
    u32 argc;
};

struct ring_exchange { /* zero begins */
    /* After a round. */
    u64 moved;         /* changes that the round has transferred */
    u32 failed_rounds; /* in a row */
    enum ring_side failed_side;

    /* Private. */
    struct ring_exchange_side {
        struct ring_survey survey;
        u32 failed_node;  /* the latest replica that has failed */
        u32 quiet_rounds; /* in which no fill has advanced there */
        u32 fill_backoff; /* the quiet rounds that the next fill waits for */
    } sides[RING_SIDES];
    u8 step;
    enum ring_side side; /* that is surveyed, or that sends */
    bool has_failed;
    struct buf arguments[2];
    struct ring_filling filling;
    u32 fill_count;
};

static inline bool ring_request_is_survey(const struct ring_link_request *r)
{
    return str_is_word(r->argv[0], "ring.survey");
}

void ring_exchange_done(struct ring_exchange *x);
struct ring_link_request ring_exchange_request(struct ring_exchange *x);
/* An empty reply is a failure. False: the round is over, and the next request begins another. */
bool ring_exchange_take_reply(struct ring_exchange *x, str reply);
/* After a round: does the local side have everything that the remote one had at its survey? */
bool ring_exchange_is_current(const struct ring_exchange *x);
