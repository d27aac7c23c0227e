/* See swim.h. The door: who is suspected is decided in members.c, who is asked in probe.c, what is
 * passed on in news.c. */
#include "algorithms/swim/swim_internal.h"

void swim_init(struct swim *s, const struct swim_options *o)
{
    assert(o->self != 0);
    assert(o->every > 0);
    assert(o->patience > 0);
    assert(2 * o->patience < o->every);

    memset(s, 0, sizeof *s);
    s->options = *o;
    prng_init(&s->prng, o->seed, o->self);
    s->sequence = (u32)prng_next(&s->prng);
    u64 first = ((u64)o->boot << 30) + 1;
    s->self = (struct swim_news){
        .node = o->self, .state = SWIM_ALIVE, .incarnation = first, .facts = {.version = first}};
    s->due_at = swim_deadline(s);
}

/* A node that stood still heard nobody. It reads what has come meanwhile before it judges by time. */
static void note_absence(struct swim *s, nanos now)
{
    nanos late = s->due_at && now > s->due_at ? now - s->due_at : 0;

    if (late <= s->options.every || MUTANT(swim_pause_taken_for_silence)) return;
    members_shift(s, late);
    probe_shift(s, late);
}

void swim_step(struct swim *s, const struct swim_event *ev, struct swim_actions *out)
{
    const struct swim_message *m = ev->message;

    out->send_count = out->change_count = 0;
    note_absence(s, ev->now);
    switch (ev->kind) {
    case SWIM_TICK:
        members_expire(s, ev->now, out);
        probe_tick(s, ev->now, out);
        break;
    case SWIM_MEMBERS: members_set(s, ev->members, ev->member_count, ev->now); break;
    case SWIM_MET: probe_on_met(s, ev->peer, out); break;
    case SWIM_RECEIVED:
        if (m->to != s->options.self || !members_find(s, m->from)) break;
        s->stats.received++;
        for (u32 i = 0; i < m->news_count; i++) news_take(s, &m->news[i], ev->now, out);
        probe_on_message(s, m, ev->now, out);
        break;
    case SWIM_SAY: news_say(s, ev->load, ev->map_epoch); break;
    case SWIM_LEAVE: probe_leave(s, out); break;
    }
    s->due_at = swim_deadline(s);
}

nanos swim_deadline(const struct swim *s)
{
    return u64_min(probe_deadline(s), members_deadline(s));
}

bool swim_is_blocked(const struct swim_member *m) { return m->unheard >= 3 && swim_is_there(m); }

void swim_check(const struct swim *s)
{
    assert(s->count <= SWIM_MEMBERS_MAX);
    assert(s->relay_count <= SWIM_RELAYS_MAX);
    assert(s->health <= SWIM_HEALTH_MAX);
    assert(s->self.state == SWIM_ALIVE || s->self.state == SWIM_LEFT);
    assert(s->self.incarnation <= SWIM_NUMBER_MAX);
    for (u32 i = 0; i < s->count; i++) {
        const struct swim_member *m = &s->members[i];
        assert(i == 0 || s->members[i - 1].news.node < m->news.node);
        assert(m->news.node != s->options.self);
        assert((m->news.state == SWIM_SUSPECT) == (m->suspicion.count > 0));
        assert(m->suspicion.count <= SWIM_DOUBTERS + 1);
        assert(s->order[i] < s->count);
    }
}
