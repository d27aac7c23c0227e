/* Between proposers.c, proposers_keys.c, proposers_batch.c and proposers_reads.c. */
#pragma once

#include "base/hash.h"
#include "base/hash_table.h"
#include "model/registers/registers.h"
#include "server/engine/replica_set/program_order.h"
#include "server/engine/registers/proposers.h"
#include "server/engine/replica_set/replica_set.h"

#define ASK_TIME          (2 * NANOS_SEC) /* then a member's answer is no use any more */
#define SCRATCH_BYTES_MAX (16 * KIB)      /* a larger scratch buffer is freed after use */

struct asked { /* a client's request */
    struct proposers *all;
    void (*chosen)(void *context, bool is_so); /* nobody asked: its state is to be chosen again */
    void *context;
    struct gateway_request *client; /* NULL: he is gone, or was told that nobody knows */
    struct rcbuf *entry;
    struct keyed *key; /* NULL: it needs none, and is answered by the next turn */
    struct turn turn;
    nanos deadline;
    u8 outcome; /* enum outcome_kind, of its latest run */
    u64 number; /* of that */
    struct buf reply;
    struct list link;
};

struct keyed { /* a register that is used here */
    struct proposers *all;
    struct proposer proposer;
    struct list queue, batch; /* asked */
    u32 batch_count, under_way;
    u32 held; /* requests that wait for their turn */
    bool is_busy;
    struct hash_link in_table;
    struct list link;       /* among those at work, or those at rest, the latest first */
    struct list start_link; /* in `to_start`, or empty */
    u32 len;
    u8 name[];
};

struct sent { /* to one member */
    struct gateway_request req;
    struct keyed *key;
    node_id node;
    u32 round;
    struct list link;
};

#define PROPOSER_MEMBERS_MAX (CORE_MEMBERS_MAX + 1 + STANDINS_MAX)

struct proposer_members {
    node_id nodes[PROPOSER_MEMBERS_MAX + 1]; /* by their bit; 0: one that never answers */
    u32 old, new;
    u64 epoch;
};

struct proposers {
    struct replica_set set;
    struct set_member acceptors[REPLICA_SET_MAX]; /* its members */
    struct forgetting *forgetting;
    struct moving *moving;
    struct runner *runner;
    struct register_state *state; /* of the batch that runs */
    u64 actor;
    struct hash_table table;
    struct list busy, idle, told, sent; /* told: answered at the next turn */
    struct list to_start;               /* idle proposers with new requests, for the next turn */
    struct reads *reads;                /* gathered for the next turn to send; NULL: none */
    struct list reads_sent;
    struct buf name, reply, replies; /* scratch */
    u32 idle_count;
    size_t idle_bytes, idle_bytes_max;
    u64 last_number; /* of a batch of a register that is not used here any more */
    nanos next;      /* no register has anything to do before */
    struct proposer_members members;
};

static inline struct proposers *proposers_from(const struct engine *e)
{
    return CONTAINER_OF(e, struct proposers, set.engine);
}

static inline struct self *proposers_self(const struct proposers *p) { return p->set.front->self; }

/* 0: nobody knows yet, and no batch begins. */
static inline u64 proposers_time_us(const struct proposers *p)
{
    return parts_time_us(p->set.front->parts);
}

/* Retries need only differ between proposers, and env_random would cost a system call. */
static inline struct paxos_now proposers_now(const struct proposers *p)
{
    return (struct paxos_now){.now = proposers_self(p)->now,
                              .now_hlc = hlc_from_us(proposers_time_us(p)),
                              .chance = hash_mix(p->actor, proposers_self(p)->now)};
}

/* ---- proposers.c ---- */

void asked_begin(struct asked *a);
/* What the members have of a key is agreed on by those that count now. */
void proposers_choose_again(struct proposers *p, str key, void (*chosen)(void *context, bool is_so),
                            void *context);

/* ---- acceptor.c: this node's replica, for engine.h ---- */

bool proposers_has_caught_up(struct engine *e, u64 epoch);
bool proposers_may_back_up(struct engine *e);
bool proposers_needs_rebuild(struct engine *e);

/* ---- proposers_keys.c: registers that are used here ---- */

struct keyed *keyed_find(struct proposers *p, str name);
void keyed_wake(struct keyed *k);
void keyed_rest(struct keyed *k); /* its state and promise are kept, while there is room */
void keyed_forget(struct keyed *k);
/* Ends one count of `under_way`. The register may be gone afterwards. */
void keyed_release(struct keyed *k);

/* ---- proposers_batch.c: requests that run together, until they are answered ---- */

enum proposer_does keyed_begin_batch(struct keyed *k);
void keyed_go_on(struct keyed *k, enum proposer_does does);
/* This member will not answer: whoever waits for it, as another one has refused, tries again now. */
enum proposer_does keyed_miss(struct keyed *k, u32 member);
void keyed_refuse_batch(struct keyed *k, enum outcome_kind kind);
void asked_answer(struct asked *a, const struct gateway_reply *reply); /* once */
void asked_refuse(struct asked *a, enum outcome_kind kind);
void asked_leave_order(struct asked *a);
void asked_free(struct asked *a);
u32 proposers_in_reach(const struct proposers *p, u32 members);
void keyed_send(struct keyed *k, node_id node); /* the proposer's `ask`, in a request of its own */
/* `said` is empty if the member gave no answer. */
void keyed_on_said(struct keyed *k, node_id node, u32 round, str said, struct paxos_now now);

/* ---- proposers_reads.c: READs of several registers in one request ---- */

/* Takes the proposer's `ask` for the members `*in_reach`. False: it cannot share a request. */
bool reads_add(struct keyed *k, u32 *in_reach);
void reads_send(struct proposers *p);
void reads_free(struct proposers *p); /* after the gateways */
