/* The replicas of a partition without a leader, as the cluster map names them, and a gateway to
 * each. Every engine (engine.h) begins with a replica set.
 *
 * While a replica moves, a request needs a quorum of the old members and one of the new members. */
#pragma once

#include "server/gateway/engine.h"
#include "server/gateway/gateway_internal.h"
#include "server/gateway/standins.h"
#include "server/host/replicas.h"

#define REPLICA_SET_MAX (CORE_MEMBERS_MAX + 1 + STANDINS_MAX) /* one may have left */

struct set_member { /* a replica, here or at another node */
    node_id node;
    struct gateway *gateway;
    bool is_member;      /* of the partition; else it has left, or stands in */
    bool in_old, in_new; /* of the voters before and after the change under way */
    bool goes;
    bool is_removed; /* its node is: what it alone had is given up */
    bool is_near;    /* in this node's datacentre */
    /* The engine sets these two. */
    bool lacks;     /* it has lost acknowledged data, and gets no requests */
    bool stands_in; /* it keeps writes for members that are away */
};

struct replica_set;

/* For an engine that keeps state of its own about each member. */
struct replica_set_hooks {
    size_t member_bytes; /* of the engine's struct, which begins with a struct set_member */
    void (*added)(struct replica_set *s, struct set_member *m);
    void (*dropped)(struct set_member *m);
    bool (*is_in_use)(const struct replica_set *s, const struct set_member *m);
    bool (*may_reorder)(const struct replica_set *s); /* no pointer to a member is held */
    /* The members are those of a newer map now. `is_new`: the partition has another epoch. */
    void (*on_map)(struct replica_set *s, const struct core_keyspace *k, bool is_new);
    void (*on_doubt)(struct set_member *m); /* a remote member may have missed something */
};

struct replica_set {
    struct engine engine;
    struct gateway *front; /* the partition's */
    const struct replica_set_hooks *hooks;
    u8 *members;
    size_t member_bytes;
    u32 count;
    u32 nearest;          /* the index of the member that replica_set_nearest chose last */
    u64 map_epoch, epoch; /* of the map, and of the partition in it */
    u32 majority;
    bool swaps; /* the members change, and both the old and the new ones count */
    /* A replica is rebuilt on its own node (cluster/remaking.c). Its predecessor counts among the
     * old or new members as one that never answers. */
    bool mute_old, mute_new;
};

/* `members`: zeroed room for REPLICA_SET_MAX of them, which the engine owns. `hooks` may be NULL. */
void replica_set_init(struct replica_set *s, const struct engine_ops *ops, struct gateway *front,
                      void *members, const struct replica_set_hooks *hooks);
void replica_set_done(struct replica_set *s); /* frees the gateways, and their requests */

static inline struct set_member *replica_set_at(const struct replica_set *s, u32 i)
{
    return (struct set_member *)(void *)(s->members + i * s->member_bytes);
}

/* ---- members ---- */

/* Follows the newest map. True: the partition has another epoch now. */
bool replica_set_look_at_map(struct replica_set *s);
struct set_member *replica_set_find(const struct replica_set *s, node_id node); /* or NULL */
/* Finds or adds a member. NULL: there is no room until some requests have ended. */
struct set_member *replica_set_add(struct replica_set *s, node_id node);
void replica_set_forget_gone(struct replica_set *s); /* invalidates pointers to members */
u32 replica_set_voters(const struct replica_set *s); /* the old ones, during a change */
/* Of the old and of the new voters. `near`: only of those in this node's datacentre. */
u32 replica_set_majority(const struct replica_set *s, bool near);
/* Is the disk quota reached, or do full disks leave fewer than `quorum` voters? */
bool replica_set_lacks_space(const struct replica_set *s, u32 quorum);
static inline struct outcome replica_set_outcome(const struct replica_set *s, u32 kind, u64 number)
{
    return (struct outcome){.kind = (enum outcome_kind)kind,
                            .number = number,
                            .bound = kind == OUTCOME_DISK_FULL &&
                                     s->front->partition->is_over_quota};
}

/* ---- routes ---- */

/* By the rule for leaders: this node's disk stalls, or another node reports a slow one. */
bool replica_set_has_slow_disk(const struct replica_set *s, const struct set_member *m);
/* This node's disk stalls, and `quorum` other voters are in reach with healthy disks. */
bool replica_set_spares_own_disk(const struct replica_set *s, u32 quorum);
struct gateway *replica_set_route(const struct replica_set *s, node_id node); /* or NULL */
bool replica_set_is_in_reach(const struct replica_set *s, const struct set_member *m);
struct set_member *replica_set_nearest(struct replica_set *s); /* NULL: none is in reach */
/* The nearest among the replicas with the best disk state. A full replica stays the choice if fewer
 * than `quorum` voters have space, because it then refuses a write with a known outcome. */
struct set_member *replica_set_nearest_healthy(struct replica_set *s, u32 quorum);
struct rcbuf *replica_set_entry(const str *argv, u32 argc); /* an engine's command to one replica */

/* ---- the gateways of all members ---- */

void replica_set_turn(struct replica_set *s, nanos now);
nanos replica_set_deadline(const struct replica_set *s);
bool replica_set_is_idle(const struct replica_set *s);
/* False: failed requests have submitted others, so call it again. */
bool replica_set_fail_requests(struct replica_set *s);

/* ---- members of struct engine_ops, for any engine that begins with a replica set ---- */

struct gateway *replica_set_route_to(struct engine *e, node_id node);
struct gateway *replica_set_nearest_route(struct engine *e);
void replica_set_on_peer_lost(struct engine *e, node_id peer);
