/* Connections between nodes. Each node dials every other one, twice: a protocol channel and a bulk
 * channel (snapshots), so that a heartbeat never waits behind a chunk. A node sends on what it
 * dialled (links.c) and receives on what it accepted (inbound.c). A HELLO in each direction names
 * cluster, node, boot and incarnation (hello.c). */
#pragma once

#include "server/self/self.h"
#include "wire/peer/frame.h"

struct join_reply;
struct lives;
struct peers;

struct peer_handlers { /* calls into the node, within its turn */
    void *context;
    /* The founding replicas here have and had nothing. */
    bool (*is_blank)(void *context);
    /* A frame whose sender, receiver and boots were checked. An error closes the connection. */
    err (*on_frame)(void *context, node_id from, const struct frame *f, str body);
    /* The way to or from a peer broke: what was under way may be lost. */
    void (*on_lost)(void *context, node_id peer, bool restarted);
    /* A peer speaks in another life now. other_disk: its boots do not compare with those before. */
    void (*on_met)(void *context, node_id peer, u32 boot, bool other_disk);
    /* A stranger asks to join: peers_answer_join, any time later. */
    void (*on_join)(void *context, u64 ticket, str body);
    /* A node that was a member once is told that it is none; on_removed: this one was told so. */
    bool (*is_removed)(void *context, node_id node);
    void (*on_removed)(void *context);
    /* A peer calls this node by another cluster's id: is the own id a guess still? on_learned: the
     * peer was found under that id where this node dialled it. */
    bool (*may_learn)(void *context, node_id from, bool is_blank);
    void (*on_learned)(void *context, const u8 cluster_id[16]);
    /* Does this life follow those that a peer remembers of this node? Else it is told nothing. */
    bool (*is_latest)(void *context, node_id peer, const struct past *past);
    /* Is a new secret of the cluster taken from this node? NULL: from all. */
    bool (*may_renew)(void *context, node_id node);
    /* Who dialled this node was not let in. NULL: nobody wants to know. */
    void (*on_refused)(void *context, const char *why, const char *from);
    /* A node that asked this one to join is a member now. NULL: likewise. */
    void (*on_admitted)(void *context, node_id node, const char *from);
};

struct peers *peers_new(struct self *self, const struct peer_handlers *h);
/* Listens, and dials from the next turn on. After an error `problem` holds one sentence. */
MUST_USE err peers_open(struct peers *p, char *problem, size_t problem_size);
void peers_free(struct peers *p);

/* The members of the cluster, this node too or not. Connections to others end; a changed address is
 * dialled anew. */
void peers_set(struct peers *p, const struct node_member *members, u32 count);

void peers_on_event(struct peers *p, const struct env_event *ev);
void peers_turn(struct peers *p); /* dial, parse, time out */
void peers_flush(struct peers *p);
nanos peers_deadline(const struct peers *p);

/* Begin a frame to a peer; append its body; peers_end.
 *
 *   f->dst_boot   not 0: only if the peer is still in that life
 *   may_drop      traffic that repairs itself: refused early, so that it never fills the queue
 *
 * NULL: the peer is not connected, or its queue is full. */
struct buf *peers_begin(struct peers *p, node_id to, const struct frame *f, bool may_drop);
void peers_end(struct peers *p);

void peers_send_status(struct peers *p, const struct status *s, u64 map_epoch);
/* Nothing happens if the stranger has gone. */
void peers_answer_join(struct peers *p, u64 ticket, const struct join_reply *r);

/* ---- what is known of a peer ---- */

/* Both directions work, so a request to the peer can be answered. */
bool peers_is_connected(const struct peers *p, node_id to);
/* The connected ones that serve this level, which may be sent its frames. */
u32 peers_connected(const struct peers *p, u32 level, node_id out[NODE_MEMBERS_MAX]);
size_t peers_queued(const struct peers *p, node_id to); /* bytes on the way that answers take */
/* Since it was last heard. NANOS_NEVER: never, or not connected. */
nanos peers_silence(const struct peers *p, node_id of);
/* The latest time at which a node that is now disconnected or removed may have sent this node a frame. */
nanos peers_last_departure(const struct peers *p);
/* How surprising that silence is (phi/phi.h): above PHI_GONE it is not there for all one can tell. To choose whom to ask first, and
 * whom to pass by where a stand-in may do; never for votes or membership. */
double peers_phi(const struct peers *p, node_id of);
/* The 16 bytes of a peer or of this node. NULL for a peer that has sent no hello yet. */
const u8 *peers_incarnation(const struct peers *p, node_id of);
/* The highest level that the node serves: frames to it may have what it brought. 0: not met. */
u32 peers_level(const struct peers *p, node_id of);
u64 peers_marks(const struct peers *p, node_id of);     /* of its latest STATUS */
u32 peers_map_epoch(const struct peers *p, node_id of); /* likewise: the low half; 0: unknown */

bool peers_all_blank(const struct peers *p); /* every other member has said its log is empty */
struct lives *peers_lives(struct peers *p);  /* what this node remembers of the others */

#define PEER_OTHER_CLUSTER "another cluster id"
#define PEER_OTHER_SECRET  "it does not know this cluster's secret"
#define PEER_UNGUARDED                                                                             \
    "it connects from another machine, and this node has no cluster secret: give all nodes the "   \
    "same --cluster-secret-file, or use --insecure on a trusted network"
#define PEER_UNPROVEN "its version is too old to prove that it knows the cluster's secret"
struct peer_view {
    node_id id;
    bool alive;
    nanos silent; /* since it was last heard; if never, since this node's start */
    u32 boot;
    u32 map_epoch;             /* the low half of its map's epoch */
    const struct hello *hello; /* its latest, borrowed for the turn; NULL: not met */
    struct status status;      /* the latest heard */
    u64 other_value_max;       /* not 0: refused, because its --value-max is this and not ours */
    const char *refused;       /* why its HELLO was, since it last fitted; NULL: it was not */
    bool refuses;              /* it took the connection, and closed it at this node's HELLO */
};
u32 peers_view(const struct peers *p, struct peer_view *out, u32 max);
/* Appends the members that this node does not hear, each with the reason as far as it is known;
 * nothing if it hears all. missing.c. */
void peers_say_missing(const struct peers *p, const char *between, struct buf *out);
const struct node_config *peers_config(const struct peers *p);

struct peers_stats {
    u64 frames_in, frames_out, bytes_in, bytes_bulk;
    u64 dropped_full, dropped_repairable, dropped_stale, bad_frames, connects, refused;
};
/* A new secret, which all members get from this node; the one before counts until they have it. ERR_STALE: some lack the
 * newest one still. */
MUST_USE err peers_roll_secret(struct peers *p);
/* Does the newest secret count alone, once all have it? Not while nodes may go back to a program of level 1. */
void peers_agree(struct peers *p, bool may);
bool peers_has_secret(const struct peers *p, node_id of); /* the newest */
/* Appends the cause and the remedy while other hosts can connect as members without proof. Appends
 * nothing in an open cluster without a secret, which has the warning about anonymous clients. */
void peers_say_unproven(const struct peers *p, struct buf *out);

const struct peers_stats *peers_stats(const struct peers *p);

struct peers_queues { /* bytes that wait to be sent to one node: at most, and on the fullest way */
    u64 bytes_max, repairable_bytes_max, fullest;
};
void peers_queues(const struct peers *p, struct peers_queues *out);
