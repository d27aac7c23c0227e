/* See link_exchange.h. */
#include "model/ring/link_exchange.h"

#define DOTS_MAX   10000       /* of one transfer */
#define PAGE_BYTES (256 * KIB) /* with one more value, a page still fits into a client's request */
/* Two fills at one replica leave it with only the changes that both senders have. So a fill begins only
 * when an open one has not advanced for so many rounds. */
#define STALLED_ROUNDS 10

enum step { SURVEY, LINK, PULL, MERGE, ROWS, FILL };

static enum ring_side other(enum ring_side side)
{
    return side == RING_LOCAL ? RING_REMOTE : RING_LOCAL;
}

void ring_exchange_done(struct ring_exchange *x)
{
    for (u32 i = 0; i < RING_SIDES; i++) ring_survey_done(&x->surveys[i]);
    for (u32 i = 0; i < ARRAY_LEN(x->arguments); i++) buf_done(&x->arguments[i]);
    ring_filling_done(&x->filling);
}

bool ring_exchange_is_current(const struct ring_exchange *x)
{
    const struct ring_survey *local = &x->surveys[RING_LOCAL], *remote = &x->surveys[RING_REMOTE];

    return local->node && remote->node && dots_covers(&local->clock, &remote->clock);
}

/* ---- Requests ---- */

static struct buf *first_argument(struct ring_exchange *x)
{
    buf_done(&x->arguments[0]); /* it may have held a page of rows */
    return &x->arguments[0];
}

struct ring_link_request ring_exchange_request(struct ring_exchange *x)
{
    static const struct {
        const char *command;
        u32 argc;
        bool goes_to_receiver;
    } steps[] = {[SURVEY] = {"ring.survey", 2, false}, [LINK] = {"ring.link", 1, false},
                 [PULL] = {"ring.pull", 3, false},     [MERGE] = {"ring.merge", 2, true},
                 [ROWS] = {"ring.rows", 3, false},     [FILL] = {"ring.fill", 2, true}};
    enum ring_side side = steps[x->step].goes_to_receiver ? other(x->side) : x->side;

    if (x->step == SURVEY) ring_report_encode(&x->surveys[other(side)].report, first_argument(x));
    return (struct ring_link_request){.side = side,
                                      .node = x->step == SURVEY ? 0 : x->surveys[side].node,
                                      .argv = {str_of(steps[x->step].command),
                                               buf_str(&x->arguments[0]),
                                               buf_str(&x->arguments[1])},
                                      .argc = steps[x->step].argc};
}

/* ---- Replies. False: the reply is none ---- */

static void end_round(struct ring_exchange *x)
{
    x->step = SURVEY;
    x->side = RING_LOCAL;
}

/* False: the other side has all changes of this one. */
static bool begin_transfer(struct ring_exchange *x, enum ring_side sender)
{
    struct dots missing = {0};

    dots_copy(&missing, &x->surveys[sender].clock);
    dots_remove(&missing, &x->surveys[other(sender)].clock);
    dots_cut(&missing, DOTS_MAX);
    dots_encode(&missing, first_argument(x));
    buf_clear(&x->arguments[1]);
    buf_append_u32(&x->arguments[1], PAGE_BYTES);
    bool has_changes = missing.count;
    dots_done(&missing);
    x->side = sender;
    x->step = x->surveys[sender].has_link ? PULL : LINK;
    return has_changes;
}

static void end_transfer(struct ring_exchange *x)
{
    if (x->side == RING_REMOTE || !begin_transfer(x, RING_REMOTE)) end_round(x);
}

static bool take_survey(struct ring_exchange *x, str reply)
{
    struct ring_survey *old = &x->surveys[x->side], survey;

    if (ring_survey_decode(reply, &survey)) return false;
    x->stalled_rounds[x->side] = survey.fill == old->fill ? x->stalled_rounds[x->side] + 1 : 0;
    ring_survey_done(old);
    *old = survey;
    x->moved = 0;
    if (x->side == RING_LOCAL) {
        x->surveys[RING_REMOTE].report.time_us = 0; /* delivered; sent again, it would seem fresh */
        x->side = RING_REMOTE;
    } else if (!x->surveys[RING_LOCAL].node || !survey.node) {
        end_round(x);
    } else if (!begin_transfer(x, RING_LOCAL)) {
        end_transfer(x);
    }
    return true;
}

static void ask_for_rows(struct ring_exchange *x)
{
    ring_filling_ask(&x->filling, first_argument(x));
    buf_clear(&x->arguments[1]);
    ring_filling_describe(x->fill_count, &x->surveys[other(x->side)].clock, &x->arguments[1]);
    x->step = ROWS;
}

static bool take_page(struct ring_exchange *x, str reply)
{
    enum ring_side receiver = other(x->side);
    struct ring_page page;

    if (ring_page_decode(reply, &page)) return false;
    if (page.is_whole) {
        buf_append_str(first_argument(x), page.news);
        x->step = MERGE;
    } else if (x->surveys[receiver].fill && x->stalled_rounds[receiver] < STALLED_ROUNDS) {
        end_transfer(x);
    } else {
        ring_filling_done(&x->filling);
        x->fill_count++;
        ask_for_rows(x);
    }
    return true;
}

/* Only the sender's changes are added, so the transfer back asks for nothing newer than the surveys. */
static bool take_receivers_clock(struct ring_exchange *x, str reply)
{
    struct dots *has = &x->surveys[other(x->side)].clock;
    struct ring_clock now = {0};
    u64 had = dots_count(has);

    if (ring_clock_decode(reply, &now)) return false;
    dots_meet(&now.dots, &x->surveys[x->side].clock);
    dots_join(has, &now.dots);
    x->moved += dots_count(has) - had;
    dots_done(&now.dots);
    end_transfer(x);
    return true;
}

static bool take_rows(struct ring_exchange *x, str reply)
{
    buf_append_str(first_argument(x), reply);
    x->step = FILL;
    return !ring_filling_read(&x->filling, reply);
}

static bool take_filled(struct ring_exchange *x, str reply)
{
    bool is_over;
    str clock;

    if (ring_filling_told(&x->filling, reply, &is_over, &clock)) return false;
    if (is_over) return take_receivers_clock(x, clock);
    ask_for_rows(x);
    return true;
}

static bool take_reply(struct ring_exchange *x, str reply)
{
    switch (x->step) {
    case SURVEY: return take_survey(x, reply);
    case LINK: x->step = PULL; return true;
    case PULL: return take_page(x, reply);
    case ROWS: return take_rows(x, reply);
    case FILL: return take_filled(x, reply);
    default: return take_receivers_clock(x, reply);
    }
}

enum ring_exchange_result ring_exchange_take_reply(struct ring_exchange *x, str reply)
{
    if (!reply.len || str_equal(reply, STR(RING_MALFORMED_REPLY)) || !take_reply(x, reply)) {
        end_round(x);
        return RING_EXCHANGE_FAILED;
    }
    return x->step == SURVEY && x->side == RING_LOCAL ? RING_EXCHANGE_ROUND_OVER
                                                      : RING_EXCHANGE_GOES_ON;
}
