/* A partition: one Raft group's replica here, its state machine, sessions and waiting lists, joined
 * to the write-ahead log and the store. It carries out what Raft decides, in Raft's order
 * (raft/raft.h); all answers leave through one function after the entry is applied.
 *
 * Three watermarks hold at every change: marker <= durable, applied <= min(commit, counted), and an
 * answer is given only for what is applied. Counted is durable, unless memory is enough
 * (part_set_memory).
 *
 * Here: boot, requests, turns. reshape.h: splits and merges. backup.h: cuts. status.h: how it is.
 */
#pragma once

#include "base/list.h"
#include "algorithms/consistency/cost.h"
#include "algorithms/live/live.h"
#include "replica/machine/machine.h"
#include "algorithms/raft/raft.h"
#include "storage/store/store.h"
#include "storage/wal/wal.h"
#include "wire/peer/frame.h"

struct feed;
struct part;
struct segment_pool;
struct segments;

/* ---- requests and answers ---- */

struct part_waiter { /* a gateway's request, here or on another node, that waits for its answer */
    node_id node;
    u32 boot;
    u64 number; /* 0: nobody */
};

enum part_kind {
    PART_WRITE = 1,
    PART_READ,
    PART_VERSIONS,
    PART_WAIT,
    PART_BLOCK, /* the entry found nothing: answered PART_WOKEN when it would find something (waits.c) */
    PART_UNBLOCK, /* who waited under the number in `from` does not any more; never answered */
    PART_TRACK,   /* clients of the asking node keep copies of values: track.c */
    PART_INDEX,   /* a replica's, inside */
};

enum part_status {
    PART_DONE = 0,     /* reply holds the answer */
    PART_NOT_LEADER,   /* certainly not logged here; ask `leader` */
    PART_EXPIRED,      /* certainly not logged: its deadline passed while it queued */
    PART_OVERLOADED,   /* certainly not logged: a limit is reached */
    PART_DISK_FULL,    /* certainly not logged: read-only until space returns */
    PART_OUT_OF_ORDER, /* not done: the connection's earlier write has not run yet */
    PART_LOST, /* was in this leader's log, and leadership ended before it was applied: unknown */
    PART_REFUSED, /* not done: it cannot be done so, or not now; reply says why */
    /* This try was certainly not done: these keys are another partition's by now, or are on their
     * way to one (a merge). Look at the map again and send it there; if the map still names this
     * partition, wait a little and ask here again.
     *
     *   all tries were answered   it becomes a new request there, with a number of that
     *                             partition's gateway
     *   one is of unknown outcome (PART_LOST, or no answer): it keeps its session and number; the
     *                             other partition has the sessions of this one and knows whether
     *                             it ran */
    PART_WRONG_PLACE,
    /* The reply is an outcome (machine/outcome.h). */
    PART_STALE, /* a stale:MS read: the state here is older, or nobody knows how old */
    PART_TOLD,  /* as PART_DONE, but what came of it is no reply of the machine */
    PART_WOKEN, /* a BLOCK: there is something; place:u32 of its subject. Take it within a second */
    PART_AT_WORK, /* no answer: it is in the log, and what is applied before it, or it, takes long */
    PART_BUSY,    /* certainly not logged, for the same reason; the reply is the outcome */
    /* A TRACK: news (wire/peer/track.h) of the session in `index`; 0: what the asker had is void, it begins anew. */
    PART_TRACKED,
    PART_NO_MEMORY, /* certainly not logged: a limit of memory is reached, and no key may go (evict.c) */
    PART_SPREAD, /* no answer yet, and to this node alone: what is to be spread (machine/spread.h) while the log is written (ahead.c) */
};

struct part_answer {
    u64 part;
    struct part_waiter to;
    enum part_status status;
    node_id leader;
    u64 index;
    u64 hlc; /* of the state as of the answer: who has seen this sees nothing older */
    const struct cost *cost; /* borrowed for the call; NULL: not asked for */
    str reply;               /* borrowed for the call */
    bool needs_residency;    /* copied from the request of a read */
};

struct part_request {
    enum part_kind kind;
    struct part_waiter from;
    struct rcbuf *entry; /* a reference that the partition takes over; NULL for WAIT */
    u64 after; /* READ, VERSIONS: the connection's latest write under way: see it and nothing later */
    nanos deadline;
    u64 index; /* WAIT. BLOCK: the ticket. WRITE: the number of the BLOCK that woke it; 0: none did */
    union {
        u32 replicas;   /* WAIT; INDEX: the replica that asks */
        u32 connection; /* WRITE, READ, VERSIONS: its gateway's number for the connection; 0: none */
    };
    struct level level; /* READ; another replica than the leader is asked if !level_is_leaders() */
    u64 floor;          /* READ: a state with a lower hlc does not do; 0: any does */
    u64 tracks; /* READ, WRITE: its client keeps copies of what it reads, under this session; 0: it does not */
    bool wants_cost;
    bool needs_residency; /* the host must check again at the answer that the asker may get data */
};

/* Answers a lease read of a COMMAND at once, if the read is short and its rows are in memory. `now` must be a clock reading
 * from after the request arrived. False: nothing was appended, and the read has to be submitted. */
bool part_read_direct(struct part *p, const struct entry *e, nanos now, struct buf *out);

void part_submit(struct part *p, struct part_request *req);
/* The request that this waiter submits next, with `wants_cost`, is traced (tracing.c). */
struct part_trace {
    struct part_waiter from;
    struct trace_context context;
    bool is_write;
};
void part_trace(struct part *p, const struct part_trace *t);
/* `index` of a WRITE that would block if it found nothing. The leader may then say so, by its state and without the log:
 * PART_TOLD, OUTCOME_OK, `number` is the ticket. From level 3 on, `bound` may be 1 + the place of a key: an element of it is
 * reserved, as if a BLOCK with this request's number had been woken. */
#define PART_WOULD_BLOCK     UINT64_MAX
#define PART_WAITS_BYTES_MAX (32 * MIB) /* what all BLOCKs of a partition may take */
#define PART_HELD_BYTES_MAX                                                                        \
    (16 * MIB) /* answers that wait until clients have dropped copies; then nothing is applied */

/* The session of this node's own clients, which may believe in copies only while the leader's lease holds. */
bool part_has_session(const struct part *p, u64 session);

/* What has kept it busy for longer than `busy_after`: "script" and the like; NULL: nothing. */
const char *part_is_busy(const struct part *p);

/* Is there something in this entry that only a newer program knows? Then what, by name: newer.c. */
#define PART_NEWER_TEXT_MAX 100
bool part_is_newer(const struct part *p, str entry, char what[PART_NEWER_TEXT_MAX]);

/* ---- what the partition asks of its node; what is optional may be NULL ---- */

struct part_host {
    void *context;
    void (*answer)(void *context, const struct part_answer *a);
    void (*log)(void *context, enum log_level level, const char *line);
    /* One for all partitions of a thread, NULL to begin; its owner frees it. */
    struct raft_actions **scratch;
    struct preemption **spare_preemption; /* likewise. Optional: turns are never suspended */
    struct segment_pool *segment_pool;    /* needed for machines with files */

    /* Room and place for one frame to a peer: append the body, then peer_end. NULL: not connected
     * or its queue is full, the frame is dropped (Raft repairs that). */
    struct buf *(*peer_begin)(void *context, node_id to, const struct frame *f);
    void (*peer_end)(void *context);
    /* The incarnation of a node's directory, as it said itself; NULL: not known. Optional. */
    const u8 *(*incarnation)(void *context, node_id node);

    /* May a snapshot or a catch-up from disk to this node begin? It counts until `shipped`. Optional: always. */
    bool (*ship)(void *context, node_id to);
    void (*shipped)(void *context, node_id to);
    /* Is there still somebody for the answer to a read, and a way for a long one? Else it does not
     * run, and nobody misses it, or the way is told to be full. Asked behind long answers only.
     * Optional: always. */
    bool (*wants)(void *context, u64 part, const struct part_waiter *to);

    /* Splits and merges (reshape.h). Optional, all: this host does neither. None of them may free a
     * part or take its turn inside the call: note it, and do it when the turn has returned. */
    struct part *(*replica)(void *context, u64 part); /* another partition's here; NULL: none */
    void (*born)(void *context, struct part *parent, u64 child);
    void (*gone)(void *context, u64 part);
    void (*wake)(void *context, u64 part); /* that replica here has something to do: a turn, soon */

    /* Support between nodes. Optional, all: every group has its own heartbeats. */
    struct live_support (*support_from)(void *context, node_id node);
    u64 (*support_given)(void *context, node_id node);
    /* live_silence: what leaders there count on; 0: answer them nothing. */
    nanos (*silence)(void *context, node_id node);

    /* The cluster's time in microseconds; 0: not known yet, and nothing is stamped. *exact: it is
     * not only the least that it can be, as past_us is past. Optional: the env's wall clock. */
    u64 (*time_us)(void *context, u64 past_us, bool *exact);
    /* How far another node may take the time to be from ours (clock/judge.h). Optional: no further. */
    u64 (*clock_error_us)(void *context);
    /* A node whose wall clock is wrong should lead nothing while another can. Optional: none is. */
    bool (*clock_is_wrong)(void *context, node_id node);
    /* Of this node: it should hand leadership over. Of another one: that would be no better. Optional: no disk is. */
    bool (*disk_is_slow)(void *context, node_id node);

    /* What an entry did to keys, before its answer: FEED_NOTICE events among others. Each entry is told by the leader that
     * wrote it, or by nobody. Optional: nobody is told. */
    void (*notices)(void *context, u64 part, const struct feed *feed);

    /* A span of a traced request has ended. Optional: nothing is traced. */
    void (*span)(void *context, const struct trace_span *s);

    /* This replica leads, and transactions over several partitions are open here: somebody has to see to their end. Optional. */
    void (*on_txns)(void *context, u64 part);

    /* The cluster's level, which never falls: what a later one brought may not enter a log or a
     * store that others read (docs/formats/levels.md). Optional: the newest. */
    u32 (*level)(void *context);
    /* Behind an entry that takes longer requests are refused at once, not when their time is up. Optional. */
    nanos (*busy_after)(void *context);
    /* DEBUG SET-ACTIVE-EXPIRE 0: leaders here do not look for expired keys. Optional: they do. */
    bool (*pauses_sweep)(void *context);
    /* Does this node have every replica that the map wants here? While the log is doubtful one that
     * comes is impaired as well: it may have been here before, and voted. Optional: always. */
    bool (*has_all_replicas)(void *context);
    /* Does this thread have all replicas of this node now, as who looks at what others have must? False: soon; ask again. Optional: always. */
    bool (*gathered)(void *context);
};

/* ---- boot ---- */

struct part_options {
    u64 id;
    node_id self;
    u32 boot;
    struct raft_options raft;
    replica_id replica; /* which one this is; 0: a founding member, its number is its node's */
    u8 incarnation[16]; /* of this node's directory */
    /* Borrowed by part_new: who founded the group. NULL or none: this replica was added later. */
    const struct raft_config *members;
    /* The owner vouches that this replica has never run, so that an empty log is no lost one: it
     * made no promise. */
    bool fresh;
    /* Others have logs of their own: they count on nothing that this one promised, and bring it what it lacks. */
    bool has_siblings;
    bool refills; /* it may have been on another disk */
    /* Nobody can refill this replica, and an operator goes on with what is left of it. */
    bool accepts_loss;
    bool has_lost_rows; /* perhaps: of those that are there it takes stock */
    /* Of a new partition: its slots, which its first leader writes into the log before anything
     * else, so that all replicas know them, also those that come later. slot_last 0: all. */
    u16 slot_first, slot_last;
    /* tail kept for slow followers after a checkpoint; at six times that the next one is due */
    u64 log_bytes_keep;
    u64 catch_up_bytes_min; /* from this size on, followers catch up from the log on disk; 0: never */
    size_t snapshot_chunk_bytes;
    u64 checkpoint_dirty_bytes;
    nanos checkpoint_every;
    u64 dirty_bytes_max;  /* apply waits above it */
    u64 wal_bytes_max;    /* checkpoint when the log is this long */
    u64 queue_bytes_max;  /* requests waiting to be proposed */
    u64 entry_bytes_max;  /* that the log takes: a longer write is refused; 0: none is */
    nanos entry_time_max; /* an entry that takes longer ends without effect; 0: none does */
};

/* In this order:
 *
 *   part_new                          loads the store's marker; the machine becomes the
 *                                     partition's, whatever is returned
 *   part_on_replay, part_on_damage    wal_open's callbacks
 *   part_boot                         starts Raft; then, after all replicas, wal_accept_damage */
MUST_USE err part_new(struct env *env, struct store *store, struct machine *machine,
                      const struct part_options *options, const struct part_host *host,
                      struct part **out);
void part_on_replay(void *part, const struct wal_replayed *r);
void part_on_damage(void *part, const struct wal_damage *d);
MUST_USE err part_boot(struct part *p, struct wal *wal);
void part_free(struct part *p);
bool part_may_be_freed(const struct part *p); /* no job of it is under way: the node can go on */

/* ---- where it runs ---- */

/* From now on with this env, host and log, perhaps in another thread. What it waits for in the log is there by `lsn`. Jobs of it may be
 * under way: part_on_job is called where it runs then. */
void part_settle(struct part *p, struct env *env, const struct part_host *host, struct wal *wal,
                 u64 lsn);
bool part_may_settle(const struct part *p); /* nothing of it rests in the middle */
void part_hurry(
    struct part *
        p); /* soon: long reads may be under way all the time, so none begins until it has settled */
bool part_meets_others(
    const struct part *p); /* it is, or may soon be, about replicas of other partitions here */
bool part_is_by_itself(
    const struct part *p); /* nor about clients with copies, a backup or a snapshot */

/* The members as the marker of a store without a partition says them. False: there is none, or it
 * cannot be read. */
bool part_stored_members(struct store *store, struct raft_config *out);

u64 part_id(const struct part *p);
const struct part_options *part_options(const struct part *p);
struct raft *part_raft(struct part *p);
struct machine *part_machine(struct part *p);
struct store *part_store(struct part *p);
struct segments *part_segments(const struct part *p); /* NULL: its machine has no files */

/* ---- turns and events ---- */

/* The partition's share of a turn: durable log, proposals, apply, reads, checkpoints, snapshots.
 * *more: call again soon. An err is final: the node must stop. */
MUST_USE err part_turn(struct part *p, bool *more);
nanos part_deadline(const struct part *p);
bool part_waits_for_log(const struct part *p); /* a turn's work comes when more of it is durable */

/* One peer frame whose destination is this partition. ERR_MALFORMED: close the connection. */
MUST_USE err part_on_frame(struct part *p, node_id from, const struct frame *f, str body);
void part_on_peer_lost(struct part *p, node_id peer, bool restarted);
/* Support between that node and this one was withdrawn, ended or came back. False: nothing to this
 * group. */
bool part_on_support(struct part *p, node_id node);
void part_on_founding(struct part *p);
void part_on_disk_full(struct part *p, bool full);             /* the log's */
MUST_USE err part_on_job(struct part *p, struct env_job *job); /* job->owner is the partition */

/* ---- what its node asks of it ---- */

/* Change the members of the group to `target` (raft.h: raft_change_check); answered when the change
 * is committed, or why it was refused, in plain text. PART_LOST: leadership ended on the way. */
#define PART_CHANGE_TEXT_MAX 160
void part_change_members(struct part *p, const struct raft_config *target,
                         const struct part_waiter *from);
/* What that would come to now, without doing it: why not, and the sentence for it. */
enum raft_change_reason part_change_check(struct part *p, const struct raft_config *target,
                                          char text[PART_CHANGE_TEXT_MAX]);

void part_transfer(struct part *p, replica_id to); /* leadership, if that one can take it */
void part_resign(struct part *p);                  /* to any other, before a clean stop */
/* A checkpoint soon, though none is due: all partitions together hold too much. */
void part_checkpoint(struct part *p);
/* Checkpoint the entries up to `index`, which are applied, and never send them to a member again. */
void part_forget_log(struct part *p, u64 index);
bool part_has_forgotten_log(const struct part *p); /* as far as that has asked */
bool part_files_are_checkpointed(
    const struct part *p); /* a start would find its present segment files */
/* The node's log tails have one budget. A replica demands its tail, or half of what its next start would read into memory if that is
 * more. With a share it checkpoints and compacts as if that were its tail_bytes_max, and takes no writes beyond twice the share. */
u64 part_tail_demand(const struct part *p);
void part_set_tail_share(struct part *p, u64 bytes);
/* A clean stop: checkpoint what is applied; true when done. */
bool part_stopping(struct part *p);

/* Entries count when a majority has them in memory, from when the hard state that says so is
 * durable; or on disk again (memory.c). Never for the cluster's metadata. May be repeated. */
void part_set_memory(struct part *p, bool memory);
/* Entries are applied before they are on this replica's disk, and who asked is told when they are (ahead.c): where others have logs of their own. May
 * be repeated. */
void part_set_ahead(struct part *p, bool ahead);
/* A limit of memory, for all replicas of the group alike (evict.c). May be repeated. */
struct cache;
void part_set_cache(struct part *p, const struct cache *set);

/* How much is kept of what was, on all replicas alike (past.c). May be repeated. */
struct keep_past;
void part_keep_past(struct part *p, const struct keep_past *set);

/* What an entry did is seen by nobody before its stamp is past for every node, if their clocks are no further apart than this; 0: at once. So what
 * is written later, in whichever partition, has a later stamp. May be repeated. */
void part_set_clock_bound(struct part *p, u64 bound_us);
/* This node's clock may be further off than that: it takes no writes for such a partition. */
bool part_clock_is_unsafe(const struct part *p);

/* Have clients be told what happens to keys. May be repeated. */
void part_set_notices(struct part *p, bool on);
/* What it stamps into its entries while it leads: machine/stream_nodes.h. */
void part_set_stream_nodes(struct part *p, u32 packed);
/* An operator accepts the loss of what only crashed replicas had in memory: this replica asks for
 * leadership, and raft_recovery_status(part_raft(p)) says how it goes.
 *
 *   ERR_STALE     there is a leader
 *   ERR_INVALID   this one cannot */
MUST_USE err part_recover(struct part *p);
