/* Frames between nodes: a 64-byte header that names sender and receiver, their boots and the
 * partition, then a body. Both carry checksums. docs/formats/peer.md. */
#pragma once

#include "base/buf.h"
#include "base/err.h"
#include "base/trace.h"
#include "wire/peer/listeners.h"

#define FRAME_HEADER_BYTES 64
#define FRAME_VERSION      2

enum frame_type {
    FRAME_HELLO = 1,
    FRAME_STATUS = 2,
    FRAME_RAFT = 3, /* body: raft_message_encode */
    FRAME_FORWARD = 4,
    FRAME_FORWARD_REPLY = 5,
    FRAME_SNAPSHOT_CHUNK = 6,
    FRAME_SNAPSHOT_ACK = 7,
    FRAME_JOIN = 8, /* wire/peer/join.h: in place of HELLO */
    FRAME_JOIN_REPLY = 9,
    FRAME_MAP_PULL = 10, /* wire/peer/map.h, from here on */
    FRAME_MAP = 11,
    FRAME_REPORT = 12,
    FRAME_TRANSFER = 13, /* part; body: replica:u32 that is to lead it */
    FRAME_MIDDLE = 14,   /* part; body: a key that halves it, for who leads the core */
    FRAME_DOORS = 15,    /* JOIN's body: what a member says of itself, while the map has another address of it. Level 2 */
    FRAME_PING = 16, /* support between nodes: live/live.h */
    FRAME_PONG = 17,
    FRAME_READ_INDEX = 18, /* replica -> its leader; req: the round. Body empty */
    FRAME_READ_INDEX_REPLY = 19,
    FRAME_CLOCK = 20, /* what does your wall clock say? server/host/walltime.h. Level 2 */
    FRAME_CLOCK_REPLY = 21,
    FRAME_LISTENS = 22, /* messages between clients, from here on: wire/peer/messages.h. Level 2 */
    FRAME_LISTENS_REPLY = 23,
    FRAME_PUBLISH = 24,
    FRAME_CHANNELS = 25,
    FRAME_MESSAGES_REPLY = 26, /* of PUBLISH and CHANNELS */
    FRAME_CHALLENGE = 27,   /* wire/peer/proof.h, from here on: behind HELLO or JOIN. Level 2 */
    FRAME_PROOF = 28,
    FRAME_PROVED = 29,
    FRAME_SECRET_HAVE = 30, /* req: the generation of the sender's newest secret; part: its id */
    FRAME_SECRET_GIVE = 31, /* a newer one */
    FRAME_TELL = 32, /* what does your admin door answer to this path? Level 2 */
    FRAME_TOLD = 33,
    FRAME_GOSSIP = 34, /* swim/swim.h, where no packet by UDP gets through. Level 2 */
    FRAME_DUTY = 35,   /* wire/peer/duty.h. Level 2 */
    FRAME_DUTY_REPLY = 36,
    FRAME_EVENTS_HAVE = 37, /* events/events.h. Level 2 */
    FRAME_EVENTS = 38,
    FRAME_ENGINE = 39, /* part; body: a frame of src/model/ledger/frames.h, or of engine/ledger/ledgers_internal.h. Level 2 */
    FRAME_RECORDS_REQUEST = 40, /* wire/peer/records.h. Level 3 */
    FRAME_RECORDS = 41,
    FRAME_CHUNK_REQUEST = 42, /* server/objects/message.h; req: the number of the call. Level 3 */
    FRAME_CHUNK_REPLY = 43,
    FRAME_TRACE = 44, /* leader -> follower, before the APPEND of a traced entry. Level 3 */
    FRAME_ADDRESSES = 45, /* server/peers/discovery.c. Level 4 */
    FRAME_DEGRADED = 46,  /* server/peers/degraded.h. Level 4 */
    FRAME_DISKS = 47,     /* wire/peer/map.h. Level 4 */
    FRAME_USAGE = 48, /* likewise */
};

/* Before the two sides believe each other. */
static inline bool frame_is_greeting(u16 type) { return type == FRAME_HELLO || (type >= FRAME_CHALLENGE && type <= FRAME_PROVED); }

struct frame {
    u16 type;
    u64 part;
    u32 src_node, src_boot, dst_node, dst_boot; /* dst_boot 0: not known yet (HELLO) */
    u32 src_repl, dst_repl;
    u64 req; /* HELLO: the sender's value limit. STATUS: enum status_mark. RAFT: its mileage */
    u32 deadline_ms, map_epoch; /* HELLO: deadline_ms is the sender's life */
    u32 clock; /* the sender's: events/events.h. STATUS has it in place of a replica, others in place of an epoch */
    bool is_vote;      /* not on the wire: a request for a vote, or its answer */
    bool may_overtake; /* not on the wire: small, and its order among other frames does not matter */
};

/* Begin a frame at the end of out; append the body; frame_end fills in length and checksums.
 * Returns the place to hand to frame_end. */
size_t frame_begin(struct buf *out, const struct frame *f);
void frame_end(struct buf *out, size_t place);

enum frame_status { FRAME_INCOMPLETE, FRAME_READY, FRAME_BAD };

/* One frame from the front of input; body is borrowed. bytes_max bounds header + body. */
enum frame_status frame_parse(str input, size_t bytes_max, struct frame *out, str *body,
                              size_t *consumed);

/* What a node remembers of another one's directory, as that one said it. */
struct past {
    u32 boot, map_epoch; /* of its latest start; the low half of its map's */
    u64 mileage;         /* how far its log had come: wal_mileage */
};

#define HELLO_LISTENERS_BYTES_MAX 4200

/* HELLO: the first frame in each direction of a connection. */
struct hello {
    u8 cluster_id[16], incarnation[16];
    u32 version_min, version_max;
    u8 channel; /* 0 protocol, 1 bulk, 2 control */
    bool blank; /* my log is and was empty */
    u16 redis_port, admin_port;
    u64 pid;
    u16 listeners_bytes; /* 0: it has no list, as from and to nodes below level 3 */
    u8 listeners[HELLO_LISTENERS_BYTES_MAX]; /* encoded, so that a HELLO can be copied */
};
void hello_set_listeners(struct hello *h, const struct listeners *l);
bool hello_listeners(const struct hello *h, struct listeners *out); /* borrows; false: no list */
void hello_encode(const struct hello *h, struct buf *out);
MUST_USE err hello_decode(str body, struct hello *out);

/* Said in the header, where a node that does not know them does not look. */
enum status_mark {
    STATUS_DISK_FULL = BIT(0), /* it found no space: others should lead */
    STATUS_CLOCK_WRONG = BIT(1), /* the same for its wall clock's sake */
    STATUS_DISK_SLOW = BIT(2),   /* its log's writes were late: it should be given no leadership */
    STATUS_CLOSED = BIT(3),      /* it inherits no anonymous access: server/self/guard.h */
    STATUS_INHERITS = BIT(4),    /* it does; a node that does not know yet sends neither */
    STATUS_REFUSES_CHUNKS = BIT(5), /* its disk for fragments is full or fails */
    STATUS_DAMAGED = BIT(6),        /* a file of its store is damaged, or the repair is under way */
    STATUS_FENCE_UNSAVED = BIT(7),  /* its map fences one of its replicas, and its saved map does not */
    STATUS_CONTENDED = BIT(8),      /* two or more tenants are active there, */
    STATUS_HIGH_ACTIVE = BIT(9),    /* and one of them has high priority */
};

struct status { /* what a node tells the others of itself, several times a second */
    u32 role, leader;
    u64 pid, term, commit, applied;
    u16 redis_port;
    bool blank;
    u64 marks; /* enum status_mark; not in the body */
    u64 mileage; /* nor is this: the header's `part` */
};
void status_encode(const struct status *s, struct buf *out);
MUST_USE err status_decode(str body, struct status *out);

struct forward { /* a client's command on its way to the leader */
    u8 kind;     /* enum part_kind */
    bool wants_cost;
    u64 level;   /* of a read: level_to_u64 */
    u64 floor;   /* a hybrid time: the state must not be older; 0: any */
    u64 after;   /* the connection's latest write under way; 0: none */
    u64 index;
    u32 replicas;
    str entry;
    const struct trace_context *trace; /* borrowed; NULL: none. Level 3 */
};
void forward_encode(const struct forward *f, struct buf *out);
MUST_USE err forward_decode(str body, struct forward *out);

struct traced_entry { /* FRAME_TRACE */
    u64 term, index;
    struct trace_context context;
};
void traced_entry_encode(const struct traced_entry *t, struct buf *out);
MUST_USE err traced_entry_decode(str body, struct traced_entry *out);

struct forward_reply {
    u8 status; /* enum part_status */
    u32 leader;
    u64 index;
    u64 hlc;  /* of the state that answered */
    str cost; /* cost_encode; empty: not asked for */
    str reply;
};
void forward_reply_encode(const struct forward_reply *f, struct buf *out);
MUST_USE err forward_reply_decode(str body, struct forward_reply *out);

struct read_index_reply { /* of the round in req */
    bool refused;
    u64 index, term; /* all that was acknowledged before the round began is at or below this entry, which is committed */
};
void read_index_reply_encode(const struct read_index_reply *r, struct buf *out);
MUST_USE err read_index_reply_decode(str body, struct read_index_reply *out);

struct ping { /* and PONG, which alone has what follows the lease */
    nanos sent_at, lease;
    u32 withdrawn;
    nanos clock; /* 0: not said, as by and to nodes of level 1 */
};
void ping_encode(const struct ping *p, struct buf *out);
MUST_USE err ping_decode(str body, struct ping *out);
void pong_encode(const struct ping *p, struct buf *out);
MUST_USE err pong_decode(str body, struct ping *out);

struct clock_frame { /* of both */
    nanos asked_at; /* by the clock of who asks; echoed */
    u64 wall_us;    /* the answer; 0 in the question */
};
void clock_frame_encode(const struct clock_frame *c, struct buf *out);
MUST_USE err clock_frame_decode(str body, struct clock_frame *out);

struct snapshot_chunk {
    u64 term, snap_id, index, index_term, seq; /* chunks of a snapshot count from 0 */
    bool last;
    str rows; /* store_snapshot_chunk's bytes */
};
void snapshot_chunk_encode(const struct snapshot_chunk *c, struct buf *out);
MUST_USE err snapshot_chunk_decode(str body, struct snapshot_chunk *out);

enum snapshot_ack_status { SNAPSHOT_WANT = 0, SNAPSHOT_INSTALLED = 1, SNAPSHOT_REFUSED = 2 };
struct snapshot_ack {
    u64 term, snap_id, next_seq;
    u8 status;
};
void snapshot_ack_encode(const struct snapshot_ack *a, struct buf *out);
MUST_USE err snapshot_ack_decode(str body, struct snapshot_ack *out);
