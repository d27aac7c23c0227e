/* Changes that nobody has any more: they went with a disk before another one had them, or were on none yet when the power failed. This node's replica
 * waits for them, as who made what it has had seen them, and connections do that saw them. When all members have said for a while that they lack them nobody does. */
#include "server/engine/ring/copies_internal.h"

#include "replica/part/status.h"
#include "model/ring/ring.h"

#define LOOK_EVERY NANOS_SEC
#define LOST_AFTER (10 * NANOS_SEC)

static void on_given_up(struct gateway_request *req, const struct gateway_reply *reply)
{
    struct copies *c = CONTAINER_OF(req, struct copies, lost.req);

    (void)reply;
    c->lost.is_under_way = false;
}

void copies_lack(struct copies *c, const struct dots *seen) { dots_join(&c->wanted, seen); }

void copies_forget_lost(const struct copies *c, struct dots *seen)
{
    if (c->nowhere.count && seen->count) dots_remove(seen, &c->nowhere);
}

static void own_clock(const struct copies *c, struct dots *out)
{
    struct part *part = c->set.front->partition->part;
    struct ring_stats stats;

    if (part && ring_machine_stats(part_machine(part), &stats))
        ring_machine_clock(part_machine(part), out);
}

/* What connections saw and no member has, as far as is known. */
static void forget_found(struct copies *c)
{
    struct dots mine = {0};

    if (!c->wanted.count) return;
    own_clock(c, &mine);
    dots_remove(&c->wanted, &mine);
    dots_done(&mine);
    for (u32 i = 0; i < c->set.count; i++)
        if (c->all[i].member.is_member) dots_remove(&c->wanted, &c->all[i].said);
}

/* Some of what is waited for, as long as it is. */
static bool waits_on(struct copies *c, nanos now)
{
    struct part *part = c->set.front->partition->part;
    struct ring_stats stats;
    struct dots waits = {0}, expected = {0};

    if (part && ring_machine_stats(part_machine(part), &stats)) {
        (void)ring_machine_waits_for(part_machine(part), &waits);
        ring_machine_expects(part_machine(part), &expected);
    }
    forget_found(c);
    dots_join(&waits, &expected);
    dots_join(&waits, &c->wanted);
    dots_done(&expected);
    dots_meet(&c->waits_for, &waits);
    if (!c->waits_for.count) {
        dots_copy(&c->waits_for, &waits);
        c->waits_since = now;
    }
    dots_done(&waits);
    return c->waits_for.count != 0;
}

/* All members have said since then what they have. Whoever had it is none any more: one that is only away is waited for. */
static bool is_nowhere(struct copies *c)
{
    bool is_known = true;

    for (u32 i = 0; i < c->set.count; i++) {
        struct copy *at = &c->all[i];
        if (!at->member.is_member || !at->exchange) continue;
        bool has_said = at->said_at > c->waits_since;
        struct dots there = {0};
        dots_copy(&there, &at->said);
        dots_meet(&there, &c->waits_for);
        is_known &= has_said && !there.count;
        dots_done(&there);
        if (!has_said) exchange_soon(at->exchange);
    }
    return is_known && links_lack(c, &c->waits_for, LOST_AFTER);
}

static void tell_own(struct copies *c, struct gateway *own)
{
    struct buf bytes = {0};

    dots_encode(&c->waits_for, &bytes);
    const str argv[] = {STR("ring.lost"), buf_str(&bytes)};
    c->lost.req = (struct gateway_request){
        .kind = GATEWAY_WRITE, .entry = replica_set_entry(argv, 2), .done = on_given_up};
    c->lost.is_under_way = true;
    gateway_submit(own, &c->lost.req);
    buf_done(&bytes);
}

void lost_turn(struct copies *c, nanos now)
{
    struct gateway *own = replica_set_route(&c->set, c->set.front->self->config.self);

    if (c->lost.is_under_way || now < c->lost.at) return;
    c->lost.at = now + LOOK_EVERY;
    if (!waits_on(c, now) || now - c->waits_since < LOST_AFTER || !is_nowhere(c)) return;
    dots_join(&c->nowhere, &c->waits_for);
    dots_remove(&c->wanted, &c->nowhere);
    if (own && c->set.front->partition->part) tell_own(c, own);
}

nanos lost_deadline(const struct copies *c)
{
    bool waits = c->waits_for.count || c->wanted.count;
    return waits && !c->lost.is_under_way ? c->lost.at : NANOS_NEVER;
}
