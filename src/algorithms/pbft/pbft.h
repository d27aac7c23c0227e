/* PBFT as a pure core: events in, actions out, one entrance (pbft_step). 3f + 1 members agree on the order of batches while up to f of
 * them do anything: lie, be silent, speak as two. No clock, socket, malloc or disk, and no signatures: the host checks them, and gives in
 * only what its sender did say, and claims of a VIEW_CHANGE only with their proofs. Source: Castro and Liskov, *Practical Byzantine Fault
 * Tolerance* (OSDI 1999; § numbers are Castro's thesis, 2001); against slow primaries Clement et al., *Making BFT Systems Tolerate
 * Byzantine Faults* (NSDI 2009).
 *
 * The host carries actions out from top to bottom and does no thinking:
 *
 *   pbft_step(p, &event, &out);
 *   1 send out.send                             may leave at once
 *   2 stage out.records, then out.save (if set), in the log
 *   3 hold out.send_after_save until everything staged so far is durable; then they leave, and those to PBFT_ALL come back to us, too: a
 *     vote of our own counts when no power cut can take it back
 *   4 run batches [out.execute.from, out.execute.to], in order; behind one with PBFT_MARKED tell PBFT_MARK
 *   5 find what out.fetch names, and give it in as PBFT_FOUND or PBFT_REQUEST; take the state over that out.restore names, then tell
 *     PBFT_RESTORED
 *   6 step again by pbft_deadline() even if nothing happens */
#pragma once

#include "base/buf.h"
#include "base/err.h"
#include "base/mutant.h"
#include "algorithms/merkle/digest.h"

#define PBFT_MEMBERS_MAX 13
#define PBFT_WINDOW_MAX  256
#define PBFT_WAITING_MAX 8192 /* requests that are not executed */
#define PBFT_BATCH_MAX   1024 /* requests */
#define PBFT_MARKS       8    /* the newest of each member */
#define PBFT_OUTBOX_MAX  1024
#define PBFT_FETCH_MAX   64
#define PBFT_ALL         255

enum pbft_batch_flags {
    PBFT_MARKED = 1,  /* a checkpoint is taken behind it */
    PBFT_CONFIG = 2,  /* it ends this set of members: nothing comes behind it */
    PBFT_RULES_2 = 4, /* its commands run by apply rules 2, from level 3 on */
    PBFT_RULES_3 = 8, /* by apply rules 3 instead, from level 4 on */
};

enum pbft_kind { /* numbers are those of the frames */
                 PBFT_ECHO = 79,
                 PBFT_PROPOSE = 82,
                 PBFT_PREPARE = 83,
                 PBFT_COMMIT = 84,
                 PBFT_CHECKPOINT = 85,
                 PBFT_VIEW_CHANGE = 86,
                 PBFT_NEW_VIEW = 87,
                 PBFT_STATE = 90,
};

/* This batch was prepared there. Its proof: 2f PREPAREs of others than the view's primary. They exclude those of another batch: if the
 * primary lies, fewer than f of the others do, and any two sets of 2f have f in common. */
struct pbft_claim {
    u64 index, view;
    struct digest hash;
    u8 flags;
};

struct pbft_mark { /* the state behind batch `index` */
    u64 index;
    struct digest hash;
};

struct pbft_view_change {
    u8 from;
    u64 view; /* the new one */
    struct pbft_mark stable;
    u32 count;
    const struct pbft_claim *claims; /* ascending by index */
};

enum pbft_echo_flags {
    PBFT_ANSWER = 1,
    PBFT_AGAIN = 2,   /* what was proposed behind `index` has not come */
    PBFT_SUSPECT = 3, /* the primary of `view` is late, or unfair */
};

struct pbft_message {
    u8 kind, from, to; /* places in the config */
    u8 flags;          /* PROPOSE, PREPARE; of an ECHO: pbft_echo_flags */
    u64 view, index;
    struct digest hash;                     /* of the batch, or the state */
    struct rcbuf *batch;                    /* PROPOSE */
    const struct pbft_view_change *changes; /* VIEW_CHANGE: one; NEW_VIEW: `count` */
    u32 count;
    u64 executed, stable; /* STATE */
    bool entered;         /* STATE: the view has begun there */
};

enum pbft_event_kind {
    PBFT_TICK,     /* time passed; nothing else */
    PBFT_RECEIVED, /* message */
    PBFT_REQUEST, /* hash, bytes, is_config: its writer's signature is good, and it is not executed */
    PBFT_MARK,    /* mark, time_us: the state behind a batch that was executed */
    PBFT_FOUND,   /* batch: one that out.fetch named, or any other */
    PBFT_RESTORED, /* mark, time_us, is_config of its batch: the state was taken over from others. All requests are forgotten: give in again those that still wait */
    PBFT_WITHDRAWN, /* hash: that request can no longer run, so no primary has to propose it */
};

struct pbft_event {
    nanos now;        /* time enters here and nowhere else */
    u64 wall_us;      /* the same as people tell it: batches carry it */
    bool has_level_3; /* all members know eras (merkle/certificate.h) and PBFT_RULES_2 */
    bool has_level_4; /* all members know PBFT_RULES_3 */
    enum pbft_event_kind kind;
    const struct pbft_message *message;
    struct digest hash;
    u32 bytes;
    bool is_config;
    struct pbft_mark mark;
    u64 time_us; /* MARK, RESTORED: of the batch there */
    struct rcbuf *batch;
};

enum pbft_record_kind {                     /* numbers are those of the log */
                        PBFT_PROPOSED = 80, /* we vote for this batch here, and for no other one */
                        PBFT_PREPARED =
                            81,           /* with its proof: the PREPAREs that the host was shown */
                        PBFT_STABLE = 82, /* with its certificate; older records may go */
};

struct pbft_record {
    u8 kind, flags;
    u64 view, index;
    struct digest hash;
    struct rcbuf *batch; /* PROPOSED; borrowed */
};

struct pbft_hard_state {
    u64 view;
    bool changing; /* it has asked for this view, and takes no part in older ones */
};

enum pbft_out_event {
    PBFT_NEW_PRIMARY = BIT(0),
    PBFT_LIAR = BIT(1), /* `liar` said two things that exclude each other */
    PBFT_DIVERGED = BIT(
        2), /* our state is not that of 2f + 1: it is replaced, and nobody may read it */
};

enum pbft_reason {
    PBFT_NO_REASON,
    PBFT_TOO_LATE,
    PBFT_UNFAIR,
    PBFT_LIED,
    PBFT_OTHERS_LEFT,
    PBFT_TURN_OVER,
    PBFT_NO_NEW_VIEW,
    PBFT_REASONS
};

struct pbft_outbox {
    struct pbft_message items[PBFT_OUTBOX_MAX];
    u32 count;
};

struct pbft_actions { /* carry these out from top to bottom; good until the next step */
    struct pbft_outbox send;
    struct pbft_record records[2 * PBFT_WINDOW_MAX + 2];
    u32 record_count;
    const struct pbft_hard_state *save; /* NULL if unchanged */
    struct pbft_outbox send_after_save;
    struct {
        u64 from, to; /* from 0: none; pbft_batch_at has them */
    } execute;
    struct digest fetch[PBFT_FETCH_MAX]; /* batches or requests; asked for again while they lack */
    u32 fetch_count;
    bool fetch_from_primary; /* it has what it proposed. False: from anybody else, too */
    struct digest pass_on[PBFT_FETCH_MAX]; /* requests the primary may lack: send them to it */
    u32 pass_on_count;
    const struct pbft_mark *restore; /* NULL: none */
    u32 events;                      /* pbft_out_event bits */
    u8 liar;
    enum pbft_reason reason; /* a view change began here */
};

/* What the host keeps by its hash. Same answers, same actions. */
struct pbft_store {
    void *context;
    bool (*has_request)(void *context, const struct digest *hash);
    struct rcbuf *(*batch)(void *context,
                           const struct digest *hash); /* a reference; NULL: not here */
};

struct pbft_options {
    u8 self, f;
    nanos patience;     /* T: a request that waits longer ends the view; 1 s */
    nanos order_within; /* from receipt to PROPOSE; 200 ms */
    nanos tell_every;   /* STATE; 200 ms */
    nanos gather;       /* requests for a batch; 1 ms */
    nanos mark_every;   /* 1 s */
    u32 mark_batches;   /* 128 */
    u32 window;         /* 256, twice mark_batches at least */
    u32 ahead;          /* batches under way; 32 */
    u32 view_batches;   /* then the next one is primary; 65536 */
    struct pbft_store store;
};

struct pbft_boot { /* what the log has behind the newest stable checkpoint */
    struct pbft_hard_state hard;
    struct pbft_mark stable;
    u64 begun;    /* this set of members began behind this batch; 0: the first one */
    u64 over;     /* the batch that ended its time, if it was executed; else 0 */
    u64 executed; /* at least up to there; tell the marks behind it again */
    u64 time_us;  /* of the batch there */
    const struct pbft_record *records;
    u32 record_count;
};

struct pbft;

size_t pbft_bytes(void); /* the host's memory, aligned as for any type; not moved once it began */
void pbft_init(struct pbft *p, const struct pbft_options *options, const struct pbft_boot *boot,
               nanos now);
void pbft_done(struct pbft *p);

/* ERR_FULL: a request, and there is no room for more. Other refusals are silent: they come from liars, or late. */
MUST_USE err pbft_step(struct pbft *p, const struct pbft_event *event, struct pbft_actions *out);
nanos pbft_deadline(const struct pbft *p);
void pbft_check(const struct pbft *p);

u64 pbft_view(const struct pbft *p);
u8 pbft_primary(const struct pbft *p);
bool pbft_is_entered(const struct pbft *p);
u64 pbft_executed(const struct pbft *p);
struct pbft_mark pbft_stable(const struct pbft *p);
u32 pbft_waiting(const struct pbft *p);
/* All for which we have sent COMMIT is executed. Else a write that f + 1 told its writer could be missing in what 2f + 1 answer (§5.1.3). */
bool pbft_may_read(const struct pbft *p);
struct rcbuf *pbft_batch_at(const struct pbft *p, u64 index); /* in the window; NULL: not known */

/* Equal answers of different members that a client believes. What was written is known to one honest member at least; what is read has to
 * be known to f + 1 of them. */
static inline u32 pbft_answers_needed(u32 f, bool reads)
{
    return reads && !MUTANT(pbft_read_by_f_plus_1) ? 2 * f + 1 : f + 1;
}

/* ---- Batches: time_us:u64 | flags:u8 | count:u16 | count * hash of a request:32 ---- */

struct pbft_batch {
    u64 time_us; /* 0: as the one before */
    u8 flags;
    u32 count;
    const struct digest *requests; /* borrowed */
};

MUST_USE err pbft_batch_decode(str bytes, struct pbft_batch *out);
struct rcbuf *pbft_batch_encode(const struct pbft_batch *b);
