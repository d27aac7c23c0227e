/* What one node reports of its copies, for the verdict on fault tolerance (docs/formats/peer.md).
 *
 *     inventory := epoch:u64 | count:u8 | count x node:u32 | copy...
 *     copy      := group:u64 | replica:u32 | state:u8 | flags:u8 | spare:u8 | behind:u16
 *                  | unconfirmed:u16
 */
#pragma once

#include "base/buf.h"

enum { INVENTORY_LEVEL = 4, INVENTORY_PEERS_MAX = 64, COPY_SPARE_ANY = UINT8_MAX };

enum copy_state {
    COPY_LOST,       /* serves nothing until it is rebuilt */
    COPY_UNVERIFIED, /* serves, but is damaged in part, or not checked yet */
    COPY_INTACT,     /* has everything that it has acknowledged */
    COPY_HINTS,      /* no member: writes that wait for an absent replica */
    COPY_HANDOFF,    /* no member: hands its writes over before it is deleted */
    COPY_WEAK_WRITE, /* no copy: a write below the write quorum may just have been acknowledged */
    COPY_STATES
};

enum copy_flag {
    COPY_LEADS = BIT(0), /* and a quorum has confirmed that */
    COPY_FULL = BIT(1),
};

struct copy_report {
    u64 group;
    u32 replica;
    u8 state, flags;
    u8 spare; /* fragments that the weakest chunk is known to have beyond those that a read needs */
    /* A bit for each member, in the order of the group's row in the map of the inventory's epoch. */
    u16 behind;      /* has lacked a write for more than a moment */
    u16 unconfirmed; /* may lack a write that this copy has */
};

struct inventory {
    u64 epoch; /* of the node's cluster map */
    u32 peer_count;
    u32 peers[INVENTORY_PEERS_MAX]; /* the nodes that it is connected to */
    struct reader copies;
};

void inventory_begin(const struct inventory *head, struct buf *out);
void inventory_add(const struct copy_report *copy, struct buf *out);

/* `out` borrows from `bytes`. False: some part is malformed. */
bool inventory_decode(str bytes, struct inventory *out);
bool inventory_next(struct inventory *inventory, struct copy_report *out);
