/* Between ledgers.c (clients, the core), ledgers_texts.c (requests), ledgers_disk.c (this node's replica), ledgers_found.c (the first members), ledgers_follow.c (those who
 * come and go) and ledgers_fetch.c (what others have and we lack). */
#pragma once

#include "base/hash_table.h"
#include "model/ledger/frames.h"
#include "model/ledger/ledger.h"
#include "replica/part/part.h"
#include "replica/part/preempt.h"
#include "server/engine/ledger/ledgers.h"
#include "server/engine/replica_set/replica_set.h"

enum { /* frames that are none of the core's */
       LEDGER_FRAME_REQUEST = 80,
       LEDGER_FRAME_REPLY =
           81, /* to a node that is no member: hash of a request | replies | signature */
       LEDGER_FRAME_FETCH = 88,   /* hashes; or 0:u8 index:u64 for headers from there on */
       LEDGER_FRAME_FETCHED = 89, /* kind:u8 | bytes; the hash is the proof */
       LEDGER_FRAME_APPROVE = 91, /* hash of the first config | signature */
       LEDGER_FRAME_KEYS = 92,    /* sign key | exchange key | executed:u64 */
       LEDGER_FRAME_MEMBERS = 93, /* who they are, and what they signed last: ledger_members_read */
       LEDGER_FRAME_WHO = 94,     /* asks for that */
       LEDGER_FRAME_CALL = 95,    /* a REQUEST whose replies the sender wants */
};

struct text { /* a request that is not run yet */
    struct hash_link in_table;
    struct digest hash;
    struct rcbuf *bytes;
    nanos since;
    bool is_own, is_config;
    bool is_old;   /* a batch before has it, too */
    node_id asker; /* a node that wants the replies; 0: none */
    u32 kept_in;   /* the life of the core in which the replica was given it, */
    u32 runs_in;   /* and the one in which its batch was committed */
    struct list link;
};

struct unit { /* written to this node's replica; held frames leave behind it */
    struct gateway_request req;
    struct ledgers *all;
    struct buf held; /* to:u8 | len:u32 | frame, each */
    u32 life;
    u64 runs; /* a batch; 0: it keeps rows */
    bool is_first, is_done;
    struct list link;
};

struct founder { /* whom the map names */
    node_id node;
    bool is_first, has_keys, has_signed;
    struct digest sign_key, exchange_key;
    u8 signature[LEDGER_SIGNATURE_BYTES];
    u64 executed;       /* of one that wants to be a member: its replica has run so much */
    nanos heard_at;     /* 0: never */
    struct digest told; /* the ledger's id, to one that does not know it */
};

#define RECENT_MAX                                                                                 \
    256 /* answers that are kept, as a member may be asked when the others have long agreed */
struct recent {
    struct digest hash;
    struct buf replies;
    nanos noted_at;
};

struct ledgers {
    struct replica_set set;
    struct set_member replicas[REPLICA_SET_MAX]; /* its members */
    struct ledger_keys keys;
    bool has_replica;        /* at the latest disk_look_for_replica */
    bool has_keys, is_ready; /* ready: the replica has applied all that is in its log */
    nanos look_at;           /* after a failed write, disk_look waits until then */
    bool is_wrong; /* its state is another one than the members signed: it takes part in nothing */

    /* ledgers_found.c */
    struct founder founders[CORE_MEMBERS_MAX];
    u32 founder_count;
    u64 founders_epoch; /* of the map */
    struct buf first;   /* the first config, as this node would have it */
    bool is_signed, is_keeping;
    u32 said_config; /* one more than the number of the latest that its operator was told of */
    struct buf config_row;
    nanos told_at;

    struct ledger_frames *frames; /* NULL: not at work */
    struct pbft *core;
    struct pbft_actions *out;
    u32 life;
    nanos stepped_at;
    struct list units;
    struct gateway_order order; /* of what the replica is told */

    struct hash_table texts;
    struct list waiting_texts;
    size_t text_bytes;

    struct list queue, sent; /* clients' requests: ledgers.c */
    u64 number, acked;
    u64 begins;        /* numbers of this start, as a member; 0: it was none yet */
    nanos sent_at;     /* the latest request of our own ... */
    nanos took;        /* ... and how long one took to run */
    nanos holds_until; /* commands wait for others to go with them; 0: none does */
    u32 liars;         /* places that were named as such */
    struct recent recent[RECENT_MAX];
    u32 recent_at;
    size_t recent_long_bytes; /* of the long replies among them */
    bool sends_now;
    struct buf deferred; /* frames that came during a suspension: from:u32 | len:u32 | body */

    /* ledgers_fetch.c */
    struct pbft_mark wanted;
    struct buf headers; /* proven: the next ones */
    nanos asked_at;
    u32 asked;
    struct digest lacks[PBFT_FETCH_MAX + 1]; /* and nothing else is taken */
    u32 lacking;
    struct digest fetching[PBFT_FETCH_MAX]; /* what the core asked for last */
    u32 fetching_count;

    /* ledgers_take.c */
    struct {
        node_id source; /* 0: no state is taken over */
        struct ledger_statement goal;
        struct buf chain; /* the MEMBERS who signed it */
        nanos asked_at, heard_at;
        nanos time, ends_at;
        struct buf from; /* where to go on */
        bool is_last;    /* all rows are here */
    } take;

    /* ledgers_follow.c */
    bool
        follows; /* no member, or of members that are over: it runs what those who are have signed */
    struct buf chain;             /* the newest MEMBERS */
    struct ledger_config signers; /* in there; count 0: none came */
    struct ledger_statement goal;
    u64 come_to;      /* the replica has run all up to that goal */
    struct digest id; /* the ledger's; none: not known yet */
    nanos shown_at;

    /* ledgers_agent.c */
    struct list errands;
    struct ledger_keys writer; /* of requests of this node's clients while it is no member */
    bool has_writer;
    nanos who_at;

    /* ledgers_backup.c */
    struct gateway_request backup_proof;
    nanos backup_confirmed_until;
};

enum ask_kind {
    ASK_RUN,     /* a command, by this node as its writer */
    ASK_CALL,    /* a request that its writer has signed: Q.LEDGER CALL */
    ASK_PROOF,   /* Q.PROOF */
    ASK_MEMBERS, /* Q.LEDGER MEMBERS, and so on */
    ASK_STATUS,
    ASK_NEXT,
    ASK_PROPOSED,
    ASK_FREE,
    ASK_NOTHING, /* there is no such subcommand */
};

struct asked {                      /* a client's request */
    struct gateway_request *client; /* NULL: he is gone */
    struct rcbuf *entry;
    nanos deadline;
    struct digest hash; /* of the REQUEST that it is in */
    u64 number;         /* of that; 0: it is not sent */
    enum ask_kind kind;
    u64 behind; /* PROOF: of a state that has this batch */
    enum outcome_kind
        outcome; /* with `is_told`: the next turn answers it, and nothing has to run */
    u64 count;
    bool is_told;
    const char *refusal; /* with `is_told`: the answer; NULL: it is the outcome */
    struct list link;
};

static inline struct ledgers *ledgers_from(const struct engine *e)
{
    return CONTAINER_OF(e, struct ledgers, set.engine);
}

static inline struct self *ledgers_self(const struct ledgers *l) { return l->set.front->self; }
static inline struct machine *ledgers_machine(const struct ledgers *l)
{
    struct part *p = l->set.front->partition->part;
    return p && ledger_is_machine(part_machine(p)) ? part_machine(p) : NULL;
}

/* The engine reads its replica's rows, so it does nothing while the replica is inside an entry. */
static inline bool ledgers_is_suspended(const struct ledgers *l)
{
    struct part *p = l->set.front->partition->part;
    return p && part_is_suspended(p);
}

/* ledgers.c */
void ledgers_send(struct ledgers *l, u8 place, str frame); /* PBFT_ALL: to all others */
void ledgers_send_node(struct ledgers *l, node_id to, str frame);
bool ledgers_step(struct ledgers *l, struct pbft_event event);
void ledgers_answer(struct ledgers *l, const struct digest *hash, str replies);
bool ledgers_waits_for(const struct ledgers *l,
                       const struct digest *hash); /* a client of this node */

void ledgers_answer_one(struct ledgers *l, struct asked *a, const struct gateway_reply *reply);

/* ledgers_texts.c */
#define LEDGERS_TEXT_BYTES_MAX (64 * MIB)
void ledgers_on_request(struct ledgers *l, str bytes, bool is_own);
struct text *ledgers_text(struct ledgers *l, const struct digest *hash);
void ledgers_tell_waiting(struct ledgers *l); /* the core has forgotten them */
void texts_forget(struct ledgers *l, struct text *t);
void texts_drop_superseded(struct ledgers *l, nanos now);
void texts_send_again(struct ledgers *l, nanos now);

/* ledgers_ask.c */
enum ask_kind ask_kind_of(const struct rcbuf *entry);
bool ask_is_sound(const struct rcbuf *entry);            /* do the words of a Q.PROOF make sense? */
bool ask_begin_call(struct ledgers *l, struct asked *a); /* true: it is answered when it has run */
void ask_tell_signed(struct ledgers *l, struct asked *a, str replies);
bool ask_try(struct ledgers *l, struct asked *a); /* what is no request; false: not yet */
void ask_note_recent(struct ledgers *l, const struct digest *hash, str replies);
void ask_expire_recent(struct ledgers *l, nanos now);

bool ask_is_about_members(enum ask_kind kind);
bool ask_adds_data(const struct rcbuf *entry);
bool ledgers_lack_space(const struct ledgers *l);     /* by full disks, or by the disk quota */
bool ledgers_spare_own_disk(const struct ledgers *l); /* it stalls, and the others have a quorum */

/* ledgers_members.c */
void members_put_status(struct ledgers *l, struct buf *out);
/* The config with one member in place of another; the problem, or NULL. */
const char *members_put_next(struct ledgers *l, node_id out, node_id in, struct buf *next);
bool members_put_proposed(struct ledgers *l, str hash, struct buf *out);

/* The replies and this member's signature. */
void ask_sign_reply(struct ledgers *l, const struct digest *hash, str replies, struct buf *out);
const struct buf *ask_find_recent(struct ledgers *l,
                                  const struct digest *hash); /* NULL: not kept */

/* ledgers_agent.c */
bool agent_is_ready(const struct ledgers *l);
const struct ledger_keys *agent_keys(struct ledgers *l);
void agent_send(struct ledgers *l, const struct digest *hash, str request);
void agent_turn(struct ledgers *l, nanos now);
void agent_on_reply(struct ledgers *l, node_id from, str rest);
void agent_on_call(struct ledgers *l, node_id from, str request);
void agent_answer(struct ledgers *l, node_id to, const struct digest *hash, str replies);
void agent_free_all(struct ledgers *l);

/* ledgers_backup.c */
bool ledgers_may_back_up(struct engine *e);
void ledgers_note_backup(struct engine *e);

/* ledgers_disk.c */
void disk_stage(struct ledgers *l, const struct pbft_actions *out);
void disk_run(struct ledgers *l, u64 index, struct rcbuf *batch);
void disk_keep(struct ledgers *l, struct buf *rows, u32 count,
               struct buf *held); /* rows: len:u32 and ledger_put_row's bytes */
void disk_command(struct ledgers *l,
                  struct rcbuf *entry); /* a command of src/model/ledger/take.c */
void disk_keep_text(struct ledgers *l, enum ledger_row kind, const struct digest *hash, str bytes);
void disk_forget_unit(struct list *at);
void disk_look(struct ledgers *l); /* until is_ready */
void disk_boot(struct ledgers *l);
void disk_stop(struct ledgers *l); /* it begins anew from what its replica has */
/* No core without it. It goes when others have this node's place, or an operator forgets a ledger that was dropped. */
void disk_look_for_replica(struct ledgers *l);

/* What was voted for under those members is over with them. */
void disk_end_members(struct ledgers *l, u32 number, str end);
void disk_keep_configs(struct ledgers *l, str chain, u32 *count); /* those that a proof has */
void disk_keep_stable(struct ledgers *l, str stable);

/* ledgers_found.c */
struct founder *founder_of(struct ledgers *l, node_id node);
bool ledgers_is_founded(struct ledgers *l); /* this node's replica knows the first members */
void found_note_map(struct ledgers *l);
void found_turn(struct ledgers *l, nanos now);
void found_forget_key(struct ledgers *l);
void found_on_frame(struct ledgers *l, node_id from, u8 kind, str rest);

/* ledgers_follow.c */
void follow_change(struct ledgers *l);
void follow_note_members(struct ledgers *l);     /* as its replica knows them */
void follow_show(struct ledgers *l, node_id to); /* who the members are: its frames are of others */
bool ledgers_needs_node(struct engine *e, node_id node); /* is it a member, as this node is? */
/* Of a partition that moves. Have the members taken this node in place of the one that leaves? May this node's replica go? */
bool ledgers_has_caught_up(struct engine *e, u64 epoch);
bool ledgers_may_leave(struct engine *e);
void follow_on_members(struct ledgers *l, node_id from, str file);
void follow_has_come(struct ledgers *l); /* the replica has run all that was wanted */

/* ledgers_take.c */
bool take_turn(struct ledgers *l, nanos now); /* false: what led to the goal can be run */
nanos take_deadline(const struct ledgers *l);
void take_answer(struct ledgers *l, node_id to, bool is_last, struct reader *r);
void take_on_frame(struct ledgers *l, node_id from, bool is_last, struct reader *r);

/* ledgers_fetch.c */
void fetch_want(struct ledgers *l, const struct pbft_mark *mark);
void fetch_missing(struct ledgers *l, const struct pbft_actions *out);
void fetch_turn(struct ledgers *l, nanos now);
nanos fetch_deadline(const struct ledgers *l);
void fetch_on_frame(struct ledgers *l, node_id from, u8 kind, str rest);
