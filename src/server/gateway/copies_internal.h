/* Between copies.c, copies_members.c and exchange.c. */
#pragma once

#include "crdt/dots.h"
#include "server/gateway/copies.h"
#include "server/gateway/gateway_internal.h"
#include "server/gateway/standins.h"

struct exchange;
struct batch;

struct copy { /* a replica, here or at another node */
    node_id node;
    struct gateway *gateway;
    struct dots said; /* what it had when it was heard last */
    u64 fence;        /* and which members it knew */
    u64 sum;          /* of its rows (struct ring_clock) */
    bool lacks;    /* it has lost what was acknowledged there: it counts when it has that again */
    nanos said_at; /* 0: never */
    struct dots then; /* backup_copy.c: what it had when a backup began */
    nanos then_at;
    struct dots sample; /* copies_lag.c: what this node's replica had at `sampled_at` */
    nanos sampled_at;
    bool is_member, in_old,
        in_new; /* of the partition; of those that count, as they are and as they will be */
    bool goes;
    bool is_removed; /* its node is: what it alone had is given up */
    bool is_near;    /* in this node's datacentre */
    bool
        stands_in; /* for members that are away: its copy of a write counts, and nobody reads there */
    struct exchange *exchange; /* NULL: it is this node's */
    struct batch *batch;       /* what it is told at the end of this turn; NULL: nothing */
};

struct copies {
    struct gateway *front;       /* the partition's */
    struct proposers *proposers; /* of registers: they have the requests; else NULL */
    struct ledgers *ledgers;     /* likewise, of a ledger */
    struct copy all[CORE_MEMBERS_MAX + 1 + STANDINS_MAX]; /* one may have left */
    u32 count;
    u32 nearest;                 /* the place of the one that executed last */
    u64 map_epoch, epoch;        /* of the map, and of the partition in it */
    u64 fence_at;                /* who knows older members does not count on this node's replica */
    u32 reads, writes, majority; /* so many must agree, or have it */
    u32 near_majority;           /* of those in this node's datacentre */
    u32 waiting;                 /* calls, for a newer map */
    u32 seeing;                  /* for a copy that has what their connections saw */
    bool is_causal, is_sloppy;
    bool quorums_overlap; /* core_quorums_overlap */
    nanos standins_at;    /* who they are is found out again */
    struct list calls;
    struct list batches; /* that have left */
    bool swaps;          /* the map says that its members change, and both count */
    /* One is made anew on its own node (cluster/remaking.c): it counts among the members as one that never answers. */
    bool mute_old, mute_new;
    nanos agreed_at; /* two replicas were asked then, and knew no newer members; 0: not yet */
    nanos ready_since;
    u64 ready_at; /* entry of this node's replica: it counts when that is on disk */
    u64 spread;   /* writes whose news went out, since it began */
    nanos backup_asked_at;
    nanos lag_at;          /* of the next sample */
    struct dots waits_for; /* causes that this node's replica lacks, and what is in `wanted` */
    nanos waits_since;
    struct dots wanted;  /* connections saw it, and no copy in reach had it */
    struct dots nowhere; /* nobody has it any more */
    struct {
        struct gateway_request req;
        bool is_under_way;
        nanos at;
    } tidy, lost, sweep, verify, fence; /* fence: what this node's replica is told of itself */
};

struct quorum { /* so many of the members as they are, and as they will be */
    u32 old, new;
};

static inline void quorum_add(struct quorum *q, const struct copy *at)
{
    q->old += at->in_old && !at->lacks;
    q->new += at->in_new && !at->lacks;
}

static inline bool quorum_is(struct quorum q, u32 want) { return q.old >= want && q.new >= want; }

static inline void copies_agreed(struct copies *c, nanos at)
{
    c->agreed_at = u64_max(c->agreed_at, at);
}

static inline u32 copies_members(const struct copies *c) /* that count */
{
    u32 count = 0;
    for (u32 i = 0; i < c->count; i++) count += c->all[i].in_old;
    return count;
}

/* ---- copies_members.c ---- */

bool copies_look_at_map(struct copies *c); /* true: the partition is another one now */
void copies_find_standins(struct copies *c, nanos now);
struct copy *
copies_standin(struct copies *c); /* who executes in place of a member; NULL: nobody does */
struct copy *copies_nearest(struct copies *c); /* who executes; NULL: nobody is in reach */
struct quorum copies_in_reach(const struct copies *c, bool writes, bool near);
u32 copies_readers(const struct copies *c); /* that have to agree, unless a read says otherwise */
void copy_done(struct copy *at);
void copy_note_lacks(struct copy *at, bool lacks);
bool copy_said(struct copy *at, str clock, nanos now); /* false: it was no clock */
void fence_turn(struct copies *c, nanos now);
nanos fence_deadline(const struct copies *c);

/* ---- copies.c ---- */

/* A request of the ring's own to one copy: `ring.clock` and the like. */
struct rcbuf *copies_entry(const str *argv, u32 argc);
bool copies_is_in_reach(const struct copies *c, const struct copy *at);

/* ---- copies_batch.c ---- */

void batches_send(struct copies *c);
void batches_free(struct copies *c);

/* ---- exchange.c: what one replica has and another lacks ---- */

struct exchange *exchange_new(struct copies *c, node_id with);
void exchange_free(struct exchange *x);
bool exchange_is_idle(const struct exchange *x); /* it has no request under way, at any copy */
void exchange_turn(struct exchange *x, nanos now);
nanos exchange_deadline(const struct exchange *x);
void exchange_soon(struct exchange *x); /* it may have missed something */
void tidy_turn(struct copies *c, nanos now);
nanos tidy_deadline(const struct copies *c);
void ended_turn(struct copies *c, nanos now);
nanos ended_deadline(const struct copies *c);

/* ---- copies_lost.c ---- */

void copies_lack(struct copies *c, const struct dots *seen); /* no copy in reach has all of it */
void copies_forget_lost(const struct copies *c, struct dots *seen); /* what nobody has any more */
void lost_turn(struct copies *c, nanos now);
nanos lost_deadline(const struct copies *c);

/* ---- copies_lag.c ---- */

void lag_turn(struct copies *c, nanos now);

/* ---- verify.c ---- */

void verify_turn(struct copies *c, nanos now);
nanos verify_deadline(const struct copies *c);
