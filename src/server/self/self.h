/* This node, as its parts see it: plain data, which each of them is given instead of the node. Written by the node's
 * own files (boot.c, node.c) and by the functions below; everybody else reads. */
#pragma once

#include "algorithms/events/events.h"
#include "server/self/identity.h"

/* Tags of stream.kind and listener.kind: who an event belongs to. */
enum node_owner {
    NODE_PEER_DIALLED = 1,
    NODE_PEER_ACCEPTED,
    NODE_JOIN,
    NODE_GOSSIP,
    NODE_DOORS, /* and above: the doors, in the order of their table */
};

struct engine_ops;

struct self {
    struct env *env;
    nanos now; /* of this turn; decisions by lease never use it */
    struct node_config config;
    const struct engine_ops *const *engines; /* by enum core_engine: gateway/engine.h */
    struct identity identity;
    struct secrets secrets; /* the cluster's, as far as this node knows them */
    bool had_users;         /* the cluster, when this node last knew: guard.h */
    bool serves_others;     /* without users, other machines too */
    bool is_closed;         /* only --insecure lets other hosts in without credentials */
    bool inherits;          /* a release served them, on this node or on a peer */
    bool users_may_be_old;  /* since the start: no client is judged by the map yet */
    nanos
        busy_after; /* requests behind an entry that takes longer are refused at once: CONFIG SET busy-reply-threshold */
    bool pauses_sweep;    /* part.h */
    struct events events; /* of the cluster: self_event */
    u64 purges;           /* begun since the start: frontends drop what they remember of requests */
    nanos full_until;     /* the disk found no space lately: others should lead */
    bool disk_stalls;     /* the log or another data disk: server/node/disk_monitor.c */
    bool is_low; /* the disk has little more than the working space: server/host/headroom.h */
    struct {     /* the live nodes whose disk is full, this one included */
        node_id ids[NODE_MEMBERS_MAX + 1];
        u32 count;
        nanos since; /* some node has been full, or has refused fragments; 0: none is */
    } full_nodes;
    nanos refuses_chunks_until; /* the disk for fragments was full or failed lately */
    bool
        begins_again; /* the process frees the node and makes it anew: it has learned what only a start can heed */
    struct {
        bool is_set;
        err by; /* OK: `text` says it all */
        char text[256];
    } failure; /* why the node must stop */
};

/* Reads the directory's file `secret`, or makes it of what was given. A cluster founded by one node alone gets one by itself.
 * After an error `problem` holds one sentence. */
MUST_USE err self_open_secrets(struct self *s, char *problem, size_t size);
/* Must other nodes prove that they know it? */
static inline bool self_wants_proofs(const struct self *s)
{
    return s->secrets.agreed.generation != 0;
}

/* The node must stop, for the first reason given. `e` is appended in words; OK: `why` says it all. */
void self_fail(struct self *s, const char *why, err e);

/* A line of the log that the whole cluster should know of: `quorate events`. */
void self_event(struct self *s, enum log_level level, const char *format, ...) PRINTF_LIKE(3, 4);

static inline bool self_knows_full(const struct self *s, node_id node)
{
    for (u32 i = 0; i < s->full_nodes.count; i++)
        if (s->full_nodes.ids[i] == node) return true;
    return false;
}

bool self_is_full(const struct self *s);
bool self_refuses_chunks(const struct self *s);
void self_note_full(struct self *s); /* a write found no space just now */

/* The outcome of writing one of the node's own files. False: it is not written. The disk is full, and the caller
 * tries again later; or it is broken, and the node stops with `why`. */
bool self_saved(struct self *s, err e, const char *why);
