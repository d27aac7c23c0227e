/* Who is asked, and whom others ask this node to try.
 *
 *     0            patience                              every
 *     PING ------> no ACK: PING_REQ to some others,      neither came: SUSPECT
 *                  and a PING by the stream
 *
 * Both times are longer while this node's health is bad. */
#include "algorithms/swim/swim_internal.h"

#define DEAD_EVERY 4 /* periods: then one that seems dead is asked, in case it is not */

static nanos stretched(const struct swim *s, nanos time)
{
    return MUTANT(swim_health_ignored) ? time : time * (1 + s->health);
}

/* ---- whose turn it is ---- */

/* Nobody waits for longer than two rounds (SWIM, section 4.3). */
void probe_draw_order(struct swim *s)
{
    for (u32 i = 0; i < s->count; i++) s->order[i] = (u16)i;
    for (u32 i = s->count; i > 1; i--) {
        u32 other = (u32)prng_below(&s->prng, i);
        u16 moved = s->order[i - 1];
        s->order[i - 1] = s->order[other];
        s->order[other] = moved;
    }
    s->next = 0;
}

static struct swim_member *next_of(struct swim *s, bool there)
{
    for (u32 tried = 0; tried < 2 * s->count; tried++) {
        if (s->next >= s->count) probe_draw_order(s);
        struct swim_member *m = &s->members[s->order[s->next++]];
        if ((m->news.state < SWIM_DEAD) == there) return m;
    }
    return NULL;
}

static struct swim_member *any_dead(struct swim *s)
{
    struct swim_member *found = NULL;
    u32 seen = 0;

    for (u32 i = 0; i < s->count; i++)
        if (s->members[i].news.state >= SWIM_DEAD && prng_below(&s->prng, ++seen) == 0)
            found = &s->members[i];
    return found;
}

static struct swim_member *next_target(struct swim *s)
{
    struct swim_member *m = s->stats.probes % DEAD_EVERY == 0 ? any_dead(s) : NULL;

    if (!m) m = next_of(s, true);
    return m ? m : any_dead(s);
}

/* ---- this node's own probe ---- */

static void ping(struct swim *s, node_id to, enum swim_way way, u32 sequence,
                 struct swim_actions *out)
{
    news_send(s,
              (struct swim_message){
                  .kind = SWIM_PING, .way = way, .to = to, .subject = to, .sequence = sequence},
              out);
}

static void begin(struct swim *s, nanos now, struct swim_actions *out)
{
    struct swim_member *m = next_target(s);

    s->probe = (struct swim_probe){.ends_at = now + stretched(s, s->options.every)};
    s->stats.probes++;
    if (!m) return;
    s->probe.target = m->news.node;
    s->probe.sequence = ++s->sequence;
    s->probe.help_at = now + stretched(s, s->options.patience);
    ping(s, m->news.node, SWIM_DATAGRAM, s->probe.sequence, out);
    if (s->options.has_stream && swim_is_blocked(m))
        ping(s, m->news.node, SWIM_STREAM, s->probe.sequence, out);
}

static void ask_helpers(struct swim *s, struct swim_actions *out)
{
    u32 chosen[SWIM_HELPERS], seen = 0;
    struct swim_probe *p = &s->probe;

    for (u32 i = 0; i < s->count; i++) { /* each as likely as the others */
        const struct swim_news *n = &s->members[i].news;
        if (n->node == p->target || n->state != SWIM_ALIVE) continue;
        if (seen < SWIM_HELPERS)
            chosen[seen] = i;
        else if (prng_below(&s->prng, seen + 1) < SWIM_HELPERS)
            chosen[prng_below(&s->prng, SWIM_HELPERS)] = i;
        seen++;
    }
    p->helpers = (u32)u64_min(seen, SWIM_HELPERS);
    for (u32 i = 0; i < p->helpers; i++)
        news_send(s,
                  (struct swim_message){.kind = SWIM_PING_REQ,
                                        .to = s->members[chosen[i]].news.node,
                                        .subject = p->target,
                                        .sequence = p->sequence},
                  out);
}

static void help(struct swim *s, struct swim_actions *out)
{
    struct swim_probe *p = &s->probe;
    const struct swim_member *m = members_find(s, p->target);

    p->is_helped = true;
    if (!m) return;
    if (m->news.state < SWIM_DEAD && !MUTANT(swim_nobody_helps)) ask_helpers(s, out);
    if (s->options.has_stream) ping(s, p->target, SWIM_STREAM, p->sequence, out);
}

/* Who gets no answer from those who were to help either has nobody to blame but itself. */
static void fail(struct swim *s, struct swim_member *m, nanos now, struct swim_actions *out)
{
    const struct swim_probe *p = &s->probe;

    s->stats.failed++;
    if (p->helpers)
        health_worsens(s, p->helpers - (u32)u64_min(p->nacks, p->helpers));
    else
        health_worsens(s, 1);
    members_suspect(s, m, s->options.self, now, out);
}

static void end(struct swim *s, nanos now, struct swim_actions *out)
{
    const struct swim_probe *p = &s->probe;
    struct swim_member *m = members_find(s, p->target);

    if (!m) return;
    if (!p->is_answered) {
        if (m->news.state < SWIM_DEAD) fail(s, m, now, out);
        return;
    }
    s->health -= s->health > 0;
    m->unheard = p->is_answered_by_datagram ? 0 : m->unheard + 1;
}

static void on_ack(struct swim *s, const struct swim_message *m)
{
    struct swim_probe *p = &s->probe;

    if (m->subject != p->target || m->sequence != p->sequence) return;
    p->is_answered = true;
    p->is_answered_by_datagram |= m->way == SWIM_DATAGRAM;
}

/* ---- tries for others ---- */

static void answer(struct swim *s, const struct swim_relay *r, enum swim_kind kind,
                   struct swim_actions *out)
{
    news_send(s,
              (struct swim_message){
                  .kind = kind, .to = r->asker, .subject = r->subject, .sequence = r->asked},
              out);
}

static void relay(struct swim *s, const struct swim_message *m, nanos now, struct swim_actions *out)
{
    if (s->relay_count == SWIM_RELAYS_MAX || !members_find(s, m->subject)) return;
    struct swim_relay *r = &s->relays[s->relay_count++];
    *r = (struct swim_relay){.asker = m->from,
                             .subject = m->subject,
                             .asked = m->sequence,
                             .sequence = ++s->sequence,
                             .ends_at = now + s->options.patience};
    ping(s, r->subject, SWIM_DATAGRAM, r->sequence, out);
}

static void relay_on_ack(struct swim *s, const struct swim_message *m, struct swim_actions *out)
{
    for (u32 i = 0; i < s->relay_count; i++) {
        struct swim_relay r = s->relays[i];
        if (r.subject != m->from || r.sequence != m->sequence) continue;
        s->relays[i] = s->relays[--s->relay_count];
        answer(s, &r, SWIM_ACK, out);
        return;
    }
}

static void relays_expire(struct swim *s, nanos now, struct swim_actions *out)
{
    for (u32 i = 0; i < s->relay_count; i++) {
        struct swim_relay r = s->relays[i];
        if (now < r.ends_at) continue;
        s->relays[i--] = s->relays[--s->relay_count];
        answer(s, &r, SWIM_NACK, out);
    }
}

/* ---- events ---- */

void probe_tick(struct swim *s, nanos now, struct swim_actions *out)
{
    struct swim_probe *p = &s->probe;

    relays_expire(s, now, out);
    if (s->self.state == SWIM_LEFT) return;
    if (p->target && !p->is_answered && !p->is_helped && now >= p->help_at && now < p->ends_at)
        help(s, out);
    if (now < p->ends_at) return;
    end(s, now, out);
    begin(s, now, out);
}

void probe_on_message(struct swim *s, const struct swim_message *m, nanos now,
                      struct swim_actions *out)
{
    switch (m->kind) {
    case SWIM_PING:
        news_send(s,
                  (struct swim_message){.kind = SWIM_ACK,
                                        .way = m->way,
                                        .to = m->from,
                                        .subject = s->options.self,
                                        .sequence = m->sequence},
                  out);
        break;
    case SWIM_ACK:
        on_ack(s, m);
        relay_on_ack(s, m, out);
        break;
    case SWIM_NACK:
        if (m->subject == s->probe.target && m->sequence == s->probe.sequence) s->probe.nacks++;
        break;
    case SWIM_PING_REQ: relay(s, m, now, out); break;
    }
}

/* It may have been taken for dead, or was never heard: both tell each other what they know. */
void probe_on_met(struct swim *s, node_id peer, struct swim_actions *out)
{
    if (s->options.has_stream && members_find(s, peer))
        ping(s, peer, SWIM_STREAM, ++s->sequence, out);
}

void probe_leave(struct swim *s, struct swim_actions *out)
{
    if (s->self.state == SWIM_LEFT) return;
    s->self.state = SWIM_LEFT;
    s->probe.target = 0;
    for (u32 i = 0; i < s->count && out->send_count < SWIM_SENDS_MAX; i++) {
        const struct swim_member *m = &s->members[i];
        if (m->news.state < SWIM_DEAD)
            ping(s, m->news.node, s->options.has_stream ? SWIM_STREAM : SWIM_DATAGRAM,
                 ++s->sequence, out);
    }
}

void probe_shift(struct swim *s, nanos late)
{
    s->probe.help_at += late;
    s->probe.ends_at += late;
    for (u32 i = 0; i < s->relay_count; i++) s->relays[i].ends_at += late;
}

nanos probe_deadline(const struct swim *s)
{
    const struct swim_probe *p = &s->probe;
    nanos at = NANOS_NEVER;

    for (u32 i = 0; i < s->relay_count; i++) at = u64_min(at, s->relays[i].ends_at);
    if (s->self.state == SWIM_LEFT || s->count == 0) return at;
    if (p->target && !p->is_answered && !p->is_helped) at = u64_min(at, p->help_at);
    return u64_min(at, p->ends_at);
}
