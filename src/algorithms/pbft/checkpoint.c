/* States that members have behind marked batches. With 2f + 1 equal ones a checkpoint is stable: nobody needs the log before it any more
 * (§2.3.4 of the thesis). */
#include "algorithms/pbft/pbft_internal.h"

static const struct pbft_mark *find_mark(const struct pbft *p, u32 of, u64 index)
{
    const struct pbft_mark *marks = p->marks.of[of];
    for (u32 i = 0; i < PBFT_MARKS; i++)
        if (marks[i].index == index) return &marks[i];
    return NULL;
}

void on_checkpoint(struct pbft *p, u8 from, const struct pbft_mark *mark)
{
    struct pbft_mark *marks = p->marks.of[from], *oldest = marks;
    u32 same = 0;

    if (mark->index <= p->marks.stable.index) return;
    const struct pbft_mark *known = find_mark(p, from, mark->index);
    if (known && !digest_equal(&known->hash, &mark->hash)) {
        note_liar(p, from);
        return;
    }
    for (u32 i = 1; i < PBFT_MARKS; i++)
        if (marks[i].index < oldest->index) oldest = &marks[i];
    if (!known && mark->index > oldest->index) *oldest = *mark;
    for (u32 i = 0; i < p->members; i++) {
        const struct pbft_mark *m = find_mark(p, i, mark->index);
        same += m && digest_equal(&m->hash, &mark->hash);
    }
    if (same >= quorum(p)) marks_certify(p, mark);
}

static void tell_mark(struct pbft *p, u8 to, const struct pbft_mark *mark)
{
    struct pbft_message *m = send_saved(p, PBFT_CHECKPOINT, to);

    m->index = mark->index;
    m->hash = mark->hash;
}

void marks_tell_own(struct pbft *p, const struct pbft_mark *mark, u64 time_us)
{
    struct pbft_slot *s = slot_at(p, mark->index);

    if (s) s->mark_time_us = time_us;
    if (mark->index > p->marks.stable.index) tell_mark(p, PBFT_ALL, mark);
}

/* The stable one is ours, too: it has our signature, or took the place of a state that was wrong. */
void marks_tell(struct pbft *p, u8 to)
{
    if (p->marks.stable.index) tell_mark(p, to, &p->marks.stable);
    for (u32 i = 0; i < PBFT_MARKS; i++) {
        const struct pbft_mark *m = &p->marks.of[p->options.self][i];
        if (m->index > p->marks.stable.index) tell_mark(p, to, m);
    }
}

/* Has something run that is not stable yet? */
bool marks_wait(const struct pbft *p)
{
    for (u32 i = 0; i < PBFT_MARKS; i++)
        if (p->marks.of[p->options.self][i].index > p->marks.stable.index) return true;
    return false;
}

void marks_certify(struct pbft *p, const struct pbft_mark *mark)
{
    if (mark->index <= p->marks.certified.index) return;
    p->marks.certified = *mark;
    p->marks.certified_at = p->now;
}

/* Members must continue from the same time, even those that did not accept the batches up to `to`.
 * Otherwise they disagree about the era, and refuse each other's proposals. */
static void advance(struct pbft *p, const struct pbft_mark *to, u64 time_us)
{
    for (u64 i = p->marks.stable.index + 1;
         i <= to->index && i <= p->marks.stable.index + p->options.window; i++)
        slot_clear(slot_at(p, i));
    p->marks.stable = *to;
    p->marks.stable_time_us = u64_max(p->marks.stable_time_us, time_us);
    p->accepted = u64_max(p->accepted, to->index);
    p->marked = u64_max(p->marked, to->index);
    p->time_us = u64_max(p->time_us, time_us);
    if (!p->entered) p->told_at = 0; /* the others tell us the view again, which may have begun with this state */
    const struct pbft_slot s = {.index = to->index, .hash = to->hash};
    record(p, PBFT_STABLE, &s);
}

static bool sends_batch_up_to(const struct pbft_outbox *box, u64 index)
{
    for (u32 i = 0; i < box->count; i++)
        if (box->items[i].batch && box->items[i].index <= index) return true;
    return false;
}

/* Actions borrow batches from the slots, and the host reads them after the step. */
static bool lends_batch_up_to(const struct pbft_actions *out, u64 index)
{
    if (out->execute.from && out->execute.from <= index) return true;
    for (u32 i = 0; i < out->record_count; i++)
        if (out->records[i].batch && out->records[i].index <= index) return true;
    return sends_batch_up_to(&out->send, index) || sends_batch_up_to(&out->send_after_save, index);
}

void marks_settle(struct pbft *p)
{
    const struct pbft_mark *certified = &p->marks.certified;

    if (certified->index <= p->marks.stable.index || certified->index > p->executed) return;
    const struct pbft_mark *own = find_mark(p, p->options.self, certified->index);
    if (!own) return; /* the host has not told it yet */
    if (digest_equal(&own->hash, &certified->hash)) {
        if (lends_batch_up_to(p->out, certified->index)) return; /* a later step frees the slots */
        advance(p, certified, slot_at(p, certified->index)->mark_time_us);
    } else if (!p->marks.restoring_since) {
        p->out->events |= PBFT_DIVERGED;
        p->out->restore = certified;
        p->marks.restoring_since = p->now;
    }
}

/* The others may have dropped what would bring us there: then the state itself has to come. */
void marks_look(struct pbft *p)
{
    struct pbft_marks *m = &p->marks;
    bool is_wrong = m->restoring_since && m->certified.index > m->stable.index;

    if (m->certified.index <= p->executed && !is_wrong) return;
    if (m->restoring_since && p->now - m->restoring_since < p->options.patience) return;
    bool out_of_reach = m->certified.index > m->stable.index + p->options.window || !p->entered;
    if (!is_wrong && !out_of_reach && p->now - m->certified_at < p->options.patience / 2) return;
    m->restoring_since = p->now;
    p->out->restore = &m->certified;
}

void marks_restored(struct pbft *p, const struct pbft_mark *mark, u64 time_us, bool is_config)
{
    if (mark->index <= p->marks.stable.index) return;
    advance(p, mark, time_us);
    p->executed = u64_max(p->executed, mark->index);
    p->marks.restoring_since = 0;
    if (is_config) p->ended = p->over = mark->index;
    pool_init(&p->pool);
    p->pool.renewed_at = p->accepted;
    memset(p->marks.of[p->options.self], 0, sizeof p->marks.of[0]); /* they were of another state */
}
