/* See link_exchange.h. */
#include "model/ring/link_exchange.h"

#include "base/hash.h"

#define DOTS_MAX   10000       /* of one transfer */
#define PAGE_BYTES (256 * KIB) /* with one more value, a page still fits into a client's request */
/* Two fills at one replica leave it with only the changes that both senders have. So a fill waits for
 * an open one to stall, and backs off after it has ended in vain. */
#define STALLED_ROUNDS     10
#define BACKOFF_ROUNDS_MAX 1000

enum step { SURVEY, LINK, PULL, MERGE, ROWS, FILL };

static enum ring_side other(enum ring_side side)
{
    return side == RING_LOCAL ? RING_REMOTE : RING_LOCAL;
}

void ring_exchange_done(struct ring_exchange *x)
{
    for (u32 i = 0; i < RING_SIDES; i++) ring_survey_done(&x->sides[i].survey);
    for (u32 i = 0; i < ARRAY_LEN(x->arguments); i++) buf_done(&x->arguments[i]);
    ring_filling_done(&x->filling);
}

bool ring_exchange_is_current(const struct ring_exchange *x)
{
    const struct ring_survey *local = &x->sides[RING_LOCAL].survey,
                             *remote = &x->sides[RING_REMOTE].survey;

    return !x->has_failed && dots_covers(&local->clock, &remote->clock);
}

/* ---- Requests ---- */

static struct buf *first_argument(struct ring_exchange *x)
{
    buf_done(&x->arguments[0]); /* it may have held a page of rows */
    return &x->arguments[0];
}

static enum ring_side addressee(const struct ring_exchange *x)
{
    return x->step == MERGE || x->step == FILL ? other(x->side) : x->side;
}

struct ring_link_request ring_exchange_request(struct ring_exchange *x)
{
    static const struct {
        const char *command;
        u32 argc;
    } steps[] = {
        [SURVEY] = {"ring.survey", 2}, [LINK] = {"ring.link", 1}, [PULL] = {"ring.pull", 3},
        [MERGE] = {"ring.merge", 2},   [ROWS] = {"ring.rows", 3}, [FILL] = {"ring.fill", 2}};
    enum ring_side side = addressee(x);

    if (x->step == SURVEY)
        ring_report_encode(&x->sides[other(side)].survey.report, first_argument(x));
    return (struct ring_link_request){
        .side = side,
        .node = x->step == SURVEY ? x->sides[side].failed_node : x->sides[side].survey.node,
        .argv = {str_of(steps[x->step].command), buf_str(&x->arguments[0]),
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

    dots_copy(&missing, &x->sides[sender].survey.clock);
    dots_remove(&missing, &x->sides[other(sender)].survey.clock);
    dots_cut(&missing, DOTS_MAX);
    dots_encode(&missing, first_argument(x));
    buf_clear(&x->arguments[1]);
    buf_append_u32(&x->arguments[1], PAGE_BYTES);
    bool has_changes = missing.count;
    dots_done(&missing);
    x->side = sender;
    x->step = x->sides[sender].survey.has_link ? PULL : LINK;
    return has_changes;
}

static void end_transfer(struct ring_exchange *x)
{
    if (x->side == RING_REMOTE || !begin_transfer(x, RING_REMOTE)) end_round(x);
}

static bool take_survey(struct ring_exchange *x, str reply)
{
    struct ring_exchange_side *side = &x->sides[x->side];
    struct ring_survey survey;

    if (ring_survey_decode(reply, &survey)) return false;
    side->quiet_rounds = survey.fill == side->survey.fill ? side->quiet_rounds + 1 : 0;
    ring_survey_done(&side->survey);
    side->survey = survey;
    if (!survey.node) return false;
    if (x->side == RING_LOCAL) {
        /* It is delivered. Sent again, it would seem fresh. */
        x->sides[RING_REMOTE].survey.report.time_us = 0;
        x->side = RING_REMOTE;
    } else if (!begin_transfer(x, RING_LOCAL)) {
        end_transfer(x);
    }
    return true;
}

static void ask_for_rows(struct ring_exchange *x)
{
    ring_filling_ask(&x->filling, first_argument(x));
    buf_clear(&x->arguments[1]);
    ring_filling_describe(x->fill_count, &x->sides[other(x->side)].survey.clock, &x->arguments[1]);
    x->step = ROWS;
}

static bool take_page(struct ring_exchange *x, str reply)
{
    const struct ring_exchange_side *receiver = &x->sides[other(x->side)];
    struct ring_page page;

    if (ring_page_decode(reply, &page)) return false;
    if (page.is_whole) {
        buf_append_str(first_argument(x), page.news);
        x->step = MERGE;
    } else if (receiver->quiet_rounds <
               receiver->fill_backoff + (receiver->survey.fill ? STALLED_ROUNDS : 0)) {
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
    struct dots *has = &x->sides[other(x->side)].survey.clock;
    struct ring_clock now = {0};
    u64 had = dots_count(has);

    if (ring_clock_decode(reply, &now)) return false;
    dots_meet(&now.dots, &x->sides[x->side].survey.clock);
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
    struct ring_exchange_side *receiver = &x->sides[other(x->side)];
    u64 moved = x->moved;
    u64 jitter = hash64(reply.at, reply.len) ^ dots_count(&x->sides[x->side].survey.clock);
    bool is_over;
    str clock;

    if (ring_filling_told(&x->filling, reply, &is_over, &clock)) return false;
    if (!is_over) {
        ask_for_rows(x);
        return true;
    }
    if (!take_receivers_clock(x, clock)) return false;
    u64 longer = u64_min(2 * receiver->fill_backoff + 1 + jitter % STALLED_ROUNDS,
                         BACKOFF_ROUNDS_MAX);
    receiver->fill_backoff = x->moved > moved ? 0 : (u32)longer;
    receiver->quiet_rounds = 0;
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

static bool is_between_rounds(const struct ring_exchange *x)
{
    return x->step == SURVEY && x->side == RING_LOCAL;
}

/* A side that takes no changes may still have some to send. */
static void fail(struct ring_exchange *x)
{
    x->has_failed = true;
    x->failed_side = addressee(x);
    if (x->step == SURVEY) {
        end_round(x);
        return;
    }
    x->sides[x->failed_side].failed_node = x->sides[x->failed_side].survey.node;
    end_transfer(x);
}

bool ring_exchange_take_reply(struct ring_exchange *x, str reply)
{
    if (is_between_rounds(x)) x->moved = x->has_failed = false;
    if (!reply.len || str_equal(reply, STR(RING_MALFORMED_REPLY)) || !take_reply(x, reply)) fail(x);
    if (!is_between_rounds(x)) return true;
    x->failed_rounds = x->has_failed ? x->failed_rounds + 1 : 0;
    return false;
}
