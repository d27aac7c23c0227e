/* Inside the peers: the members, the connections that this node dialled to each, and those that it
 * accepted. */
#pragma once

#include "base/list.h"
#include "base/mem.h"
#include "base/mutant.h"
#include "base/prng.h"
#include "algorithms/phi/phi.h"
#include "server/peers/lives.h"
#include "server/peers/peers.h"
#include "server/peers/proof.h"
#include "server/peers/traffic.h"

#define CHANNELS            3 /* the protocol's, one for bulk, and one for control */
#define CHANNEL_CONTROL     2 /* between programs of level 4 */
#define HELLO_TIMEOUT       (1 * NANOS_SEC)
#define SILENCE_MAX         (2 * NANOS_SEC) /* plus status_slack */
#define QUEUE_MAX           (256 * MIB)
#define QUEUE_DROPPABLE_MAX (32 * MIB)
#define OVERTAKE_BYTES      (64 * KIB) /* before a small frame: it takes another channel */

enum link_state { LINK_DOWN, LINK_DIALLING, LINK_HELLO, LINK_UP, LINK_CLOSING };

struct hello_said {     /* the other side's, not believed yet */
    struct frame frame; /* type 0: it has not come */
    struct hello hello;
    bool has_secret; /* its CHALLENGE named one */
};

struct link { /* a connection that this node dialled: links.c */
    struct stream stream;
    struct peer *peer;
    u8 channel;
    enum link_state state;
    struct node_member address; /* of the latest attempt */
    u32 attempts;               /* since the link was up */
    nanos since, heard_at, retry_at, backoff;
    struct hello_said said;
    struct greeting greeting;
    struct list unflushed; /* in peers.unflushed, or empty */
};

struct inbound { /* a connection that this node accepted: inbound.c */
    struct stream stream;
    struct list link;
    struct peer *peer; /* NULL before its HELLO is believed */
    u8 channel;
    u64 ticket; /* not 0: a stranger, who waits for the answer to its JOIN */
    struct hello_said said;
    struct greeting greeting;
    struct buf join;            /* a stranger's JOIN, until it has shown a token or the secret */
    u8 public_key[PROOF_BYTES]; /* of who did: the secret is sealed for it */
    nanos heard_at;
    bool is_stranger; /* counts as one */
    bool closing;
    bool ready; /* has whole frames, which wait for the next turn */
};

struct degraded_list { /* degraded.c */
    struct buf rows;
    nanos expires_at;
};

struct peer { /* another member */
    node_id id;
    struct node_member member;
    struct node_member candidate; /* another address to try: discovery.c. Port 0: none */
    bool gone;                    /* no member any more: freed when its links are down */
    bool is_dialled;              /* although it is gone: timelines.h */
    struct link links[CHANNELS];
    struct peer_traffic traffic;

    /* Its latest HELLO: hello.c. */
    u32 boot, life; /* 0: not met yet */
    struct hello hello;
    const char *refused; /* why; NULL: it fits */
    u64 other_value_max; /* its value limit, when it was refused for that; 0: it was not */
    bool tries_other;    /* is spoken to by the cluster id it used, as the own one may be wrong */
    u8 other_cluster[16];
    bool refuses; /* it closed a link at our HELLO: links.c */

    /* What it says of itself, several times a second: status.c. */
    const struct inbound *reply_path; /* its protocol connection, once that has carried a frame */
    nanos heard_at;
    bool blank_said;
    u32 map_epoch; /* the low half */
    struct status status;
    struct degraded_list degraded;
    nanos support_since, support_until; /* this node sends it PINGs or PONGs, or tries to */

    struct phi phi; /* of that, on the protocol's connection */

    /* Where it is found: gossip.c. */
    char address[NODE_HOST_MAX]; /* a number; "": not known yet */
    u16 port;
    bool was_up;

    /* Which secret it has: spread.c. */
    struct secret_name secret;
    bool is_gift_refused;       /* it offered a secret while it was outside the metadata service */
    u8 public_key[PROOF_BYTES]; /* what is sealed for it; zeros: not known */
    bool said_secret;           /* since it was given one */
    bool told_secret;           /* it knows which one this node has */
};

struct peers {
    struct self *self;
    struct env *env;
    struct peer_handlers handlers;
    struct listener listener;
    bool listening;
    nanos started_at;
    nanos removed_heard_at; /* the latest frame of a former member */
    u32 life;               /* of this start: lives.h */
    struct lives lives;
    struct seal_keys seal;
    bool
        has_secret_news; /* somebody may lack the newest secret, or not know that this node has it */
    nanos
        agreed_at; /* the secret counts since then: who has not shown it is asked, and then goes. 0: since the start */
    nanos next_tell; /* of strangers, in the log */
    struct peer **peer;
    u32 count, cap;
    struct peer
        *by_id[2 * NODE_MEMBERS_MAX]; /* a cache for peer_find, indexed by id modulo its size */
    struct list inbound;
    struct list unflushed; /* the links with frames that peers_flush sends */
    /* No connection needs peers_turn before then. Input only postpones a connection's timeout, and
     * a timeout may keep its status_slack until then. Every other change calls scan_soon. */
    nanos scan_at;
    u64 scans;
    nanos status_due, keepalive_due;
    u32 map_epoch_bound;   /* no peer has a newer map */
    bool has_refused_gift; /* some peer may have is_gift_refused */
    u32 strangers;         /* of them, not believed yet */
    u64 next_ticket;
    node_id admitted; /* the latest node that joined without a proof; 0: none */
    struct degraded_list degraded;
    struct {
        nanos sent_at;
        u32 asked;
    } discovery;
    struct prng prng;
    struct peers_stats stats;
    size_t frame_bytes_max;
    struct link *building; /* the frame under construction goes here, from frame_at on */
    size_t frame_at;
};

static inline struct peer *peer_find(const struct peers *p, node_id id) /* NULL: no member */
{
    struct peer *cached = p->by_id[id % ARRAY_LEN(p->by_id)];

    if (LIKELY(cached && cached->id == id && !cached->gone)) return cached;
    for (u32 i = 0; i < p->count; i++)
        if (p->peer[i]->id == id && !p->peer[i]->gone) return p->peer[i];
    return NULL;
}

static inline bool peer_is_alive(const struct peer *q, nanos now)
{
    return q->heard_at && now < q->heard_at + SILENCE_MAX;
}

/* Data connections may move to worker reactors where replicas may (--spread-groups). */
static inline bool channel_roams(const struct peers *p, u8 channel)
{
    return channel != CHANNEL_CONTROL && p->env->ops->invite;
}

static inline void scan_soon(struct peers *p) { p->scan_at = 0; }

bool level_is_common(const struct peers *p, const struct peer *q); /* of both programs, level 2 */

/* hello.c */

/* This node's. their_level: from the HELLO that it answers; 0 for the dialler, which cannot know it. */
void hello_put(struct peers *p, struct buf *out, node_id to, u8 channel, u32 their_level);
/* Do both sides know of proofs? */
bool hello_has_proofs(const struct peers *p, const struct hello *h);
/* May the sender of this HELLO speak? how: "dialled" or "accepted", for the log. */
bool hello_fits(struct peers *p, struct stream *from, const struct frame *f, const struct hello *h,
                const char *how);
/* A HELLO that fits. Returns what is remembered of the peer's earlier lives. */
struct past hello_take(struct peers *p, struct peer *q, const struct frame *f,
                       const struct hello *h);
/* A HELLO from where this node dialled. If its own cluster id is a guess still, the other one's
 * takes its place. */
void hello_learn_cluster(struct peers *p, struct peer *q, const struct hello *h);

/* spread.c */

/* Of a greeting. boot: the receiver's, once it is known; 0 before. */
void put_frame(struct peers *p, struct buf *out, u16 type, node_id to, u32 boot, str body);
/* A connection is refused: a line in the log, not for each. */
void tell_stranger(struct peers *p, struct stream *s, const char *why);
bool strangers_are_news(
    struct peers *p); /* they come several times a second: once for all of them, now and then */
void spread_turn(struct peers *p);
nanos spread_deadline(const struct peers *p);
/* A member says which secret it has, or gives a newer one. */
void spread_on_have(struct peers *p, struct peer *q, const struct frame *f);
void spread_on_gift(struct peers *p, struct peer *q, str body);
struct secrets spread_secrets_after(const struct secrets *own, const struct secret *given);
void spread_on_way(struct peers *p, struct peer *q); /* a link to it is up */

/* status.c */

void status_note_support(struct peer *q, nanos now); /* a PING or PONG is due */
/* How much longer than usual a connection with this peer may be silent, because it carries only
 * keepalives. That excludes the peer's own protocol connection. */
nanos status_slack(const struct peers *p, const struct peer *q);

/* discovery.c, degraded.c and status.c. False: the frame is malformed. */

struct node_member discovery_next_address(const struct peers *p, struct link *l);
void discovery_note(struct peers *p, node_id node, const struct node_member *address);
void discovery_turn(struct peers *p);
bool discovery_on_frame(struct peers *p, node_id from, const struct frame *f, str body);
bool degraded_on_frame(struct peers *p, struct peer *from, str body);
bool status_on_frame(struct peers *p, struct peer *q, u8 channel, const struct frame *f, str body);

/* links.c */

void link_init(struct link *l, struct peer *q, u8 channel);
void link_close(struct peers *p, struct link *l);
void link_note_output(struct peers *p, struct link *l); /* for peers_flush */
/* Closes the links that lead to another disk than that of the peer's latest HELLO. If a second
 * process has used the peer's id and is gone, only a new HELLO makes the real node known again. */
void links_close_outdated(struct peers *p, struct peer *q);
void link_on_event(struct peers *p, struct link *l, const struct env_event *ev);
/* All links, one after the other: i < links_count. */
u32 links_count(const struct peers *p);
struct link *links_at(const struct peers *p, u32 i);
void links_turn(struct peers *p);
nanos links_deadline(const struct peers *p);

/* inbound.c */

void inbound_accept(struct peers *p, void *pending);
void inbound_on_event(struct peers *p, struct inbound *in, const struct env_event *ev);
void inbound_turn(struct peers *p);
nanos inbound_deadline(const struct peers *p);
/* Is a node joining that was asked for no proof, and is not among the peers yet? */
bool inbound_admits_unproven(const struct peers *p);
/* The secret counts from now on: members have to show it, and those who have not are let go. */
void inbound_ask_again(struct peers *p);
void inbound_end_unproven(struct peers *p);
void inbound_retire(struct peers *p, const struct peer *q); /* its connections end */
void inbound_free(struct peers *p, struct inbound *in);
