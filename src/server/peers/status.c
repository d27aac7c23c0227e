/* See status.h. A STATUS tells the peer of this node, and shows that its connection works. The first
 * purpose needs only the protocol channel. For the second, each connection carries a STATUS in both
 * directions: often if leases depend on the connection, and otherwise as a rare keepalive. */
#include "server/peers/status.h"

#include "server/peers/peers_internal.h"

#define STATUS_EVERY    (200 * NANOS_MS)
#define KEEPALIVE_EVERY NANOS_SEC
#define SUPPORT_LINGERS (5 * NANOS_SEC)

enum { KEEPALIVE_LEVEL = 4 };

/* ---- which connections carry a STATUS ---- */

void status_note_support(struct peer *q, nanos now)
{
    if (now >= q->support_until) q->support_since = now;
    q->support_until = now + SUPPORT_LINGERS;
}

static bool knows_keepalives(const struct peers *p, const struct peer *q)
{
    return q->hello.version_max >= KEEPALIVE_LEVEL &&
           node_level_max(&p->self->config) >= KEEPALIVE_LEVEL;
}

static bool needs_only_keepalives(const struct peers *p, const struct peer *q)
{
    return p->self->now >= q->support_until && knows_keepalives(p, q);
}

/* The peer speeds up only when the first PING has reached it. */
nanos status_slack(const struct peers *p, const struct peer *q)
{
    bool is_starting = p->self->now < q->support_since + KEEPALIVE_EVERY && knows_keepalives(p, q);

    return is_starting || needs_only_keepalives(p, q) ? KEEPALIVE_EVERY - STATUS_EVERY : 0;
}

/* A STATUS must not only wait behind a backlog on the protocol channel. */
static bool carries_news(const struct link *l)
{
    const struct stream *protocol = &l->peer->links[0].stream;

    return l->channel == 0 || protocol->out.len + protocol->unsent > OVERTAKE_BYTES;
}

/* ---- sending ---- */

static void put_status(struct buf *out, struct frame f, const struct peer *to,
                       const struct status *s)
{
    f.dst_node = to->id;
    f.dst_boot = to->boot;
    size_t place = frame_begin(out, &f);
    status_encode(s, out);
    frame_end(out, place);
}

void peers_send_status(struct peers *p, const struct status *s, u64 map_epoch)
{
    nanos now = p->self->now;
    bool is_periodic = now >= p->status_due, is_keepalive = is_periodic && now >= p->keepalive_due;
    struct frame f = {.type = FRAME_STATUS,
                      .src_node = p->self->config.self,
                      .src_boot = p->self->identity.boot,
                      .part = s->mileage,
                      .req = s->marks,
                      .map_epoch = (u32)map_epoch,
                      .clock = p->self->events.clock};

    for (u32 i = 0; i < links_count(p); i++) {
        struct link *l = links_at(p, i);
        if (l->state != LINK_UP || l->stream.out.len > QUEUE_DROPPABLE_MAX) continue;
        bool is_due = is_keepalive || (is_periodic && !needs_only_keepalives(p, l->peer));
        if (!is_due && !carries_news(l)) continue;
        put_status(&l->stream.out, f, l->peer, s);
        link_note_output(p, l);
    }
    if (!is_periodic) return;
    p->status_due = now + STATUS_EVERY;
    if (is_keepalive) p->keepalive_due = now + KEEPALIVE_EVERY - STATUS_EVERY / 2;
    LIST_EACH(n, &p->inbound)
    {
        struct inbound *in = CONTAINER_OF(n, struct inbound, link);
        if (!in->peer || in->closing || in->stream.out.len > 64 * KIB) continue;
        if (!is_keepalive && needs_only_keepalives(p, in->peer)) continue;
        put_status(&in->stream.out, f, in->peer, s);
        env_flush(p->env, &in->stream);
    }
}

nanos peers_status_due(const struct peers *p) { return p->status_due; }

/* ---- receiving ---- */

static bool is_newer(u32 epoch, u32 than) { return (i32)(epoch - than) > 0; }

bool status_on_frame(struct peers *p, struct peer *q, u8 channel, const struct frame *f, str body)
{
    struct past said = {.map_epoch = f->map_epoch, .mileage = f->part};
    struct status s;

    if (status_decode(body, &s)) return false;
    if (channel == 0) phi_beat(&q->phi, env_mono(p->env));
    s.marks = f->req;
    q->map_epoch = f->map_epoch;
    if (is_newer(q->map_epoch, p->map_epoch_bound)) p->map_epoch_bound = q->map_epoch;
    q->status = s;
    q->blank_said = s.blank;
    lives_heard(&p->lives, q->id, &said);
    return true;
}

node_id peers_ahead_of(struct peers *p, u32 epoch)
{
    bool any_is_ahead = false;

    if (!is_newer(p->map_epoch_bound, epoch)) return 0;
    for (u32 i = 0; i < p->count; i++) {
        const struct peer *q = p->peer[i];
        if (q->gone || !is_newer(q->map_epoch, epoch)) continue;
        if (peer_is_alive(q, p->self->now)) return q->id;
        any_is_ahead = true;
    }
    if (!any_is_ahead) p->map_epoch_bound = epoch;
    return 0;
}
