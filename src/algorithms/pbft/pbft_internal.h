/* What the files of this folder share. Each struct has one writing file, which its comment names. */
#pragma once

#include "algorithms/pbft/pbft.h"

struct pbft_vote { /* the newest of a member for one index */
    bool is_there;
    u8 flags; /* of a PREPARE: they are signed with the hash */
    u64 view;
    struct digest hash;
};

struct pbft_slot { /* normal.c */
    u64 index;     /* 0: empty */

    /* In the view that was entered: */
    bool is_bound; /* the primary, or the change to this view, named its batch */
    bool is_free;  /* by the change: time and flags are not judged again */
    bool accepted;
    u8 flags;
    struct digest hash;
    struct rcbuf *batch; /* NULL: only the hash is known */
    nanos asked_at;      /* for what is missing of it */

    /* In whatever view: */
    struct pbft_vote prepares[PBFT_MEMBERS_MAX], commits[PBFT_MEMBERS_MAX];
    struct pbft_vote voted; /* ours, in the log */
    bool has_claim;
    struct pbft_claim claim; /* the highest view in which it was prepared here */
    bool committed;          /* 2f + 1 said so, in one view: nothing will change it */
    struct digest final_hash;
    struct rcbuf *final; /* NULL also if it was executed before a restart */
    u64 mark_time_us;    /* from PBFT_MARK */
};

struct pbft_waiting { /* waiting.c: a request that is not executed */
    struct digest hash;
    nanos since; /* awake() */
    u64 number;  /* in order of receipt */
    u32 bytes, next_in_bucket, before, behind;
    bool is_config, proposed, passed_on;
};

struct pbft_pool {                               /* waiting.c */
    struct pbft_waiting items[PBFT_WAITING_MAX]; /* the first ones are heads of lists */
    u32 buckets[PBFT_WAITING_MAX], free, count, unproposed;
    u64 received;
    u64 oldest;    /* the number of the oldest that is not proposed ... */
    u32 overtaken; /* ... and how many batches have passed it by */
    nanos passed_at;
    u64 renewed_at; /* it began anew when batches up to this one were accepted */
};

struct pbft_pace {                    /* pace.c */
    nanos asked_at[PBFT_MEMBERS_MAX]; /* the oldest question without an answer; 0: none */
    nanos took[PBFT_MEMBERS_MAX];     /* the slowest of the latest answers */
    nanos told_at;
    nanos helped_at[PBFT_MEMBERS_MAX]; /* with proposals that had not come */
    nanos asleep;                      /* our own pauses, all in all */
    nanos judges_from;                 /* awake(): what waited before does not count */
};

struct pbft_marks { /* checkpoint.c */
    struct pbft_mark of[PBFT_MEMBERS_MAX][PBFT_MARKS];
    struct pbft_mark stable, certified; /* certified by 2f + 1, and we are not there yet */
    u64 stable_time_us;
    nanos certified_at, restoring_since;
};

struct pbft_heard { /* view_change.c: the newest VIEW_CHANGE of a member */
    bool is_there;
    struct pbft_view_change change;
    struct pbft_claim claims[PBFT_WINDOW_MAX];
};

struct pbft {
    struct pbft_options options;
    u32 members;
    nanos now;
    u64 wall_us;
    bool has_level_3, has_level_4;
    struct pbft_actions *out;

    struct pbft_hard_state hard, saved; /* view_change.c */
    bool entered;
    bool
        is_kept; /* something of ours is on disk, so that a restart does not look like the first start */
    nanos entered_at; /* awake() */
    u64 entered_with; /* executed by then */
    u64 turn_ends;    /* the next one is primary behind this batch; the same for all */
    nanos agreed_at;  /* 2f + 1 want this view, and it does not begin; 0: not so */
    u32 slowness;     /* T is doubled so many times */
    u64 suspects[PBFT_MEMBERS_MAX]; /* one more than the view whose primary each does; 0: none */
    enum pbft_reason suspicion;     /* why we do */
    struct pbft_heard heard[PBFT_MEMBERS_MAX];
    struct pbft_view_change began[PBFT_MEMBERS_MAX]; /* why the view that was entered did begin */
    struct pbft_claim began_claims[PBFT_MEMBERS_MAX][PBFT_WINDOW_MAX];
    u32 began_count;
    struct pbft_view_change offered[PBFT_MEMBERS_MAX]; /* by us, as primary of `offered_view` */
    u64 offered_view;
    struct pbft_claim own_claims[PBFT_WINDOW_MAX];
    struct pbft_view_change own_change;

    struct pbft_slot slots[PBFT_WINDOW_MAX]; /* by index % window */
    u64 accepted, executed;                  /* up to here, in order */
    u64 commit_sent;
    u64 marked; /* the newest that was accepted with PBFT_MARKED */
    u64 ended,
        over; /* one with PBFT_CONFIG was accepted in this view; was executed, and that is for ever. 0: none */
    u64 time_us; /* of the newest accepted */
    nanos marked_at;
    bool wrote; /* since */

    struct pbft_pool pool;
    struct pbft_pace pace;
    struct pbft_marks marks;
    nanos told_at;
    u64 told[PBFT_MEMBERS_MAX]; /* one more than each had executed by its latest STATE, ... */
    nanos told_since[PBFT_MEMBERS_MAX];
    nanos helped_at[PBFT_MEMBERS_MAX];    /* ... and when it was last sent again what it may lack */
    nanos behind_since[PBFT_MEMBERS_MAX]; /* without progress, while another is ahead; 0: not so */
};

static inline u32 quorum(const struct pbft *p) /* of different members */
{
    return 2u * p->options.f + (MUTANT(pbft_quorum_of_2f) ? 0 : 1);
}
static inline u8 primary_of(const struct pbft *p, u64 view) { return (u8)(view % p->members); }
static inline bool is_primary(const struct pbft *p)
{
    return primary_of(p, p->hard.view) == p->options.self;
}
/* With this clock a member judges how long others take. */
static inline nanos awake(const struct pbft *p) { return p->now - p->pace.asleep; }

/* pbft.c */
struct pbft_message *send_now(struct pbft *p, u8 kind, u8 to);
struct pbft_message *send_saved(struct pbft *p, u8 kind, u8 to);
void record(struct pbft *p, u8 kind, const struct pbft_slot *s);
void fetch(struct pbft *p, const struct digest *hash);
bool may_help(struct pbft *p, nanos *last); /* somebody with what it lacks: not whenever it asks */

/* normal.c */
struct pbft_slot *slot_at(struct pbft *p, u64 index); /* NULL: outside the window */
void slot_clear(struct pbft_slot *s);
void slot_unbind(struct pbft_slot *s);
void slot_bind(struct pbft_slot *s, const struct digest *hash, u8 flags, struct rcbuf *batch);
void on_propose(struct pbft *p, const struct pbft_message *m);
void on_vote(struct pbft *p, const struct pbft_message *m);
void note_liar(struct pbft *p, u8 who);
void on_found(struct pbft *p, struct rcbuf *batch);
void accept_ready(struct pbft *p);
bool may_propose(const struct pbft *p);
void propose_waiting(struct pbft *p);
void send_again(struct pbft *p, u8 to, u64 from);
void send_logged_commits(struct pbft *p, u8 to, u64 from);

/* waiting.c */
void pool_init(struct pbft_pool *pool);
err pool_add(struct pbft *p, const struct pbft_event *e);
struct pbft_waiting *pool_find(struct pbft_pool *pool, const struct digest *hash);
void pool_note_proposed(struct pbft *p, const struct pbft_batch *b);
void pool_note_executed(struct pbft *p, const struct pbft_batch *b);
void pool_begin_view(struct pbft *p);
void pool_look(struct pbft *p); /* does anything wait for too long? */
nanos pool_deadline(const struct pbft *p);
u32 pool_gather(struct pbft *p, struct digest *out, bool *is_config, bool *is_due);

/* pace.c */
#define PATIENCE_TRIPS 8 /* to be proposed and to run */
void on_echo(struct pbft *p, const struct pbft_message *m);
void pace_ask(struct pbft *p);
nanos round_trip_of(const struct pbft *p, u32 member);
void pace_note_time(struct pbft *p, nanos now);
/* A limit as this cluster can keep it now: `time` if all answer at once, and so many round trips. */
nanos slowed(const struct pbft *p, nanos time, u32 trips);

/* checkpoint.c */
void on_checkpoint(struct pbft *p, u8 from, const struct pbft_mark *mark);
void marks_settle(struct pbft *p);
void marks_certify(struct pbft *p, const struct pbft_mark *mark);
void marks_restored(struct pbft *p, const struct pbft_mark *mark, u64 time_us, bool is_config);
void marks_tell_own(struct pbft *p, const struct pbft_mark *mark, u64 time_us);
void marks_tell(struct pbft *p, u8 to);
bool marks_wait(const struct pbft *p);
void marks_look(struct pbft *p);

/* view_change.c */
void leave_view(struct pbft *p, u64 to, enum pbft_reason reason);
void suspect_primary(struct pbft *p, enum pbft_reason reason);
void on_suspect(struct pbft *p, const struct pbft_message *m);
void tell_suspicion(struct pbft *p);
void on_view_change(struct pbft *p, const struct pbft_message *m);
void on_new_view(struct pbft *p, const struct pbft_message *m);
void views_look(struct pbft *p);
void tell_change(struct pbft *p);
void tell_view(struct pbft *p, u8 to);

/* new_view.c: what a new view begins with, by the same function for all */
struct pbft_plan {
    struct pbft_mark low;
    u64 high;
    struct pbft_claim batches[PBFT_WINDOW_MAX]; /* of low.index + 1 and on */
};
bool plan_make(const struct pbft *p, u64 view, const struct pbft_view_change *changes, u32 count,
               struct pbft_plan *out);
void empty_batch(struct digest *hash, struct rcbuf **batch); /* NULL: the hash alone */
