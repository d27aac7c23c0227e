/* Which replica of an eventual partition is in a backup: that at the member with the least number in reach. It has to have what the others had when the
 * backup began; what only somebody out of reach has is not in it. Of registers any member that counts is. */
#include "server/gateway/copies_internal.h"

#include "registers/registers.h"
#include "ring/ring.h"

#define ONE_BACKUP (10 * NANOS_SEC) /* of asking again and again */

static void begin(struct copies *c, nanos now)
{
    c->backup_asked_at = now;
    for (u32 i = 0; i < c->count; i++) c->all[i].then_at = 0;
}

/* What it had at the first time it was heard since. */
static bool was_heard(struct copies *c, struct copy *at)
{
    if (!at->then_at && at->said_at > c->backup_asked_at) {
        dots_copy(&at->then, &at->said);
        at->then_at = at->said_at;
    }
    if (!at->then_at && at->exchange) exchange_soon(at->exchange);
    return at->then_at != 0;
}

/* Of registers a backup needs a majority of replicas, held at one time: what was acknowledged is at one of them. */
static bool is_acceptor(const struct copies *c, struct part *part)
{
    struct register_stats stats;
    bool counts = false;

    for (u32 i = 0; i < c->count; i++)
        counts |= !c->all[i].exchange && c->all[i].in_old && c->all[i].in_new;
    return counts && !c->swaps && registers_machine_stats(part_machine(part), &stats) &&
           !stats.lacks && stats.epoch >= c->epoch;
}

bool copies_may_back_up(struct gateway *front)
{
    struct copies *c = front->copies;
    struct part *part = front->partition->part;
    nanos now = front->self->now;
    struct dots mine = {0};
    bool may = true;

    if (!c) return true; /* a leader has everything */
    if (c->proposers) return part && is_acceptor(c, part);
    if (now - c->backup_asked_at > ONE_BACKUP || !c->backup_asked_at) begin(c, now);
    if (!part || ring_machine_lacks(part_machine(part))) return false;
    ring_machine_clock(part_machine(part), &mine);
    for (u32 i = 0; i < c->count; i++) {
        struct copy *at = &c->all[i];
        if (!at->exchange) may &= at->in_old; /* this one: not who comes, or stands in */
        if (!at->exchange || !at->in_old || !copies_is_in_reach(c, at)) continue;
        bool is_less = at->node < front->self->config.self && !at->lacks;
        may &= was_heard(c, at) && !is_less && dots_covers(&mine, &at->then);
    }
    dots_done(&mine);
    return may;
}

void copies_note_cut(struct gateway *front)
{
    if (front->copies) front->copies->backup_asked_at = 0;
}
