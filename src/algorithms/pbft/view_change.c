/* From one primary to the next (§2.3.5, §2.3.6 of the thesis). Who has asked for a view takes no part in older ones. */
#include "algorithms/pbft/pbft_internal.h"

#define SLOWNESS_MAX 6 /* T is a minute then */

/* ---- Leaving ---- */

/* What was prepared here, in whichever view, may have been committed by somebody. */
void tell_change(struct pbft *p)
{
    struct pbft_view_change *c = &p->own_change;

    *c = (struct pbft_view_change){.from = p->options.self,
                                   .view = p->hard.view,
                                   .stable = p->marks.stable,
                                   .claims = p->own_claims};
    for (u64 i = c->stable.index + 1; i <= c->stable.index + p->options.window; i++) {
        const struct pbft_slot *s = slot_at(p, i);
        if (s->has_claim && !(MUTANT(pbft_claims_forgotten) && s->claim.view + 1 < p->hard.view))
            p->own_claims[c->count++] = s->claim;
    }
    struct pbft_message *m = send_saved(p, PBFT_VIEW_CHANGE, PBFT_ALL);
    m->changes = c;
    m->count = 1;
}

void leave_view(struct pbft *p, u64 to, enum pbft_reason reason)
{
    assert(to > p->hard.view);
    if (p->executed == p->entered_with && p->slowness < SLOWNESS_MAX &&
        !MUTANT(pbft_patience_stays))
        p->slowness++;
    p->hard = (struct pbft_hard_state){to, true};
    p->entered = false;
    p->agreed_at = 0;
    p->entered_with = p->executed;
    p->out->reason = reason;
    tell_change(p);
}

/* ---- Suspecting ----
 *
 * Nobody comes back into a view, and what is late here may be late here alone. So a member that waits for too long says so and goes on
 * voting; all leave when f + 1 have said it. */

static bool is_suspecting(const struct pbft *p, u32 member)
{
    const struct pbft_heard *h = &p->heard[member];

    return p->suspects[member] == p->hard.view + 1 ||
           (h->is_there && h->change.view > p->hard.view);
}

void tell_suspicion(struct pbft *p)
{
    if (is_suspecting(p, p->options.self)) send_now(p, PBFT_ECHO, PBFT_ALL)->flags = PBFT_SUSPECT;
}

void suspect_primary(struct pbft *p, enum pbft_reason reason)
{
    if (is_suspecting(p, p->options.self)) return;
    p->suspects[p->options.self] = p->hard.view + 1;
    p->suspicion = reason;
    tell_suspicion(p);
}

void on_suspect(struct pbft *p, const struct pbft_message *m)
{
    if (m->view == p->hard.view) p->suspects[m->from] = m->view + 1;
}

static enum pbft_reason reason_to_leave(const struct pbft *p)
{
    u32 count = 0;

    if (p->entered && p->executed >= p->turn_ends) return PBFT_TURN_OVER;
    for (u32 i = 0; i < p->members; i++) count += is_suspecting(p, i);
    if (count <= (MUTANT(pbft_leaves_alone) ? 0 : p->options.f)) return PBFT_NO_REASON;
    return is_suspecting(p, p->options.self) ? p->suspicion : PBFT_OTHERS_LEFT;
}

/* ---- Who wants which view ---- */

void on_view_change(struct pbft *p, const struct pbft_message *m)
{
    const struct pbft_view_change *c = m->changes;
    struct pbft_heard *h = &p->heard[m->from];

    if (c->from != m->from || c->count > p->options.window) return;
    if (c->view < p->hard.view || (h->is_there && h->change.view > c->view)) return;
    h->is_there = true;
    h->change = *c;
    h->change.claims = h->claims;
    mem_copy(h->claims, c->claims, c->count * sizeof *c->claims);
}

/* f + 1 are ahead, so an honest one is: follow to the lowest of their views. */
static u64 view_to_follow(const struct pbft *p)
{
    u64 lowest = UINT64_MAX;
    u32 count = 0;

    for (u32 i = 0; i < p->members; i++) {
        if (!p->heard[i].is_there || p->heard[i].change.view <= p->hard.view) continue;
        lowest = u64_min(lowest, p->heard[i].change.view);
        count++;
    }
    return count > p->options.f ? lowest : 0;
}

/* A view that its primary cannot enter yet would begin with a pause. */
static void begin_view(struct pbft *p)
{
    struct pbft_plan plan;
    u32 count = 0;

    for (u32 i = 0; i < p->members; i++)
        if (p->heard[i].is_there && p->heard[i].change.view == p->hard.view)
            p->offered[count++] = p->heard[i].change;
    if (!plan_make(p, p->hard.view, p->offered, count, &plan)) return;
    marks_certify(p, &plan.low);
    if (plan.low.index > p->marks.stable.index) return;
    struct pbft_message *m = send_saved(p, PBFT_NEW_VIEW, PBFT_ALL);
    m->changes = p->offered;
    m->count = count;
    p->offered_view = p->hard.view;
}

void views_look(struct pbft *p)
{
    u32 agree = 0, here = 0;

    for (u64 next; (next = view_to_follow(p));) leave_view(p, next, PBFT_OTHERS_LEFT);
    if (p->entered) {
        enum pbft_reason reason = reason_to_leave(p);
        if (reason) leave_view(p, p->hard.view + 1, reason);
        return;
    }
    for (u32 i = 0; i < p->members; i++) {
        agree += p->heard[i].is_there && p->heard[i].change.view >= p->hard.view;
        here += p->heard[i].is_there && p->heard[i].change.view == p->hard.view;
    }
    if (here >= quorum(p) && is_primary(p) && p->offered_view < p->hard.view) begin_view(p);
    if (agree >= quorum(p) && !p->agreed_at) p->agreed_at = p->now;
    if (p->agreed_at && p->now - p->agreed_at > slowed(p, p->options.patience, PATIENCE_TRIPS))
        suspect_primary(p, PBFT_NO_NEW_VIEW); /* the others may have entered the view just now */
    enum pbft_reason reason = reason_to_leave(p);
    if (reason) leave_view(p, p->hard.view + 1, reason);
}

/* ---- Entering ---- */

static void keep_beginning(struct pbft *p, const struct pbft_message *m)
{
    p->began_count = m->count;
    for (u32 i = 0; i < m->count; i++) {
        p->began[i] = m->changes[i];
        p->began[i].claims = p->began_claims[i];
        mem_copy(p->began_claims[i], m->changes[i].claims,
                 m->changes[i].count * sizeof *m->changes[i].claims);
    }
}

static void bind_plan(struct pbft *p, const struct pbft_plan *plan)
{
    struct digest none;
    struct rcbuf *empty, *found;

    empty_batch(&none, &empty);
    for (u64 i = p->marks.stable.index + 1; i <= p->marks.stable.index + p->options.window; i++) {
        struct pbft_slot *s = slot_at(p, i);
        struct rcbuf *had = s->batch ? rcbuf_ref(s->batch) : NULL;
        struct digest was = s->hash;
        slot_unbind(s);
        if (i <= plan->high) {
            const struct pbft_claim *c = &plan->batches[i - plan->low.index - 1];
            if (digest_equal(&c->hash, &none))
                found = rcbuf_ref(empty);
            else if (had && digest_equal(&c->hash, &was))
                found = rcbuf_ref(had);
            else
                found = p->options.store.batch(p->options.store.context, &c->hash);
            slot_bind(s, &c->hash, c->flags, found);
            s->is_free = true;
            rcbuf_unref(found);
        }
        rcbuf_unref(had);
    }
    rcbuf_unref(empty);
}

void on_new_view(struct pbft *p, const struct pbft_message *m)
{
    struct pbft_plan plan;

    if (m->view < p->hard.view || (m->view == p->hard.view && p->entered) || m->view == 0) return;
    if (m->from != primary_of(p, m->view) || m->count > p->members ||
        !plan_make(p, m->view, m->changes, m->count, &plan))
        return;
    if (m->from == p->options.self && p->offered_view != m->view &&
        !MUTANT(pbft_primary_comes_back))
        return; /* of our life before: what we proposed then is forgotten */
    if (plan.low.index > p->marks.stable.index) {
        marks_certify(p, &plan.low);
        marks_settle(p);
        if (plan.low.index > p->marks.stable.index)
            return; /* first the state; the others tell us again */
    }
    keep_beginning(p, m);
    p->hard = (struct pbft_hard_state){m->view, false};
    p->entered = true;
    p->entered_at = awake(p);
    p->marked_at = p->now;
    p->entered_with = p->executed;
    p->turn_ends = plan.high + p->options.view_batches;
    p->agreed_at = 0;
    p->accepted = p->marked = p->marks.stable.index;
    p->time_us = p->marks.stable_time_us;
    p->ended = p->over;
    p->commit_sent = u64_min(p->commit_sent, plan.high); /* what is above was committed by nobody */
    bind_plan(p, &plan);
    pool_begin_view(p);
    p->out->events |= PBFT_NEW_PRIMARY;
}

/* As its primary signed it, whoever passes it on. */
void tell_view(struct pbft *p, u8 to)
{
    if (!p->entered || p->hard.view == 0) return;
    struct pbft_message *m = send_now(p, PBFT_NEW_VIEW, to);
    m->from = pbft_primary(p);
    m->changes = p->began;
    m->count = p->began_count;
}
