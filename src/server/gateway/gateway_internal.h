/* Inside the gateway: its state, and what its files ask of each other. */
#pragma once

#include "base/mutant.h"
#include "replica/machine/entry.h"
#include "server/gateway/engine.h"
#include "server/gateway/pace.h"
#include "base/window.h"
#include "server/map/map.h"

enum request_state { REQUEST_WAITING = 1, REQUEST_SENT, REQUEST_OUTSIDE };

struct gateway_slot { /* a request, or the orphan of one whose client is gone */
    struct gateway_request *req;
    u64 after; /* of a write: its connection's write before it. Good until all writes up to this one have ended */
    nanos deadline;
    u32 generation;
    bool used;
    bool awaits_lock; /* its leader has said so; the request is not paced any more */
};

struct hot_reads { /* hot_reads.c */
    struct hot_read_counter {
        u32 key_hash, count;
        nanos leader_read_at;
    } counters[8];
    nanos halved_at, paused_until;
};

struct gateway {
    struct self *self;
    struct peers *peers;
    struct parts *parts;
    const struct map *map;
    struct partition *partition; /* whose leader the requests go to */
    struct env *env;
    struct session_id session;
    u32 boot;
    nanos now;
    struct gateway_slot *writes; /* ring, number & (writes_cap - 1) */
    u32 writes_cap;
    u64 base, next; /* unanswered writes are within [base, next) */
    struct gateway_slot *others;
    u32 others_cap, first_generation;
    u32 *free_others, free_count;
    struct list waiting;          /* REQUEST_WAITING, oldest first */
    struct list sent;             /* REQUEST_SENT, oldest first */
    struct list near;             /* REQUEST_SENT, to a replica whether it leads or not */
    struct list blocked;          /* REQUEST_SENT, a BLOCK: takes as long as it takes */
    struct near_node *near_nodes; /* near_choice.c */
    u32 near_count, near_cap;
    struct hot_reads hot_reads;
    u32 blocked_count; /* of all BLOCKs */
    nanos blocked_at;  /* refused ones wait this long before they are offered again */
    u64 serial, pass;
    struct gateway_request *returned; /* the latest one that came back */
    node_id target;                   /* the leader requests go to now; 0: none */
    u32 probe;                        /* where to ask next for a leader */
    nanos retry_at; /* a refused request waits this long before it is offered again */
    nanos next_sweep;
    bool look_again; /* a write was answered: who was held behind it may go */
    nanos earliest;  /* no request under way has a deadline before */
    size_t bytes_max;
    struct delay delay; /* of writes, from when they were asked here */
    struct pace writes_pace, others_pace;
    nanos answered_at;
    struct gateway_stats stats;
    struct kept *kept;               /* keeper.c; NULL: no client here keeps copies */
    node_id only;                    /* requests go there, whoever leads; 0: to the leader */
    struct engine *engine;           /* has the requests; NULL: the partition has a leader */
    struct {                         /* outside.c */
        u64 map_epoch;               /* of `is_strict` and of the fields below */
        u64 hidden_epoch, hidden_us; /* gateway_hidden_epoch, and the time of that change */
        u64 stale_serial; /* requests up to this serial came before the keyspace was known as hidden */
        u32 keyspace;     /* 0: the map has never named the partition */
        bool is_strict, is_guarded;
        struct list refused; /* REQUEST_OUTSIDE */
        nanos refuse_at;
    } outside;
};

/* It takes as long as it takes, and is no work under way. */
static inline bool gateway_is_standing(const struct gateway_request *r)
{
    return r->kind == GATEWAY_BLOCK || r->kind == GATEWAY_TRACK;
}

static inline bool gateway_is_write(const struct gateway_request *r)
{
    return r->kind == GATEWAY_WRITE;
}

/* --- paces.c: what its partition can do in time --- */

void gateway_pace_begin(struct gateway *g, const struct gateway_request *r, size_t bytes);
void gateway_pace_end(struct gateway *g, const struct gateway_request *r, size_t bytes,
                      enum pace_end how);

/* --- numbers.c: two tables, and the numbers that name a request in them --- */

/* Gives a write that is in no log a new number, so that the ring's base can pass the old one.
 * False: a later request of its connection names the old number, or the ring is full. */
bool gateway_renumber(struct gateway *g, struct gateway_request *r);
/* false: the table is full. */
bool gateway_take_number(struct gateway *g, struct gateway_request *r);
struct gateway_slot *gateway_slot_of(struct gateway *g, u64 number); /* NULL: it was answered */
/* This write if it is under way, or else the latest one of its connection before it that is. 0: none. */
u64 gateway_latest_pending(struct gateway *g, u64 number);
void gateway_slot_release(struct gateway *g, u64 number);

/* --- order.c: when a request may be sent, by what else of its connection is under way --- */

/* The connection's latest write before this request that is still under way: what it must come after. 0: none. */
u64 gateway_order_pending(struct gateway *g, const struct gateway_request *r);
/* The same, as far as whom it is sent to has to know. */
u64 gateway_order_after(struct gateway *g, const struct gateway_request *r);
/* A replica that need not lead may be asked. */
bool gateway_may_go_near(struct gateway *g, const struct gateway_request *r);
/* Not in this pass. */
bool gateway_must_hold(struct gateway *g, struct gateway_request *r);
/* It cannot be sent again: it would see what its connection wrote later. */
bool gateway_order_is_broken(const struct gateway_request *r);
/* Of a client's own session: its entry names the call that it must come after. */
void gateway_order_name_call(struct gateway *g, struct gateway_request *r);
/* It is sent, and it is not any more. */
void gateway_order_leave(struct gateway_request *r);
void gateway_order_return(struct gateway_request *r);
bool gateway_order_overtakes(const struct gateway_request *r); /* with a replica's answer */
/* Has the connection seen a later state than this answer? For the leader's answer only the time of
 * sending counts, because replies to later requests may have overtaken it. */
bool gateway_order_is_ahead(const struct gateway_request *r, u64 hlc, bool is_leader);
void gateway_order_note_seen(struct gateway_request *r, u64 hlc);

/* --- blocked.c: clients that wait for something to take --- */

bool gateway_may_block(struct gateway *g,
                       const struct gateway_request *r); /* now; else it stays with the waiting */
void gateway_note_refused_block(struct gateway *g);
/* It does not wait any more; `at` was told of it. */
void gateway_unblock(struct gateway *g, node_id at, u64 number);
void gateway_end_block(struct gateway *g, struct gateway_request *r); /* its time is up */
void gateway_take_back_blocked(struct gateway *g, nanos sent_before);
void gateway_expire_blocked(struct gateway *g);
nanos gateway_blocked_deadline(const struct gateway *g);

/* --- keeper.c: the session of clients that keep copies --- */

u64 kept_session(const struct gateway *g); /* 0: there is none */
void kept_turn(struct gateway *g);
nanos kept_deadline(const struct gateway *g);
void kept_free(struct gateway *g);

/* --- nearby.c: the node to ask for what any replica may answer; 0: none but the leader --- */

node_id nearby_replica(struct gateway *g);

/* --- near_choice.c: which of several other nodes that is --- */

struct near_candidate {
    node_id node;
    bool is_local; /* in this node's datacentre */
};
enum near_outcome { NEAR_ANSWERED, NEAR_FAILED, NEAR_CANCELLED };

node_id near_choose(struct gateway *g, const struct near_candidate *all, u32 count);
/* Of a request that is sent to r->at. */
void near_begin(struct gateway *g, const struct gateway_request *r);
void near_end(struct gateway *g, const struct gateway_request *r, enum near_outcome outcome);

/* --- hot_reads.c: lease reads that other replicas serve --- */

/* Counts a new read that has a key_hash. True: the key is hot, and the read may spread. */
bool hot_reads_admit(struct gateway *g, const struct gateway_request *r);
/* False: another replica would cost the read's connection a further round trip. */
bool hot_reads_may_spread(const struct gateway *g, const struct gateway_request *r);
void hot_reads_on_return(struct gateway *g, const struct gateway_request *r); /* without a reply */

/* --- gateway.c: a request's end --- */

void gateway_complete(struct gateway *g, struct gateway_request *r,
                      const struct gateway_reply *reply);
void gateway_refuse(struct gateway *g, struct gateway_request *r, struct outcome o);
size_t gateway_request_bytes(const struct gateway_request *r);

/* --- sending.c --- */

void gateway_choose_target(struct gateway *g);
void gateway_offer_waiting(struct gateway *g);
/* Back among the waiting: one, all that the leader has, or those that a replica (0: any) got before that time. */
void gateway_wait_again(struct gateway *g, struct gateway_request *r);
void gateway_take_back(struct gateway *g);
void gateway_take_back_near(struct gateway *g, node_id peer, nanos sent_before);

/* --- answers.c: its partition has it no more: the entry goes back to the door --- */

bool gateway_is_moved(const struct gateway_request *r);
bool gateway_used_stale_map(struct gateway *g, const struct gateway_request *r);
void gateway_give_back(struct gateway *g, struct gateway_request *r);

/* --- patience.c --- */

nanos gateway_moving_time(const struct gateway *g,
                          const struct gateway_request *r); /* large values take longer */
bool gateway_is_late(const struct gateway *g, const struct gateway_request *r);
void gateway_expire(struct gateway *g);
/* It is in the log, behind or in an entry that takes long: it will be answered. */
void gateway_wait_longer(struct gateway *g, struct gateway_request *r);
/* `refused`: the latest send was certainly not done. */
void gateway_time_out(struct gateway *g, struct gateway_request *r, bool refused);
void gateway_refuse_at_limit(struct gateway *g, struct gateway_request *r, enum limit_id limit);

/* outside.c. True: the request is taken, and a later turn answers OUTCOME_ELSEWHERE. */
bool gateway_takes_outside(struct gateway *g, struct gateway_request *r);
void gateway_refuse_outside(struct gateway *g);
