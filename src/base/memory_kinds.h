/* What a node uses memory for. server/self/memory_budget.c has the rule of each kind. */
#pragma once

enum memory_kind {
    MEMORY_CONNECTIONS, /* requests and replies */
    MEMORY_TRANSFERS,   /* of objects, while they are active */
    MEMORY_PARKED,      /* transfers that wait for their clients */
    MEMORY_FRAGMENTS,   /* that this node reads or writes for transfers */
    MEMORY_WORK,        /* of scripts, queries and other long requests */
    MEMORY_PINNED,      /* replicated state that cannot be evicted */
    MEMORY_LOG,         /* the tails of Raft logs */
    MEMORY_INDEXES,
    MEMORY_ROWS, /* memtables */
    MEMORY_KINDS
};
