/* What a partition keeps. Each sub-struct has one writing file, named beside it. */
#pragma once

#include "base/assert.h"
#include "base/mem.h"
#include "base/mutant.h"
#include "algorithms/clock/pace.h"
#include "replica/machine/cache.h"
#include "replica/machine/feed.h"
#include "replica/machine/outcome.h"
#include "replica/machine/work_memory.h"
#include "replica/part/loss.h"
#include "replica/part/backup.h"
#include "replica/part/reshape.h"
#include "replica/part/session.h"
#include "replica/part/space.h"
#include "replica/part/status.h"

/* Partition-local row kinds: docs/formats/keys.md. */
enum { ROW_MARKER = 1, ROW_SESSION = 2, ROW_MACHINE = 3 };

/* WAL_TRUNC_SUFFIX flag: written when a damaged log was cut back; replay is whole again from here.
 */
enum { TRUNC_REPAIR = 1 };

/* Flags of a saved hard state: docs/formats/wal.md. */
enum { HARD_IMPAIRED = 1, HARD_MEMORY = 2, HARD_VOTES_KEPT = 4, HARD_ACCEPTS = 8 };

/* A FIFO of plain structs, for the queues below; grows, reuses its memory. */
struct fifo {
    u8 *items;
    size_t item_bytes, head, count, cap;
};
void fifo_init(struct fifo *f, size_t item_bytes);
void fifo_done(struct fifo *f);
void *fifo_push(struct fifo *f); /* zeroed place at the end */
void *fifo_push_front(struct fifo *f);
void *fifo_first(struct fifo *f); /* NULL when empty */
void *fifo_at(struct fifo *f, size_t i);
void fifo_pop(struct fifo *f);
void fifo_trim(struct fifo *f); /* when empty: give the memory back */

struct boot_log {               /* boot.c: what replay has found so far */
    struct raft_config *config; /* owned: the members as of the marker */
    struct raft_entry *entries;
    u64 count, cap, start; /* live entries are [start, start + count) */
    u64 bytes;
    struct log_pos before; /* the position before the first entry, when known from a marker */
    u64 reached;           /* by the store's marker, as the log said last; 0: it does not say */
    struct raft_hard_state hard;
    bool saw_hard, saw_anything;
    bool saw_loss;   /* some hard state, not only the latest, was impaired */
    bool damaged;    /* behind a hole: entries are not trusted until a repair mark or a snapshot */
    bool suspect;    /* a hole that no earlier start has dealt with */
    bool lacks_rows; /* the store went back, and the log does not go on from there */
};

struct staged { /* log.c: what a durable LSN will mean */
    u64 lsn;
    struct log_pos pos; /* entries up to here; index 0: none */
    u64 saved_term;
    bool is_save, saved_memory;
};

struct open_commit { /* memory.c */
    u64 upto;
    nanos at; /* the oldest of them was committed */
};

struct held { /* log.c: messages that may leave when everything staged before them is durable */
    u64 lsn;
    struct raft_message message;
};

struct late { /* ahead.c: an answer that waits for this replica's disk */
    u64 upto;
    struct part_answer answer;
    struct cost cost;
    nanos since; /* with a cost */
    struct buf reply;
};

struct pending { /* submit.c: one per proposed index, in order */
    struct part_waiter waiter;
    u64 woken_by; /* the number of the BLOCK that it follows; 0: none */
    u64 tracks;   /* the session under which its client keeps copies; 0: none */
    u64 index, term;
    u32 connection;
    bool wants_cost;
    bool lacked_space; /* when it was proposed */
    nanos queued_at, proposed_at;
};

struct queued { /* submit.c: requests not yet proposed or read */
    struct part_request req;
    u64 target; /* reads: run exactly when this index has been applied */
    u64 ceiling; /* reads: the end of the log at admission; its connection's later writes are beyond */
    u64 next_hlc; /* reads: it has the time of the command after its ceiling (read_time.h); 0: no */
    bool ticked;  /* reads: a TICK was proposed for it */
    u64 read_round;    /* reads: needs this ReadIndex confirmation; 0: the lease is enough */
    bool confirmed;    /* reads: by such a round, not by the lease */
    bool is_long_poll; /* reads: at the last look it waited for a later state */
    u8 query;          /* reads: enum query_state (queries.h) */
    u8 slices;         /* reads: that it has run without a snapshot, while entries waited */
    bool has_yielded;  /* reads: by queries_yield */
    bool was_behind;   /* reads: has waited for a long read */
    bool is_near;      /* reads: a query of follow.c, */
    nanos fresh_at;    /* with follow.fresh_at of its state */
    u64 aside;         /* reads: the machine's number of one that goes on beside writes, */
    u64 now_us;        /* which began at this time */
    u8 fetches;        /* reads: so often fetch.c has asked for its rows, */
    u64 ticket;        /* and the store has given this ticket; 0: none */
    nanos arrived;
    u64 parked_us;        /* when it first had to wait for locks, by the cluster's time */
    bool awaits_key_lock; /* its gateway was told so: key_locks.c */
    u64 since;            /* the machine's: for which transactions it waits (machine_waits) */
};

struct outgoing { /* shipping.c: one snapshot under way to one peer */
    replica_id to;
    node_id node; /* where it goes, once it has begun */
    bool waits;   /* for others to end */
    u64 snap_id, index, index_term;
    struct store_snapshot *snapshot;
    struct buf cursor;
    struct sent_chunk {
        struct buf bytes;
        u64 seq;
        bool last, used;
    } window[4];
    u64 next_seq, acked_seq, acked_bytes;
    bool read_all, has_marker; /* of the chunks so far */
    nanos last_progress, resend_at;
};

struct incoming { /* shipping.c: one snapshot being received */
    replica_id from;
    u64 snap_id, index, index_term, next_seq, term;
    struct store_install *install;
    bool committing;
    bool committed; /* the rows are durable: the log starts again when nothing of it is under way */
    u64 wait_lsn;   /* the commit job starts when the hard state staged before it is durable */
    bool waiting;
};

struct part {
    struct buf told; /* part_tell */
    struct env *env;
    struct store *store;
    struct wal *wal;
    struct raft *raft;
    struct machine *machine;
    struct session_table *sessions;
    struct part_options options;
    struct part_host host;
    struct part_stats stats;
    part_observer_fn observer;
    void *observer_context;
    struct part_loss loss;
    struct raft_actions *scratch; /* without one of the host's */
    err failed;                   /* set once, returned by the next part_turn */
    nanos now;                    /* of this turn */
    bool log_full, disk_full;     /* as the node said; what Raft was told */
    struct part_space space;
    struct { /* part_set_memory_pressure */
        bool delays, refuses;
    } pressure;
    bool is_replay;   /* of an archive: replay.c */
    bool joins;       /* it was added to a running group */
    bool had_entries; /* at its start, of which it has none now: blank it is not */

    struct owner *owner;    /* control.h */
    struct part_flow *flow; /* flow.c; NULL: it has no claims */
    bool has_only_background;

    struct boot_log boot;

    struct { /* log.c */
        struct fifo staged, held;
        u64 durable_seen;
        nanos leader_changed_at; /* 0: it has known no leader since the start */
        bool has_appended;       /* since the latest iteration's apply */
    } log;

    struct { /* ahead.c */
        bool is_on;
        struct fifo answers; /* struct late */
        u64 bytes;
    } ahead;

    struct {       /* deltas.c */
        u64 tick;  /* the index that answers to writes wait for, or DELTAS_PENDING */
        u64 first; /* of the next logged delta; 0: no write has been answered at level 4 */
    } deltas;

    struct { /* apply.c */
        u64 applied, applied_term;
        u64 released; /* by raft: entries up to here are known to be committed */
        u64 target;   /* the same, or further: the end of a partition whose neighbour takes it in */
        u64 reported; /* to raft */
        struct buf reply;
        bool stalled;
        bool was_deferred;
        u64 term;      /* of the entry being applied */
        bool repeated; /* it ran before, and what it changed was told then */
    } apply;

    struct {                   /* work.c: the entry behind `applied` takes longer than a turn */
        struct rcbuf *entry;   /* NULL: none does */
        u64 scanned;           /* the log was searched up to here for what it says of it */
        u64 asked, asked_term; /* what this leader said last */
        struct work_memory memory;
        u64 dirty_before;
        nanos since, told_at;
        u8 why;              /* enum machine_stop: it has to end ... */
        bool exactly;        /* ... and only when it has taken all its steps */
        struct fifo killers; /* struct part_request */
        bool killed;         /* somebody wanted its end, and was told that it takes a while */
        struct buf reply;
        nanos ready_at,
            descheduled;   /* since when it waits for other replicas, and how long in all */
        nanos gives_up_at; /* work_wait; 0: it has not waited since its last step */
        bool is_given_up;  /* nothing is applied until part_settle */
    } work;

    struct {                        /* preempt.c */
        struct preemption *turn;    /* NULL: between turns, or without a fiber */
        struct blocking_read *read; /* until its job is done */
        bool defers;                /* inputs go to the inbox */
        u64 suspensions;
    } preempt;

    struct part_scan *scans; /* scans.c */

    struct {               /* submit.c */
        struct fifo queue; /* struct queued: writes and reads as they came */
        u64 queue_bytes;
        struct fifo pending; /* struct pending */
        struct prng seeds;   /* for the entries this leader stamps */
        const char *held_by; /* the limit that what is queued waits for; NULL: none */
        bool ended_leadership;
    } submit;

    struct {                       /* ticks.c */
        u64 index, us;             /* of the latest TICK that this leader proposed for a time */
        u64 span_index, span_term; /* where this leader's SPAN is */
        u64 loss_noted_term; /* in which this leader has told the machine of accepted losses */
        bool has_past_loss;  /* in that term; the machine may yet want to record it */
        u64 past_loss_index; /* of the TICK that does */
        u64 loss_index;      /* of that TICK; 0: none was needed */
    } ticks;

    struct { /* sweep.c */
        nanos next_at;
        u32 rows; /* to look at */
        u64 tick; /* the latest entry that removes some */
        nanos serving_since;
        bool time_jumped; /* and the machine has not been told */
    } sweep;

    struct {                   /* evict.c */
        struct cache set;      /* bytes_max 0: there is no limit, and nothing else is looked at */
        struct fifo under_way; /* struct evicting */
        u64 freeing;           /* bytes that they free, */
        u64 growing;           /* and of writes under way */
        u64 room;              /* for the next batch of them */
        nanos next_at;
    } evict;

    struct {          /* past.c */
        u64 bound_us; /* that clocks may be apart; 0: they do not matter */
        nanos due_at; /* the next entry may be applied */
        struct keep_past set;
        bool look;       /* whether the log says so */
        u64 index, term; /* of the entry that does, which is under way */
        nanos drop_at;   /* look for what is too old, though nothing is written */
        u64 tick;        /* that drops some */
    } past;

    struct {              /* stamp.c */
        struct pace pace; /* the time of this leader's log */
        u64 last_hlc;     /* latest stamp given or seen in the log */
        u64 ahead_us;     /* as of the log's end, stamps are so far ahead of the time they tell */
        u64 seen_hlc;     /* of the state, since ... */
        nanos seen_at;
        u64 jump_us; /* time that did not pass before ... */
        nanos jumped_at;
        u32 stream_nodes; /* machine/stream_nodes.h */
        bool holds_back;  /* this node's clock is wrong, or its disk stalls */
        nanos resign_at;
    } stamp;

    struct {               /* read.c */
        struct fifo ready; /* struct queued reads in order of target */
        struct fifo waits; /* struct queued WAITs */
        struct fifo aside; /* struct queued reads that rest, and see the state as it was */
        /* struct queued reads that follow a waiting read of `aside` in its pipeline */
        struct fifo behind;
        bool is_in_burst; /* the last turn began a long read, and further reads are due */
        u64 next_round, confirmed_round;
        struct buf reply;
        u64 saw; /* what the latest one saw is of this entry, and of earlier ones */
        /* The read at the front has run in part: it goes on at this time of its own, in this state. */
        bool walking;
        bool walk_follows; /* it is one of follow.c's */
        bool no_more;      /* begin, until part_settle: part_hurry */
        size_t bytes;      /* of answers in this turn */
        nanos long_until;  /* there were long ones lately */
        struct part_waiter walker;
        u64 walk_us, walk_applied;
        u64 time_index;  /* the TICK that confirms the latest next_hlc; new reads wait for it */
        nanos direct_at; /* direct_read.c: the clock reading of the latest one, */
        u64 direct_us;   /* and the log's time then */
    } read;

    struct {                 /* fetch.c */
        struct fifo entries; /* those whose rows were not in memory, in log order */
        u64 looked_at;       /* the latest entry whose rows were asked for */
    } fetch;

    struct {                       /* files.c */
        struct segments *segments; /* NULL: the machine has no files */
        struct fifo parked;        /* struct queued: reads that wait for the disk */
        u64 progress;              /* segments_read_progress when they last ran */
        nanos due_at;              /* the machine's next upkeep */
    } files;
    struct transfers *transfers; /* of batches to and from other replicas; NULL: none */

    struct feed feed; /* what the entry being applied has changed: apply.c */
    bool has_txns;    /* some over several partitions are open: part.c, apply.c */
    struct locked
        *locked; /* locked.c; NULL: no transaction over several partitions was ever here */
    struct key_locks
        *key_locks;          /* key_locks.c; NULL: no locking transaction has asked this leader */
    struct waits *waits;     /* waits.c; NULL: no client waits here */
    struct track *track;     /* track.c; NULL: no client keeps copies */
    struct tracing *tracing; /* tracing.c; NULL: no traced request is under way */
    struct load_sample *load_sample; /* load_sample.c; NULL: the load is below split-load */
    u64 track_sessions;              /* given by this replica: track.c */

    struct {               /* follow.c */
        struct fifo reads; /* struct queued: those that any replica may answer */
        u64 round;         /* the latest asked of the leader */
        bool asking;       /* it is not answered yet */
        bool refresh;      /* one is wanted, though no read waits for it */
        replica_id asked;
        nanos began, ask_again_at; /* of that round, by our clock */
        struct fresh_mark {
            nanos at;        /* all that was acknowledged before it ... */
            u64 index, term; /* ... is at or below this entry */
        } marks[8];          /* answered but not applied yet, oldest first */
        u32 mark_count;
        nanos fresh_at; /* of the newest mark that is applied; 0: none was yet */
        nanos keep_every,
            keep_until; /* stale reads came lately: ask so often without being asked */
    } follow;

    struct { /* checkpoint.c */
        struct store_checkpoint *running;
        struct log_pos running_pos, marker; /* marker: what the store holds durably */
        u64 running_bytes, marker_bytes;    /* raft_log_bytes when they were frozen */
        u64 tail_share;                     /* part_set_tail_share */
        nanos frozen_at, last_at;
        struct timings times;
        bool stopping;
        bool wanted;      /* a write waits for room in the tail */
        u64 wanted_bytes; /* of that write */
        u64 at_least;     /* one of this index or more is wanted: shipping.c */
        u64 forget_to;    /* part_forget_log */
        nanos forget_at;  /* also if a member still lacks those entries */
        bool pressed;     /* the node holds too much in memory */
        bool no_space;    /* the latest one found none */
        nanos retry_at;
        bool held; /* frozen; the job starts when the log on disk reaches as far */
        u64 wait_lsn;
        bool
            tells_loss; /* only the next one has it in the machine's state: boot.c, heal_by_siblings */
    } checkpoint;

    struct {      /* renew.c */
        u64 next; /* to be written again; 0: none is */
        u64 lsn;  /* of the first one */
        struct log_pos last;
    } renew;

    struct { /* memory.c: entries that count before they are on disk */
        bool wanted;
        struct fifo
            open; /* struct open_commit: what was committed, and is not on the disks of a quorum for all we know */
        u64 noted; /* committed up to here is in it, or on disk */
    } memory;

    struct { /* members.c */
        struct {
            replica_id id;
            node_id node;
        } contacts[8]; /* who wrote, and is no member that the log names */
        u32 next_contact;
        struct part_waiter waiter; /* of the change under way */
        bool waiting;
        bool silent; /* this replica's number is another life's */
    } members;

    struct { /* split.c: a child whose rows wait for the next checkpoint; 0: none */
        u64 child, at;
        struct buf rows; /* its local rows: kind:u8 | sub_len:u32 | value_len:u32 | sub | value */
        bool made_here, is_durable;
        bool waits; /* the next entry is a split that cannot be applied yet */
    } split;

    struct {                      /* merge.c */
        struct log_pos frozen_at; /* the right's: nothing of its state changes behind it */
        u64 left;                 /* who takes it in */
        bool absorbed; /* it was, by the left here: it is silent, and goes when that is durable */
        u64 cancelled, cancelled_final, merged,
            merged_final; /* the left's: the latest of each, right and F */
        u64 at;           /* the index of the latest SPLIT or MERGE entry */
        u64 logged;       /* the leader's: a MERGE or a withdrawn FREEZE is in the log up to here */
        nanos refreeze_until; /* writes wait for a withdrawn FREEZE to be requested again */
        u64 planned; /* the right of a MERGE that is logged once `logged` is applied; 0: none */
        struct log_pos planned_final;
        u64 split_done; /* child of the latest SPLIT applied here in this life */
        u64 right;      /* taken in, but not in the store yet */
        nanos since;
        bool waits;      /* apply stands before a MERGE */
        u64 lost_right;  /* then: the right, if its replica here is missing or lacks its FREEZE */
        bool looks_back; /* the state was just loaded */
        u64 asked;
        bool asked_split;
        struct part_waiter waiter;
    } merge;

    struct { /* cut.c */
        enum part_cut_state state;
        nanos until;       /* the hold's end; then when the checkpoint has to be written */
        nanos drain_until; /* nothing new is prepared before */
        nanos pause_until; /* no further entry is applied before; see part_cut_settle */
        u64 id, stamp, index, term;
        u64 lead;               /* stamps are so far ahead of the cluster's time here */
        u64 held_hlc;           /* the log's time when the hold began */
        bool frozen;            /* WRITING: the checkpoint holds exactly what is applied at index */
        struct part_rows *rows; /* WRITING and READY */
    } cut;

    struct { /* position.c */
        u64 id;
        struct log_pos last;
        nanos until; /* no entry beyond `last` is applied before */
        bool leads;
    } hold;

    struct {                 /* catch_up.c */
        struct list loaders; /* struct loader */
        bool is_wanted;      /* Raft has asked for entries: log.c */
        u64 unreadable;      /* the newest entry that could not be read back */
        struct wal_retention retention;
    } catch_up;

    struct {                  /* shipping.c */
        struct outgoing *out; /* owned; RAFT_MEMBERS_MAX of them, or NULL: none yet */
        struct incoming in;
        u64 next_snap_id;
        replica_id catches_up; /* was sent a snapshot last, and needs the log behind it ... */
        nanos catch_up_until;  /* ... until then at most */
    } shipping;
};
