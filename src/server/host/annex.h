/* An annex: replicas of this node that another reactor runs. Home, the first reactor, has the doors, the ways to other nodes, the log
 * and everything that is decided about replicas.
 *
 * Requests, frames and answers cross as slips (pipe.h), and nobody waits. Whatever else home does to a replica it does to the replica
 * itself, as ever: parts_hold lets the annex rest until home's turn ends, and first has it take all that home has told it. So what is rare
 * has no second form, and what is often has no lock. What concerns more than one replica (a split, a merge, a snapshot that comes) waits
 * until all are home. */
#pragma once

#include "server/host/host.h"
#include "server/host/lane_marks.h"
#include "server/host/pipe.h"

struct sight_row { /* a node, as its peers' replicas have to know it */
    node_id node;
    bool clock_is_wrong, disk_is_slow;
    bool is_choked; /* long answers to it have no way (part_host.wants) */
    struct live_support from;
    u64 given;
};

struct sight { /* what replicas ask their node */
    struct clock_judge judge;
    u32 level;
    nanos busy_after;
    bool pauses_sweep;
    size_t budget; /* bytes that its stores may have */
    u64 tail_share;
    u32 count; /* of rows, behind it */
};

struct annex {
    struct guest guest;
    struct parts *parts;
    node_id self;
    u32 reactor;
    struct pipe there, back; /* written by home, and by who has the key */

    struct {       /* annexes.c */
        u32 count; /* replicas that are there */
        bool is_invited, is_held, owes_call;
        bool is_shown; /* annex_show */
        u64 holds;
        bool sight_is_old;
        nanos shown_at;
        struct lane_marks marks;
        u64 staged;
        struct wal_lane_state told;
        nanos told_at;
        size_t budget, budget_used; /* of its stores: may be, and was when it was held last */
    } home;

    /* annex.c; of who has the key: */
    struct env env;   /* of its replicas */
    struct env *runs; /* of who runs them now */
    struct sight sight;
    struct sight_row *rows;
    u32 row_cap;
    struct { /* of who sent the frame that is being taken */
        nanos silence;
        bool is_known;
        u8 incarnation[16];
    } sender;
    struct store_budget budget;
    size_t budget_told;
    struct wal *lane;
    struct part_host calls;
    struct raft_actions *scratch;
    struct schedule schedule;
    struct partition *at_work; /* whose turn it is */
    nanos pressed_at;
    bool has_failed;
};

struct handed_frame {
    node_id node; /* from or to */
    struct frame frame;
    nanos silence; /* of the sender: what its leaders count on, as of the receipt; */
    bool is_known;
    u8 incarnation[16]; /* its directory */
};

struct handed_answer {
    struct part_answer answer; /* its pointers mean nothing */
    u32 cost_bytes;            /* 0 or a struct cost, before the reply */
};

struct handed_word {
    parts_told_fn told;
    void *context;
};

struct annex *annex_new(struct parts *parts, node_id self, u32 reactor);
void annex_free(struct annex *a);
/* By who has the key. */
void annex_take(struct annex *a,
                nanos now); /* all that home had told it by then; NANOS_NEVER: all */
void annex_take_in(struct annex *a, struct partition *h);
void annex_show(struct annex *a, bool on); /* its replicas in struct partition */
struct lodger_state annex_state(const struct partition *h);
void annex_let_go(struct annex *a, struct partition *h);
