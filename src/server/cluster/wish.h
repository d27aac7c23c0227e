/* What a client of a door wants changed in the map: asked of the core, and answered when every living node knows, so that who then asks
 * any of them does not find the state of before. A refusal is answered at once, but for CORE_STALE: who decided on an old map has the
 * new one when he hears that. */
#pragma once

#include "server/cluster/cluster.h"

struct wishes { /* of one door */
    const struct self *self;
    struct list all;
};

struct wish_answer {
    const struct core_reply *reply; /* the core's; NULL: there is none. Borrowed for the call */
    const struct outcome *failed;   /* ... and why */
    bool all_know;                  /* or all but a node that lives and does not follow the map */
};

struct wish { /* embedded in its asker's object, which stays until done or wish_drop */
    struct cluster_request request; /* first */
    struct wishes *of;
    struct cluster *cluster;
    struct list link;
    void (*done)(struct wish *w, const struct wish_answer *a); /* it may wish again */
    struct core_reply reply; /* with an epoch: the nodes are waited for */
    struct buf texts;        /* of it */
    u32 keyspace;            /* that was made; 0: none */
    bool makes_keyspace, needs_fence;
    nanos until;
};

void wishes_init(struct wishes *s, const struct self *self);
void wishes_look(struct wishes *s); /* in each turn of the door */
nanos wishes_deadline(const struct wishes *s);

void wish_begin(struct wishes *s, struct wish *w, struct cluster *c,
                const struct core_command *cmd);
void wish_drop(struct wish *w); /* nobody wants the answer */
