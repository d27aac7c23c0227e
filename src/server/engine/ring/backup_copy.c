/* Which replica of an eventual partition is in a backup: the reachable member with the least node id, slow disks last. That replica must have
 * what the others had when the backup began. The backup lacks changes that only an unreachable or hung replica has. */
#include "server/engine/ring/copies_internal.h"

#include "model/ring/ring.h"

#define ONE_BACKUP (10 * NANOS_SEC) /* of asking again and again */
#define HUNG_AFTER (ONE_BACKUP / 2)

static void begin(struct copies *c, nanos now)
{
    c->backup_asked_at = now;
    for (u32 i = 0; i < c->set.count; i++) c->all[i].then_at = 0;
}

/* What it had at the first time it was heard since. A replica tells its clock only after its disk
 * has all changes, so the last clock of a hung replica must do. */
static bool was_heard(struct copies *c, struct copy *at)
{
    nanos now = c->set.front->self->now;
    bool is_hung = replica_set_has_slow_disk(&c->set, &at->member) &&
                   now - c->backup_asked_at > HUNG_AFTER;

    if (!at->then_at && (at->said_at > c->backup_asked_at || is_hung)) {
        dots_copy(&at->then, &at->said);
        at->then_at = now;
        at->is_then_old = at->said_at <= c->backup_asked_at;
    }
    if (!at->then_at && at->exchange) exchange_soon(at->exchange);
    return at->then_at != 0;
}

/* A hung disk cannot log the backup's barrier, so replicas with slow disks come last. */
static bool precedes_own(const struct copies *c, const struct copy *at)
{
    const struct self *self = c->set.front->self;

    if (at->member.lacks) return false;
    if (replica_set_has_slow_disk(&c->set, &at->member) != self->disk_stalls)
        return self->disk_stalls;
    return at->member.node < self->config.self;
}

bool copies_may_back_up(struct engine *e)
{
    struct copies *c = copies_from(e);
    struct part *part = c->set.front->partition->part;
    nanos now = c->set.front->self->now;
    struct dots mine = {0};
    bool may = true;

    if (now - c->backup_asked_at > ONE_BACKUP || !c->backup_asked_at) begin(c, now);
    if (!part || ring_machine_lacks(part_machine(part))) return false;
    ring_machine_clock(part_machine(part), &mine);
    for (u32 i = 0; i < c->set.count; i++) {
        struct copy *at = &c->all[i];
        if (!at->exchange) may &= at->member.in_old; /* this one: not who comes, or stands in */
        if (!at->exchange || !at->member.in_old || !replica_set_is_in_reach(&c->set, &at->member))
            continue;
        may &= was_heard(c, at) && !precedes_own(c, at) && dots_covers(&mine, &at->then);
    }
    dots_done(&mine);
    return may;
}

u32 copies_count_unheard(struct engine *e)
{
    struct copies *c = copies_from(e);
    u32 count = 0;

    for (u32 i = 0; i < c->set.count; i++) {
        const struct copy *at = &c->all[i];
        count += at->exchange && at->member.in_old &&
                 (at->is_then_old || !replica_set_is_in_reach(&c->set, &at->member));
    }
    return count;
}

void copies_note_backup(struct engine *e) { copies_from(e)->backup_asked_at = 0; }
