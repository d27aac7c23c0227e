/* A request to all copies of a partition, between copies.c and the files that read. */
#pragma once

#include "server/engine/ring/copies_internal.h"
#include "server/engine/replica_set/program_order.h"

enum call_stage { CALL_UNORDERED, CALL_QUEUED, CALL_READY, CALL_EXECUTING }; /* copies_order.c */

/* A client's request. It outlives him until all others have answered. */
struct call {
    struct copies *copies;
    struct gateway_request *client; /* NULL: he is answered, or gone */
    struct copy *at;                /* who executes it */
    struct gateway_request own;
    bool is_own_under_way;
    bool agrees;       /* a read: what others had more was joined */
    bool is_local;     /* replicas in this node's datacentre are enough */
    bool is_looking;   /* the sums of several are asked */
    bool has_own;      /* `at` has answered */
    bool is_spread;    /* others were told before that */
    u64 own_fence;     /* and knew the members of this epoch */
    nanos waits_until; /* for the map: somebody who answered knows newer members. 0: it does not */
    u64 waits_behind;  /* the epoch that was known when it began to */
    bool has_waited, has_asked_others;
    struct turn turn; /* looks: others have to agree on what it sees */
    nanos
        held_until; /* its deadline by the time of its submission, if it is held and has none of its own */
    enum call_stage stage;
    struct list queue_link;
    u64 serial;      /* among the executed requests of its connection */
    bool removes;    /* a write that first reads what a quorum has of its keys */
    bool is_refused; /* too few replicas are in reach */
    bool is_stale;   /* that read began before another replica had answered earlier requests */
    u32 want, under_way;
    u32 writes;       /* so many have to have what it changes */
    u32 agreed;       /* so many saw the same, when what they had was put together */
    u64 sum;          /* of what a read sees */
    bool hears_all;   /* nothing is done before all have said what they have */
    bool sees;        /* copies_see.c: what its connection saw, and what it made itself */
    bool was_behind;  /* the first one that was asked to answer */
    struct dots need; /* its connection's; of a write that was made: what that has seen now */
    struct dots made; /* a write: what who executed it had then, which others need to have */
    u32 tried;        /* bits of `copies->all` that lack some of it */
    nanos again_at, gives_up_at;
    nanos looked_at;
    struct buf reply;
    struct cost cost;
    struct gateway_reply told;
    struct list link;
    u32 other_count, room;
    struct other {
        struct call *call;
        struct copy *at;
        struct gateway_request req;
        u64 sum;
        u64 fence;
        bool has; /* it answered */
        u8 tries;
        struct list link; /* of a batch that tells it of the write */
    } others[];
};

/* The replica that executes most requests, and the one for this call. NULL: none is in reach. */
struct copy *copies_nearest(struct copies *c);
struct copy *call_nearest(const struct call *k);
/* The other replicas that a quorum read may ask, slow disks last. `*cursor` begins at 0. */
struct copy *call_next_voter(const struct call *k, u32 *cursor);

/* The client hears of it, once. */
void call_answer(struct call *k, const struct gateway_reply *reply);
void call_refuse(struct call *k, enum outcome_kind kind);
void call_free_if_over(struct call *k);

/* The client's command behind words of the ring's. */
struct rcbuf *call_entry_behind(const str *words, u32 count, const struct rcbuf *client);
/* As it is told to the client, with its news apart. */
void call_note_reply(struct call *k, const struct gateway_reply *reply, str *news);
/* To the others; and the client is answered when as many have it as are wanted. */
void call_spread(struct call *k, str news);
void call_tell(struct other *o, str news); /* one that has no request under way */
void call_told(struct other *o, bool has);
void call_merged(struct other *o, bool has); /* its reply has come: copy_said has read it */
void call_judge_write(struct call *k);       /* is it on as many disks as are wanted? */
struct rcbuf *call_entry_of_news(const struct copies *c, str news);

/* ---- copies_batch.c ---- */

/* As call_tell, with what else is told to that copy in this turn. */
void batch_add(struct other *o, str news);
void call_submit_own(struct call *k, enum gateway_kind kind,
                     struct rcbuf *entry); /* to k->at; k->own.done is set */
struct other *call_ask(struct call *k, struct copy *at, enum gateway_kind kind, struct rcbuf *entry,
                       void (*done)(struct gateway_request *, const struct gateway_reply *));
u32 call_count_having(const struct call *k);
bool call_counts(const struct call *k,
                 const struct copy *at); /* or it is elsewhere, and those here are enough */
/* An only replica on a new disk must say with each reply whether its loss has been accepted. */
bool copies_doubts_only_replica(const struct copies *c, const struct gateway_request *r);
bool call_has_enough(const struct call *k);
bool call_waits_for_map(
    struct call
        *k); /* then it is judged again when that has come. False: there is nothing to wait for */

void call_execute(struct call *k); /* one does */
/* The client's own entry is at work: it is that request's until it is done. */
bool call_has_entry(const struct call *k);
void call_look(struct call *k); /* copies_looks.c */

/* ---- copies_order.c ---- */

void call_enqueue(struct call *k); /* behind the earlier requests of its connection */
void call_execute_in_order(struct call *k);
/* Its replica did nothing. False: a later request of its connection may have run, so it must not be retried. */
bool call_may_change_replica(struct call *k);
void call_dequeue(struct call *k); /* it is answered or cancelled */

/* ---- copies_see.c ---- */

bool copies_must_see(const struct copies *c, const struct gateway_request *r);
bool copies_sees_here(const struct copies *c, const struct gateway_order *o);
void copies_saw(struct gateway_order *o, const struct dots *clock);
void call_see(struct call *k);
bool call_is_of_session(const struct call *k);
void call_stop_seeing(struct call *k);
void copies_see_again(struct copies *c, nanos now); /* those that wait for what they have seen */
bool call_bring_causes(struct other *o);            /* false: often enough */
