/* What was seen before: with consistency=causal nobody is shown an effect without its cause, and with a token nobody sees less than he has seen.
 *
 * Each change was made by somebody who had seen all that his replica had by then, and its news name that clock. A replica whose clock has all of
 * these clocks is closed: it shows no effect before its cause. News that would leave a gap are not taken, and their sender brings the rest, in one
 * merge. What is too much for one leaves the replica open until all has come, and so long it shows nothing. */
#include "model/ring/news_internal.h"

#include "base/mutant.h"
#include "replica/machine/salvage.h"
#include "replica/machine/spread.h"

static bool covers_with(const struct ring *r, const struct dots *more, const struct dots *all)
{
    struct dots with = {0};

    dots_copy(&with, &r->clock);
    dots_join(&with, more);
    bool covers = dots_covers(&with, all);
    dots_done(&with);
    return covers;
}

bool ring_has_causes(const struct ring *r, const struct dots *own, const struct dots *clock)
{
    return covers_with(r, own, clock) || MUTANT(ring_effect_before_cause);
}

enum ring_gaps ring_gaps_of(const struct ring_call *c)
{
    if (c->argc < 3) return RING_GAPS;
    if (salvage_awaits_resync(c->ring->lacks))
        return RING_GAPS_OWED; /* a replay must drop no news */
    return str_equal(c->argv[2], STR("closed")) ? RING_NO_GAPS : RING_GAPS_OWED;
}

void ring_owe(struct ring *r, const struct dots *clock) { dots_join(&r->owed, clock); }

bool ring_is_closed(struct ring *r)
{
    if (r->owed.count && dots_covers(&r->clock, &r->owed)) dots_done(&r->owed);
    if (r->fill.is_open && dots_covers(&r->clock, &r->fill.clock))
        fill_done(&r->fill); /* all of it has come as changes */
    return (!r->owed.count && !r->fill.is_open) || MUTANT(ring_effect_before_cause);
}

void ring_machine_expects(const struct machine *m, struct dots *out)
{
    const struct ring *r = ring_of(m);

    dots_copy(out, &r->expected);
    dots_remove(out, &r->clock);
}

bool ring_machine_waits_for(const struct machine *m, struct dots *out)
{
    struct ring *r = ring_of(m);

    if (ring_is_closed(r)) return false;
    dots_copy(out, &r->owed);
    if (r->fill.is_open) dots_join(out, &r->fill.clock);
    dots_remove(out, &r->clock);
    return out->count != 0;
}

void ring_lost(struct ring_call *c)
{
    struct ring *r = c->ring;
    struct dots lost = {0};
    struct reader in = reader_of(c->argc == 2 ? c->argv[1] : STR(""));

    c->failed = dots_decode(&in, &lost);
    if (c->failed) return;
    dots_remove(&r->owed, &lost);
    if (r->fill.is_open && covers_with(r, &lost, &r->fill.clock)) fill_done(&r->fill);
    ring_expect_no_more(c, &lost);
    dots_done(&lost);
    ring_clock(c);
}

/* Who has seen it need not carry what all replicas have, but for the latest of that: a directory that was copied back lacks it. */
static void put_unsettled(const struct ring *r, struct buf *out)
{
    struct dots told = {0};

    dots_copy(&told, &r->clock);
    dots_remove(&told, &r->stable);
    dots_join(&told, &r->settled);
    dots_encode(&told, out);
    dots_done(&told);
}

/* The client's command, if this replica has what he has seen. */
static void run_if_seen(struct ring_call *c)
{
    struct ring *r = c->ring;
    struct ring_call inner = *c;
    struct reader in = reader_of(c->argc > 3 ? c->argv[1] : STR(""));
    struct dots seen = {0};
    struct buf body = {0};
    struct entry e = *c->entry;

    c->failed = dots_decode(&in, &seen);
    if (c->failed) return;
    bool must_be_closed = str_equal(c->argv[2], STR("closed"));
    bool lacks_seen = !dots_covers(&r->clock, &seen) && !MUTANT(ring_session_forgets);
    bool is_behind = lacks_seen || (must_be_closed && !ring_is_closed(r));
    if (r->replay.deltas_from) is_behind = false; /* the replay skips and counts the command */
    dots_done(&seen);
    buf_append_u64(c->w.out, ring_told_fence(r));
    buf_append_u8(c->w.out, is_behind);
    put_unsettled(r, c->w.out);
    r->has_put_off = is_behind;
    if (is_behind) return;
    inner.argv += 3;
    inner.argc -= 3;
    entry_encode_command(0, inner.argv, inner.argc, &body);
    if (c->rights.len) entry_add_rights(&body, 0, c->rights);
    e.body = buf_str(&body);
    inner.entry = &e;
    ring_run(&inner, c->may_write);
    c->failed = inner.failed;
    c->is_long = inner.is_long;
    c->items = inner.items;
    c->item_count = inner.item_count;
    c->restores = inner.restores;
    buf_done(&body);
}

/* The reply begins with the low byte of the fence, which can have any value. */
void ring_see(struct ring_call *c)
{
    size_t from = c->w.out->len;

    run_if_seen(c);
    if (!c->failed && !c->item_count) spread_escape(c->w.out, from);
}

err ring_sight_decode(str reply, struct ring_sight *out)
{
    struct reader r = reader_of(reply);

    *out = (struct ring_sight){.fence = reader_u64(&r), .is_behind = reader_u8(&r) == 1};
    err e = dots_decode(&r, &out->clock);
    out->reply = reader_str(&r, reader_left(&r));
    return e || r.bad ? ERR_MALFORMED : OK;
}
