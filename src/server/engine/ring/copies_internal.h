/* Between copies.c, copies_members.c and exchange.c. */
#pragma once

#include "algorithms/crdt/dots.h"
#include "server/engine/ring/copies.h"
#include "server/engine/replica_set/replica_set.h"

struct exchange;
struct batch;

struct copy { /* a replica, here or at another node */
    struct set_member member;
    struct dots said; /* what it had when it was heard last */
    u64 fence;        /* and which members it knew */
    u64 sum;          /* of its rows (struct ring_clock) */
    u64 newest_link;  /* that it has served */
    nanos said_at;    /* 0: never */
    struct dots then; /* backup_copy.c: what it had when a backup began */
    nanos then_at;
    bool is_then_old;   /* the replica hung, so `then` is from before the backup */
    struct dots sample; /* copies_lag.c: what this node's replica had at `sampled_at` */
    nanos sampled_at;
    nanos confirmed_at;        /* the `sampled_at` of the latest sample that it has reported */
    nanos behind_at;           /* when it was last seen to lag */
    struct exchange *exchange; /* NULL: it is this node's */
    struct batch *batch;       /* what it is told at the end of this turn; NULL: nothing */
};

struct copies {
    struct replica_set set;
    struct copy all[REPLICA_SET_MAX]; /* its members */
    u64 fence_at;      /* who knows older members does not count on this node's replica */
    u32 reads, writes; /* so many must agree, or have it */
    u32 near_majority; /* of those in this node's datacentre */
    u32 waiting;       /* calls, for a newer map */
    u32 seeing;        /* for a copy that has what their connections saw */
    bool is_causal, is_sloppy;
    bool is_linked, is_edge; /* the keyspace has a link to another cluster; this cluster dials */
    bool quorums_overlap;    /* core_quorums_overlap */
    nanos standins_at;       /* who they are is found out again */
    struct list calls;
    struct list batches; /* that have left */
    nanos agreed_at;     /* two replicas were asked then, and knew no newer members; 0: not yet */
    nanos ready_since;
    u64 ready_at; /* entry of this node's replica: it counts when that is on disk */
    u64 spread;   /* writes whose news went out, since it began */
    nanos backup_asked_at;
    nanos lag_at;          /* of the next sample */
    nanos weak_write_at;   /* of the latest reply below the write quorum; 0: none */
    u64 replay_index;      /* the end of this replica's log at the start */
    struct dots waits_for; /* causes that this node's replica lacks, and what is in `wanted` */
    nanos waits_since;
    struct dots wanted;  /* connections saw it, and no copy in reach had it */
    struct dots nowhere; /* nobody has it any more */
    struct dots fenced;  /* the clock of a replica that leaves, once it had fence `fenced_at` */
    u64 fenced_at;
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
    q->old += at->member.in_old && !at->member.lacks;
    q->new += at->member.in_new && !at->member.lacks;
}

static inline bool quorum_is(struct quorum q, u32 want) { return q.old >= want && q.new >= want; }

static inline void copies_agreed(struct copies *c, nanos at)
{
    c->agreed_at = u64_max(c->agreed_at, at);
}

static inline struct copies *copies_from(const struct engine *e)
{
    return CONTAINER_OF(e, struct copies, set.engine);
}

static inline struct copy *copy_from(struct set_member *m) /* NULL stays NULL */
{
    return m ? CONTAINER_OF(m, struct copy, member) : NULL;
}

/* ---- copies_members.c ---- */

extern const struct replica_set_hooks copies_hooks;
void copies_find_standins(struct copies *c, nanos now);
struct copy *
copies_standin(struct copies *c); /* who executes in place of a member; NULL: nobody does */
struct quorum copies_in_reach(const struct copies *c, bool writes, bool near);
u32 copies_readers(const struct copies *c); /* that have to agree, unless a read says otherwise */
void copy_note_lacks(struct copy *at, bool lacks);
bool copy_said(struct copy *at, str clock, nanos now); /* false: it was no clock */
void fence_turn(struct copies *c, nanos now);
nanos fence_deadline(const struct copies *c);
bool copies_has_caught_up(struct engine *e, u64 fence);
bool copies_may_leave(struct engine *e);

/* ---- backup_copy.c ---- */

bool copies_may_back_up(struct engine *e);
u32 copies_count_unheard(struct engine *e);
void copies_note_backup(struct engine *e);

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

/* ---- copies_links.c ---- */

void links_follow_map(struct copies *c, const struct core *map, u32 keyspace); /* with a replica */
bool links_bound(const struct copies *c, struct dots *stable, u64 *time_us);   /* the same */
/* Has the other side of each link reported, no longer than `within` ago, that it has none of these? */
bool links_lack(const struct copies *c, const struct dots *dots, nanos within);

/* ---- copies_lag.c ---- */

void lag_turn(struct copies *c, nanos now);
u32 copies_lags(const struct engine *e, struct gateway_lag *out, u32 max);

/* ---- verify.c ---- */

void verify_turn(struct copies *c, nanos now);
nanos verify_deadline(const struct copies *c);
