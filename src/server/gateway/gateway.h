/* The gateway takes commands from a door and brings them to the leader, wherever it is: directly
 * into this node's partition, or over the peer connection. It numbers them (node, boot, counter),
 * so that what it sends again after a change of leader runs once (Fowler's Idempotent Receiver). It
 * answers every request exactly once, within its deadline: with a reply, or with an outcome that
 * says whether it may have been done (machine/outcome.h, docs/reference/errors.md). */
#pragma once

#include "base/buf.h"
#include "base/list.h"
#include "base/trace.h"
#include "base/types.h"
#include "algorithms/consistency/cost.h"
#include "algorithms/crdt/dots.h"
#include "replica/machine/outcome.h"
#include "server/self/limits.h"

struct gateway;

enum gateway_kind {
    GATEWAY_WRITE = 1, /* entry: to be logged; op is any */
    GATEWAY_READ,      /* entry: COMMAND or EXEC of reads only */
    GATEWAY_VERSIONS, /* entry: a COMMAND whose args are keys; reply: per key exists:u8 ver:u64le */
    GATEWAY_WAIT,     /* index, replicas: reply is the number of other nodes that have it on disk */
    /* entry: a COMMAND that found nothing; index: its ticket, `hlc` of that reply. Answered with place:u32 of a subject
     * (machine.h) that has something by now, or OUTCOME_OK at its deadline. The write that takes it names this request's
     * number in its own `index`. */
    GATEWAY_BLOCK,
    GATEWAY_TRACK = 7, /* the gateway's own: keeper.c */
};

#define GATEWAY_WOULD_BLOCK UINT64_MAX /* `index` of a write */

/* `copies` of a request; the first is a majority of those in this node's datacentre. */
enum { COPIES_LOCAL_QUORUM = 253, COPIES_QUORUM = 254, COPIES_ALL = 255 };

/* The program order of one client connection: a read sees the connection's earlier writes and none
 * of its later ones. Zero to start. */
struct gateway_order {
    u64 last_write; /* the gateway's number of this connection's latest write */
    u64 held_in;    /* the gateway's pass in which one of its requests was held back */
    u64 seen_hlc; /* the latest state it has seen or made: `sequential` and `session` reads see no older one */
    u32 flying;     /* sent and not answered */
    u32 near;       /* of these, at a replica that need not lead, and bound to the order */
    u64 waits_in;   /* the gateway's pass in which one of its requests could not be sent */
    u32 connection; /* its number in requests to the leader; 0: none yet */
    u16 submitted;  /* requests so far; the count wraps far beyond the depth of a pipeline */
    bool near_here : 1; /* all of those at this node's own */
    bool lost : 1; /* what it has seen before is not known: its next such read is the leader's */
    bool needs_sync : 1; /* it has used other partitions since: likewise for a `sequential` read */
    bool near_failed : 1; /* a replica has failed one of the `near` reads */
    bool has_cold_request : 1; /* in its latest pipeline: a request that is no read of a hot key */
    /* copies.c: reads on which replicas agree, all others, and who waits for the other kind */
    u32 looks, changes;
    u32 least_copies;    /* that one of its writes had when it was answered; 0: there was none */
    node_id executes_at; /* copies_order.c: the replica of its latest request */
    struct order_queues *queues; /* program_order.h; NULL: no request is under way */
    nanos
        answered_at; /* when one of them last succeeded: a held request's timeout runs from then */
    struct dots
        saw; /* where each replica has a log of its own: what it has seen and made. Its owner frees them */
};

struct gateway_reply {
    struct outcome outcome;  /* OUTCOME_REPLY: `bytes` is what the machine replied */
    str bytes;               /* borrowed for the call */
    u64 index;               /* a write's log index, for WAIT; 0 otherwise */
    u64 hlc;                 /* of the state that answered: a write's own hybrid time */
    const struct cost *cost; /* if it was wanted and somebody served it; borrowed */
    bool failed;             /* nobody has done it, as far as is known; `outcome` says why */
    struct rcbuf *
        moved; /* failed, not done, because `moved` said so: the entry, ready for another gateway; borrowed */
};

struct gateway_request { /* embedded in the door's own request object, which must stay until done */
    enum gateway_kind kind;
    struct rcbuf *entry;         /* the gateway takes over this reference */
    struct gateway_order *order; /* may die before the request: set order = NULL then */
    nanos deadline; /* 0: the node's request_timeout from now. WAIT: when to answer with what there
                       is */
    u64 index; /* WAIT. BLOCK: the ticket. WRITE: the BLOCK that told of what it takes; 0: none. Or
                       GATEWAY_WOULD_BLOCK: if nothing is there the reply may be OUTCOME_OK and a ticket */
    u32 replicas;       /* WAIT. Others without `order`: the number of a lock owner; 0: none */
    struct level level; /* READ */
    u8 copies; /* of an eventual keyspace: so many replicas have to agree on a READ, or have a WRITE; 0: as it is set */
    bool wants_cost;
    bool is_of_restore; /* passes the guard of an incomplete keyspace: model/core/hidden.h */
    bool keeps;         /* READ, WRITE: its client may keep what it reads (keeper.h) */
    u32 key_hash; /* READ of one key that any replica could serve: gateway_key_hash. Otherwise 0 */
    void (*done)(struct gateway_request *req,
                 const struct gateway_reply *reply); /* `entry` can still be read */
    /* Optional news before `done`. NULL: it waits for a locked key (docs/design/locking.md). Else a WRITE whose partition has a log of its own here is applied, `done` comes when it is on this disk, and others can have it meanwhile. */
    void (*progress)(struct gateway_request *req, const struct gateway_reply *applied);
    /* The partition refuses the request because its keys are not there. Does the map say the same? NULL: not known;
     * then, and while it does not, the request is offered again until its time is up. */
    bool (*moved)(const struct gateway_request *req);
    struct trace_context
        trace; /* the replicas that serve a WRITE, READ or VERSIONS report spans under it */

    /* the gateway's */
    u64 number, after, serial;
    u64 told_after; /* of a client's session: the call that the client itself said must have run */
    nanos maybe_since; /* a write that may have run: it was first sent then */
    u32 state, have;   /* have: of a WAIT, what was last counted */
    bool sent, in_log_maybe, owned_session;
    bool to_leader;         /* a read that other replicas may answer, but none could */
    bool counted;           /* in its order's `near` */
    bool spreads;           /* a lease read of a hot key, which may go as a `follower` read */
    u16 ordinal;            /* its order's `submitted`, until another request follows */
    node_id silent_replica; /* has lost the read to the leader, and may still answer; 0: none */
    nanos
        own_deadline; /* `deadline` as submitted; with 0 the gateway waits longer for running work */
    struct outcome
        stale; /* what its replica said, that was too old for it: its error if the leader says nothing */
    node_id at;          /* the replica that was asked; 0: whoever leads */
    nanos asked_at;      /* here */
    nanos sent_at;       /* to it */
    u64 floor;           /* the hlc its state must have reached */
    u64 seen_hlc;        /* of its order, when it was last sent */
    u64 session;         /* with `keeps`: the one under which it was sent; 0: there was none */
    enum limit_id limit; /* that its latest refusal named */
    struct call *call;   /* where each replica has a log of its own: copies.c */
    struct asked *asked; /* of a register: proposers.c */
    struct list link;
};

/* False: an engine serves its partition (engine.h). */
bool gateway_has_leader(const struct gateway *g);

u32 gateway_key_hash(str key); /* never 0 */

/* Never calls done before it returns. The entry's session fields are filled in unless the door set
 * a client session (session != 0) itself. */
void gateway_submit(struct gateway *g, struct gateway_request *req);

/* A lease read of a connection that has no request under way: part_read_direct, if this node's event loop runs the leader.
 * False: nothing was appended, and the read has to be submitted. */
struct entry;
bool gateway_read_direct(struct gateway *g, const struct entry *e, struct gateway_order *order,
                         nanos now, struct buf *out);
/* After a direct read: such a read will follow. No effect but on time. */
void gateway_prefetch(struct gateway *g, const struct entry *e);

/* A request under way gets less time than it had. */
void gateway_hasten(struct gateway *g, struct gateway_request *req, nanos deadline);

/* The client is gone: done will not be called, the memory is the caller's again. A write already
 * sent goes on; its outcome is nobody's. */
void gateway_cancel(struct gateway *g, struct gateway_request *req);
/* Of a request under way: its partition may have done it, or do it yet, also if it is cancelled. */
bool gateway_may_be_done(const struct gateway *g, const struct gateway_request *req);
/* Who was woken by the BLOCK of this number has taken what it wanted, by no write that named it. */
void gateway_end_claim(struct gateway *g, u64 number);

/* Which of the gateway's own limits (requests and bytes in flight) keeps a door from reading its
 * connections now; LIMIT_NONE: none. */
enum limit_id gateway_full(const struct gateway *g);
/* How many bytes more of this kind its partition can be given so that they end in time (pace.h). 0: none now; they are better left in their
 * clients' sockets. */
u64 gateway_room(const struct gateway *g, enum gateway_kind kind);
void gateway_limits(const struct gateway *g,
                    struct limits_now *out); /* of all gateways asked so, the greatest */

nanos gateway_answered_at(
    const struct gateway *g); /* a request by its partition, the last time; 0: none was */
/* That a write took lately, from gateway_submit to its answer; NANOS_NEVER: none was answered. */
nanos gateway_least_delay(const struct gateway *g);

enum anti_entropy_kind {
    ANTI_ENTROPY_CLOCKS,
    ANTI_ENTROPY_CHANGES,
    ANTI_ENTROPY_MERKLE,
    ANTI_ENTROPY_KINDS
};

struct gateway_stats {
    u64 requests, forwarded, retried, near, stale, noquorum, unknown, overloaded, inflight,
        inflight_bytes;
    u64 signatures, macs;                       /* of a ledger: made here */
    u64 anti_entropy_bytes[ANTI_ENTROPY_KINDS]; /* of the exchanges that this node began */
};
const struct gateway_stats *gateway_stats(const struct gateway *g);

/* ---- for the node ---- */

struct self;
struct peers;
struct parts;
struct map;
struct partition;
struct part_waiter;
struct part_answer;
struct frame;
/* `map` NULL: the members of this cluster are fixed. */
struct gateway *gateway_new(struct self *self, struct peers *peers, struct parts *parts,
                            const struct map *map, struct partition *partition);
void gateway_free(struct gateway *g);
void gateway_fail_all(
    struct gateway *g); /* the partition is gone: nothing is on the way any more */
bool gateway_waits_for(struct gateway *g,
                       const struct part_waiter *w); /* false: it was cancelled */
void gateway_on_answer(struct gateway *g,
                       const struct part_answer *a); /* from this node's partition */
MUST_USE err gateway_on_reply(struct gateway *g, node_id from, const struct frame *f, str body);
void gateway_on_peer_lost(struct gateway *g, node_id peer);
void gateway_turn(struct gateway *g, nanos now);
nanos gateway_deadline(const struct gateway *g);
bool gateway_is_idle(const struct gateway *g);

/* Does residency=strict keep this entry of that node from the partition? */
bool gateway_excludes(struct gateway *g, node_id node, str entry);
/* Must this answer be dropped? A long poll may have waited since before its node was excluded. */
bool gateway_withholds(struct gateway *g, const struct part_answer *a);

/* ---- about this node's replica of a partition without a leader ---- */

/* Of a replica that comes or stays while members change: has it all that was acknowledged under the
 * old members? With an `epoch`, the other replicas must also know that epoch of the partition. */
bool gateway_has_caught_up(struct gateway *g, u64 epoch);
bool gateway_may_leave(struct gateway *g); /* it may be deleted: the others have what it has */
/* May a backup take this replica? Ask again until some replica says so. True with a leader. */
bool gateway_may_back_up(struct gateway *g);
/* After gateway_may_back_up has agreed: the replicas whose latest writes this one may lack. */
u32 gateway_count_unheard(struct gateway *g);
void gateway_note_backup(struct gateway *g); /* it was taken: the next backup has to ask anew */
/* It has lost state that the others cannot give back, so a new replica must replace it. */
bool gateway_needs_rebuild(struct gateway *g);
/* It runs, but the other members do not count its vote. */
bool gateway_is_excluded(struct gateway *g);
/* Do members of some partition here rely on that node, although the cluster has removed it? */
bool gateways_need_node(struct parts *parts, node_id node);
void gateway_on_engine_frame(struct gateway *g, node_id from, str body);

struct gateway_lag { /* of another replica, behind this node's */
    node_id node;
    u64 changes;
    nanos age; /* of the oldest of them, at least */
    bool is_learner, resyncs;
    bool has_all;    /* it has confirmed every change, also the newest */
    bool is_in_sync; /* it is known to lack at most the changes of the last seconds */
};
/* For an engine's own commands: the gateway to that node's replica, which stays until its requests have
 * ended. NULL: the replica is not in reach. `g` may be NULL. */
struct gateway *gateway_of_replica(struct gateway *g, node_id node);
u32 gateway_lags(const struct gateway *g, struct gateway_lag *out, u32 max); /* how many */
