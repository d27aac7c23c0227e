/* A node that is alone is refilled by nobody: with less than it had it would never serve again, and
 * not say why; or, if nothing is left, take itself for new. */
#include "server/host/alone.h"

#include "base/mutant.h"
#include "replica/part/loss.h"
#include "replica/part/reshape.h"
#include "replica/part/status.h"
#include "server/host/host.h"
#include "server/self/directory.h"
#include "wire/remedy/remedy.h"

#include <stdio.h>

/* Its list of members may be gone: then its rows know better. */
bool alone_is_node(const struct replica_host *host)
{
    if (host->self->config.member_count != 1 || host->self->config.fixed_members) return false;
    for (u32 i = 0; i < parts_count(host->parts); i++) {
        const struct partition *h = parts_at(host->parts, i);
        struct raft_config members = {0};
        if (h->store && part_stored_members(h->store, &members) && members.count > 1) return false;
    }
    return true;
}

err alone_lacks(bool log, char *problem, size_t size)
{
    snprintf(problem, size, REMEDY_ONLY_COPY_LOST, log ? "the log in wal/" : "the state in store/",
             log ? "without the latest writes" : "almost none");
    return ERR_NOT_FOUND;
}

/* A recovery or a split has made the replica, so only its checkpoint named the members. */
static err refuse_without_members(char *problem, size_t size)
{
    snprintf(problem, size,
             "the state in store/ is missing, outdated or damaged, and this is the only node. Put "
             "it back, restore a backup into an empty --dir (quorate restore)%s",
             REMEDY_ONLY_COPY_NEEDS_RECOVERY);
    return ERR_NOT_FOUND;
}

/* The node died between the checkpoint of a merge and the removal of the merged partition. That
 * partition has no rows because its left neighbour has them, and the neighbour will remove it. */
static bool is_merged_away(struct replica_host *host, const struct partition *right)
{
    if (part_marker(right->part)) return false;
    for (u32 i = 0; i < parts_count(host->parts); i++) {
        const struct part *left = parts_at(host->parts, i)->part;
        if (left && part_has_merged(left, right->id)) return true;
    }
    return false;
}

err alone_is_whole(struct replica_host *host, char *problem, size_t size)
{
    for (u32 i = 0; i < parts_count(host->parts); i++) {
        struct partition *h = parts_at(host->parts, i);
        struct part *p = h->part;
        const struct replica_row *row = replicas_find(&host->replicas, h->id);
        bool is_new = p && part_is_blank(p) && !(row && row->started);
        if (!p || is_new || !part_is_damaged(p) || part_durability(p).recovering) continue;
        if (raft_config(part_raft(p))->count > 1 || MUTANT(alone_with_less_than_it_had)) continue;
        if (is_merged_away(host, h)) continue;
        if (!raft_config(part_raft(p))->count) return refuse_without_members(problem, size);
        return alone_lacks(wal_is_doubtful(host->wal) || part_marker(p), problem, size);
    }
    return OK;
}

bool alone_has_logged_loss(struct replica_host *host)
{
    for (u32 i = 0; i < parts_count(host->parts); i++) {
        struct partition *h = parts_at(host->parts, i);
        if (h->lodging.at || (h->part && !part_has_logged_loss(h->part))) return false;
    }
    return true;
}
