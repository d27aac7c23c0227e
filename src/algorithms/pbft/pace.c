/* What this cluster can do now. Requests wait for long where all members are busy, and then another primary would make it no better. So limits grow with the time that the
 * others take to answer and to write to disk, and a member's own pauses do not count. */
#include "algorithms/pbft/pbft_internal.h"

/* Answers wait for the disk, as votes do. */
void on_echo(struct pbft *p, const struct pbft_message *m)
{
    struct pbft_pace *pace = &p->pace;

    if (m->flags == PBFT_SUSPECT) {
        on_suspect(p, m);
    } else if (m->flags == PBFT_AGAIN) {
        if (is_primary(p) && m->view == p->hard.view && may_help(p, &p->pace.helped_at[m->from]))
            send_again(p, m->from, m->index);
    } else if (m->flags != PBFT_ANSWER) {
        struct pbft_message *answer = send_saved(p, PBFT_ECHO, m->from);
        answer->flags = PBFT_ANSWER;
        answer->index = m->index;
    } else if (m->index <= p->now) {
        pace->took[m->from] = u64_max(p->now - m->index, pace->took[m->from] / 8 * 7);
        pace->asked_at[m->from] = m->index < pace->told_at
                                      ? u64_min(m->index + p->options.tell_every, pace->told_at)
                                      : 0;
    }
}

/* Every member while requests wait. An idle member repeats only unanswered echoes: a lost one would count as an ever longer round
 * trip, and that member would never be sent what it lacks. */
void pace_ask(struct pbft *p)
{
    struct pbft_pace *pace = &p->pace;

    if (p->now < pace->told_at + p->options.tell_every) return;
    for (u8 i = 0; i < p->members; i++) {
        if (i == p->options.self || (!p->pool.count && !pace->asked_at[i])) continue;
        pace->told_at = p->now;
        if (!pace->asked_at[i]) pace->asked_at[i] = p->now;
        send_now(p, PBFT_ECHO, i)->index = p->now;
    }
}

nanos round_trip_of(const struct pbft *p, u32 i)
{
    nanos asked_at = p->pace.asked_at[i];
    return u64_max(p->pace.took[i], asked_at ? p->now - asked_at : 0);
}

/* Within this time 2f of the others answer: f liars, the primary among them, cannot make it longer than honest members do. */
static nanos round_trip(const struct pbft *p)
{
    nanos shortest = NANOS_NEVER;

    for (u32 i = 0; i < p->members; i++) {
        u32 within = 0;
        for (u32 j = 0; j < p->members; j++)
            within += j != p->options.self && round_trip_of(p, j) <= round_trip_of(p, i);
        if (i != p->options.self && within >= 2u * p->options.f)
            shortest = u64_min(shortest, round_trip_of(p, i));
    }
    return shortest;
}

nanos slowed(const struct pbft *p, nanos time, u32 trips)
{
    return (time + trips * round_trip(p)) << p->slowness;
}

/* Of a pause only so much counts: what came meanwhile is not read yet. Behind a long one the others are ahead, and connections may be new: it takes
 * a while until this member hears what they have agreed on. */
void pace_note_time(struct pbft *p, nanos now)
{
    nanos counts = p->options.order_within / 2, pause = now - p->now;

    if (pause > counts) p->pace.asleep += pause - counts;
    if (pause > p->options.patience)
        p->pace.judges_from = now - p->pace.asleep + p->options.patience / 2;
}
