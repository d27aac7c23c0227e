/* Between sides.c (what was done) and sides_end.c (what must be there). */
#pragma once

#include "algorithms/crdt/dots.h"
#include "replica/part/part.h"
#include "verify/sim/sides.h"

enum effect_kind {
    EFFECT_WRITES, /* a value, in place of what it had heard of */
    EFFECT_ADDS,
    EFFECT_REMOVES,
    EFFECT_REMOVES_KEY,
};

struct effect { /* of one command on one element, at the replica that executed it */
    u64 part;
    u8 kind;
    u32 key, element, number; /* texts of the history; the client's number */
    struct dot_run dots;
    u64 hlc;
    u32 heard; /* place in `heards` */
    u32 host;
};

struct heard {           /* what a replica knew when it executed a command */
    struct dots surely;  /* it had joined them in */
    struct dots perhaps; /* besides: others that told it of something had them by then */
};

struct side { /* a replica that runs */
    u32 host;
    u64 id;
    struct part *part;
    struct dots clock, heard;
    u64 replica;      /* its number in the cluster map */
    struct dots lost; /* acknowledged writes that went with its disk, until it has them again */
    u32 keyspace;
    struct sides *sides;
    nanos lacks_replicas_until; /* its keyspace may refuse writes */
};

struct asked {
    nanos at, answered;
    u32 keyspace;
    u8 outcome;
    bool lacked_replicas;    /* when it was asked: fewer were left than its keyspace's `write` */
    bool met_move;           /* it was refused while a replica of its keyspace was being moved */
    bool was_done, was_idle; /* executed: it changed something; nothing */
    u32 adds_in;             /* what it adds to, as sides_adds says; 0: nothing that only grows */
};

struct seen { /* a read of that */
    nanos at;
    u32 keyspace;
    i64 least; /* acknowledged before it began */
    i64 seen;  /* by its connection, and causes of what that saw */
    bool is_bounded;
};

struct sides {
    struct world *world;
    struct side **items; /* owned */
    u32 count, cap;
    struct effect *effects;
    u32 effect_count, effect_cap;
    struct heard *heards;
    u32 heard_count, heard_cap;
    struct asked *asked; /* by number */
    u32 asked_count, asked_cap;
    struct seen *reads;
    u32 read_count, read_cap;
    struct ttl_op *ttl_ops;
    u32 ttl_count, ttl_cap;
};

static inline bool dots_have(const struct dots *d, struct dot_run run)
{
    return dots_has(d, (struct dot){run.actor, run.first}) &&
           dots_has(d, (struct dot){run.actor, run.last});
}

/* ---- sides_ttl.c ---- */

struct entry;
bool sides_ttl_is_key(str key);
/* A command on such a key has made these changes. */
void sides_ttl_note(struct side *r, const struct entry *e, const str *argv, u32 argc,
                    struct dot_run dots);
void sides_ttl_final(const struct side *at); /* of its partition */
void sides_ttl_free(struct sides *s);
