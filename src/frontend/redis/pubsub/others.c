/* See others.h. */
#include "frontend/redis/pubsub/others.h"

#include "base/hash.h"
#include "base/mem.h"
#include "base/mutant.h"
#include "frontend/redis/residency.h"
#include "model/core/hidden.h"
#include "server/node/node_calls.h"
#include "frontend/redis/door_state.h"
#include "frontend/redis/pubsub/backlog.h"
#include "frontend/redis/pubsub/deliver.h"
#include "frontend/redis/pubsub/event_channel.h"

#define LEVEL          2         /* that brought these frames */
#define LEVEL_REORDERS 4         /* whose nodes take replies in any order */
#define SWEEP_EVERY    NANOS_SEC /* who subscribes again soon need not wait */
#define SILENCE_MAX    NANOS_SEC /* of a node whose answer somebody waits for */
#define ANSWER_MAX                                                                                 \
    NANOS_SEC /* it may be lost: who has just come back is asked by those who have no way to it yet */
#define WAY_FULL   (64 * MIB) /* to one node: no more is taken from publishers */
#define NOT_KNOWN  1          /* in `part` of PUBLISH: its receiver has not said where it listens */
#define IS_QUEUED  1          /* in `part` of MESSAGES_REPLY: the answer follows */
#define QUEUED_MAX (600 * NANOS_SEC) /* that answer may be lost too */

struct other {
    struct list link;
    node_id id;
    u64 told, heard; /* versions: sent on this connection, acknowledged */
    u64 owed;        /* its version that it does not know to be heard: there was no way to it yet */
    u32 owed_boot;
    bool is_known; /* its own classes are: */
    u64 version;
    u8 classes[LISTENS_BYTES];
    struct list asked, queued; /* struct asked.of_node, in order */
};

struct asked { /* a node, one question */
    struct list of_node, of_question;
    struct question *question;
    struct hash_link by_number;
    struct others *of;
    node_id node;
    u64 number;
    nanos at;
    struct buf own_reply;
};

void others_init(struct others *o)
{
    list_init(&o->nodes);
    list_init(&o->hearings);
    list_init(&o->own_replies);
}

static struct other *other_of(struct others *o, node_id id)
{
    LIST_EACH(l, &o->nodes)
    {
        struct other *x = CONTAINER_OF(l, struct other, link);
        if (x->id == id) return x;
    }
    struct other *x = mem_zalloc(sizeof *x);
    x->id = id;
    list_init(&x->asked);
    list_init(&x->queued);
    list_push(&o->nodes, &x->link);
    return x;
}

static u32 connected(struct redis_door *d, node_id out[NODE_MEMBERS_MAX])
{
    const struct peers *p = node_peers(d->node);
    return p ? peers_connected(p, LEVEL, out) : 0;
}

/* ---- classes ---- */

/* All patterns of a keyspace are one class, and so are both names of a notification channel. */
static u32 class_of(u32 keyspace, enum channel_kind kind, str name)
{
    struct buf first = {0};

    if (kind == CHANNEL_PLAIN && event_channel_renumber(name, keyspace, 0, &first))
        name = buf_str(&first);
    u64 hash = kind == CHANNEL_PATTERN ? 0 : hash64(name.at, name.len);
    buf_done(&first);
    return (u32)hash_mix(hash, (u64)keyspace << 8 | kind) % LISTENS_CLASSES;
}

static bool has_class(const u8 *classes, u32 class) { return classes[class / 8] & BIT(class % 8); }

static void note_change(struct others *o)
{
    o->version++;
    o->untold = true;
}

void others_listen(struct redis_door *d, u32 keyspace, enum channel_kind kind, str name)
{
    struct others *o = &d->others;
    u32 class = class_of(keyspace, kind, name);

    o->listeners[class]++;
    if (has_class(o->classes, class)) return;
    o->classes[class / 8] |= (u8)BIT(class % 8);
    note_change(o);
}

void others_unlisten(struct redis_door *d, u32 keyspace, enum channel_kind kind, str name)
{
    u32 class = class_of(keyspace, kind, name);

    assert(d->others.listeners[class]);
    d->others.listeners[class]--;
}

static void sweep(struct others *o, nanos now)
{
    bool any = false;

    if (now < o->swept_at + SWEEP_EVERY) return;
    o->swept_at = now;
    for (u32 i = 0; i < LISTENS_CLASSES; i++) {
        if (o->listeners[i] || !has_class(o->classes, i)) continue;
        o->classes[i / 8] &= (u8)~BIT(i % 8);
        any = true;
    }
    if (any) note_change(o);
}

/* ---- telling them ---- */

static bool tell(struct redis_door *d, struct other *x)
{
    struct others *o = &d->others;
    struct frame f = {.type = FRAME_LISTENS, .req = o->version};
    struct buf *out = peers_begin(node_peers(d->node), x->id, &f, false);

    if (!out) return false;
    buf_append(out, o->classes, LISTENS_BYTES);
    peers_end(node_peers(d->node));
    x->told = o->version;
    return true;
}

static void tell_all(struct redis_door *d)
{
    struct others *o = &d->others;
    node_id ids[NODE_MEMBERS_MAX];
    u32 count = o->version ? connected(d, ids) : 0; /* 0: nobody has ever listened here */
    u32 told = 0;

    for (u32 i = 0; i < count; i++) {
        struct other *x = other_of(o, ids[i]);
        told += x->told == o->version || tell(d, x);
    }
    o->untold = told < count;
}

static bool all_have_heard(struct redis_door *d, u64 version)
{
    node_id ids[NODE_MEMBERS_MAX];
    u32 count = connected(d, ids);

    for (u32 i = 0; i < count; i++)
        if (other_of(&d->others, ids[i])->heard < version) return false;
    return true;
}

bool others_must_hear(struct redis_door *d, struct hearing *h)
{
    h->version = d->others.version;
    if (all_have_heard(d, h->version)) return false;
    list_push(&d->others.hearings, &h->link);
    tell_all(d);
    return true;
}

void hearing_cancel(struct hearing *h)
{
    if (h->link.next) list_remove(&h->link);
}

static void look_at_hearings(struct redis_door *d)
{
    struct list *l;

    while ((l = list_first(&d->others.hearings))) {
        struct hearing *h = CONTAINER_OF(l, struct hearing, link);
        if (!all_have_heard(d, h->version)) return;
        list_remove(l);
        h->done(h);
    }
}

/* ---- questions ---- */

/* `x` NULL: this node. */
static void ask(struct redis_door *d, struct other *x, struct question *q)
{
    struct asked *a = mem_zalloc(sizeof *a);

    a->question = q;
    a->of = &d->others;
    a->node = x ? x->id : 0;
    a->number = d->others.last_number;
    a->at = d->self->now;
    list_init(&a->of_node);
    if (x) list_push(&x->asked, &a->of_node);
    if (!q->asked.next) list_init(&q->asked);
    list_push(&q->asked, &a->of_question);
    hash_table_add(&a->of->asked, &a->by_number, hash_mix(a->node, a->number));
}

static struct asked *find_asked(const struct others *o, node_id node, u64 number)
{
    struct hash_link *l = hash_table_find(&o->asked, hash_mix(node, number));

    for (; l; l = hash_table_next(l)) {
        struct asked *a = CONTAINER_OF(l, struct asked, by_number);
        if (a->node == node && a->number == number) return a;
    }
    return NULL;
}

static void asked_free(struct asked *a)
{
    hash_table_remove(&a->of->asked, &a->by_number);
    list_remove(&a->of_node);
    list_remove(&a->of_question);
    buf_done(&a->own_reply);
    mem_free(a);
}

static void answer(struct asked *a, str *reply)
{
    struct question *q = a->question;

    if (reply && q->answered) q->answered(q, *reply);
    asked_free(a);
    if (!question_is_open(q) && q->done) q->done(q);
}

void question_cancel(struct question *q)
{
    while (question_is_open(q))
        asked_free(CONTAINER_OF(list_first(&q->asked), struct asked, of_question));
}

/* Nobody waits for it any more. */
static void give_up(struct other *x)
{
    struct list *l;

    list_splice(&x->asked, &x->queued);
    while ((l = list_first(&x->asked))) answer(CONTAINER_OF(l, struct asked, of_node), NULL);
}

static void take_reply(struct others *o, struct other *x, const struct frame *f, str reply)
{
    struct asked *a = find_asked(o, x->id, f->req);

    if (a && f->part == IS_QUEUED) {
        list_remove(&a->of_node);
        list_push(&x->queued, &a->of_node);
    } else if (a) {
        answer(a, &reply);
    }
}

struct asker others_ask_self(struct redis_door *d, struct question *q)
{
    d->others.last_number++;
    ask(d, NULL, q);
    return (struct asker){.number = d->others.last_number};
}

struct slot *others_publisher(struct redis_door *d, u64 number)
{
    const struct asked *a = find_asked(&d->others, 0, number);

    return a ? a->question->publisher : NULL;
}

void others_reply(struct redis_door *d, struct asker to, str reply)
{
    struct frame f = {.type = FRAME_MESSAGES_REPLY, .req = to.number, .dst_boot = to.boot};
    struct asked *own = to.node ? NULL : find_asked(&d->others, 0, to.number);

    if (own) {
        buf_append_str(&own->own_reply, reply);
        list_push(&d->others.own_replies, &own->of_node);
    }
    struct buf *out = to.node && to.number ? peers_begin(node_peers(d->node), to.node, &f, false)
                                           : NULL;
    if (!out) return;
    buf_append_str(out, reply);
    peers_end(node_peers(d->node));
}

void others_take_own_replies(struct redis_door *d)
{
    for (struct list *l; (l = list_first(&d->others.own_replies));) {
        struct asked *a = CONTAINER_OF(l, struct asked, of_node);
        str reply = buf_str(&a->own_reply);
        answer(a, &reply);
    }
}

/* ---- messages ---- */

static bool wants(const struct other *x, const struct message *m)
{
    enum channel_kind kind = (enum channel_kind)m->kind;

    if (!x->is_known) return true;
    if (has_class(x->classes, class_of(m->keyspace, kind, m->channel))) return true;
    return kind == CHANNEL_PLAIN &&
           has_class(x->classes, class_of(m->keyspace, CHANNEL_PATTERN, m->channel));
}

/* A class depends on no map, so class_of joins the two names only where the number is the id. */
static bool listens_by_number(const struct redis_door *d, const struct other *x,
                              const struct message *m)
{
    struct buf name = {0};

    if (m->kind != CHANNEL_PLAIN || m->keyspace < CORE_KEYSPACE_FIRST) return false;
    u32 number = core_number_of(routes_map(d->routes), m->keyspace);
    bool listens = number != m->keyspace && event_channel_renumber(m->channel, 0, number, &name) &&
                   has_class(x->classes, class_of(m->keyspace, CHANNEL_PLAIN, buf_str(&name)));
    buf_done(&name);
    return listens;
}

static void send(struct redis_door *d, struct other *x, const struct message *m, struct question *q)
{
    struct others *o = &d->others;
    struct frame f = {
        .type = FRAME_PUBLISH, .req = q ? o->last_number : 0, .part = x->is_known ? 0 : NOT_KNOWN};
    struct buf *out = peers_begin(node_peers(d->node), x->id, &f, false);

    if (!out) {
        o->lost++;
        return;
    }
    message_encode(m, out);
    peers_end(node_peers(d->node));
    if (q) ask(d, x, q);
}

enum others_listening others_listening(struct redis_door *d, const struct message *m)
{
    node_id ids[NODE_MEMBERS_MAX];
    u32 count = connected(d, ids);
    enum others_listening all = OTHERS_NONE;

    for (u32 i = 0; i < count; i++) {
        if (!wants(other_of(&d->others, ids[i]), m)) continue;
        if (peers_queued(node_peers(d->node), ids[i]) > WAY_FULL) return OTHERS_FULL;
        all = OTHERS_SOME;
    }
    return all;
}

void others_publish(struct redis_door *d, const struct message *m, struct question *q)
{
    node_id ids[NODE_MEMBERS_MAX];
    u32 count = connected(d, ids);

    d->others.last_number++;
    for (u32 i = 0; i < count; i++) {
        struct other *x = other_of(&d->others, ids[i]);
        if ((wants(x, m) || listens_by_number(d, x, m)) &&
            redis_residency_reaches(d, m->keyspace, ids[i]))
            send(d, x, m, q);
    }
}

void others_ask_channels(struct redis_door *d, const struct channels_ask *a, struct question *q)
{
    struct others *o = &d->others;
    struct frame f = {.type = FRAME_CHANNELS, .req = ++o->last_number};
    node_id ids[NODE_MEMBERS_MAX];
    u32 count = connected(d, ids);

    for (u32 i = 0; i < count; i++) {
        struct buf *out = peers_begin(node_peers(d->node), ids[i], &f, false);
        if (!out) continue;
        channels_ask_encode(a, out);
        peers_end(node_peers(d->node));
        ask(d, other_of(o, ids[i]), q);
    }
}

/* ---- frames ---- */

static struct asker asker_of(const struct other *x, const struct frame *f)
{
    return (struct asker){x->id, f->src_boot, f->req};
}

/* An older node takes a reply for the loss of all earlier ones, so it must get its own now. */
static void report_queued(struct redis_door *d, struct asker to, u32 keyspace)
{
    struct frame f = {
        .type = FRAME_MESSAGES_REPLY, .req = to.number, .dst_boot = to.boot, .part = IS_QUEUED};
    struct peers *peers = node_peers(d->node);

    if (!to.number) return;
    if (peers_level(peers, to.node) < LEVEL_REORDERS) {
        while (sliced_bytes(&d->backlog, keyspace)) sliced_run_now(&d->backlog, keyspace);
    } else if (peers_begin(peers, to.node, &f, false)) {
        peers_end(peers);
    }
}

/* It told us at once; our own connection to it may come a moment later. */
static void say_heard(struct redis_door *d, struct other *x)
{
    struct frame f = {.type = FRAME_LISTENS_REPLY, .req = x->owed, .dst_boot = x->owed_boot};

    if (!x->owed || !peers_begin(node_peers(d->node), x->id, &f, false)) return;
    peers_end(node_peers(d->node));
    x->owed = 0;
}

static err take_classes(struct redis_door *d, struct other *x, const struct frame *f, str body)
{
    if (body.len != LISTENS_BYTES) return ERR_MALFORMED;
    if (f->req < x->version) return OK; /* from a connection of before */
    x->version = f->req;
    x->is_known = true;
    mem_copy(x->classes, body.at, LISTENS_BYTES);
    x->owed = f->req;
    x->owed_boot = f->src_boot;
    say_heard(d, x);
    return OK;
}

static err take_message(struct redis_door *d, struct other *x, const struct frame *f, str body)
{
    struct message m;

    err e = message_decode(body, &m);
    if (e) return e;
    if (m.kind != CHANNEL_PLAIN && m.kind != CHANNEL_SHARD) return ERR_MALFORMED;
    u32 receivers;
    u8 reply[sizeof receivers];
    if (messages_deliver(d, &m, NULL, &receivers)) {
        put_u32(reply, receivers);
        others_reply(d, asker_of(x, f), str_from(reply, sizeof reply));
    } else {
        backlog_add_message(d, &m, asker_of(x, f));
        report_queued(d, asker_of(x, f), m.keyspace);
    }
    if (f->part == NOT_KNOWN) {
        if (!d->others.version) note_change(&d->others);
        x->told = 0;
        d->others.untold = true;
    }
    return OK;
}

static err take_channels_ask(struct redis_door *d, struct other *x, const struct frame *f, str body)
{
    struct channels_ask a;

    err e = channels_ask_decode(body, &a);
    if (e) return e;
    if (a.kind >= CHANNEL_KINDS) return ERR_MALFORMED;
    struct buf rows = {0};
    if (messages_put_channels(d, &a, NULL, &rows)) {
        others_reply(d, asker_of(x, f), buf_str(&rows));
    } else {
        backlog_add_listing(d, &a, asker_of(x, f));
        report_queued(d, asker_of(x, f), a.keyspace);
    }
    buf_done(&rows);
    return OK;
}

err others_on_frame(struct redis_door *d, node_id from, const struct frame *f, str body)
{
    struct other *x = other_of(&d->others, from);

    switch (f->type) {
    case FRAME_LISTENS: return take_classes(d, x, f, body);
    case FRAME_PUBLISH: return take_message(d, x, f, body);
    case FRAME_CHANNELS: return take_channels_ask(d, x, f, body);
    case FRAME_MESSAGES_REPLY: take_reply(&d->others, x, f, body); return OK;
    case FRAME_LISTENS_REPLY:
        x->heard = u64_max(x->heard, f->req);
        look_at_hearings(d);
        return OK;
    default: return OK;
    }
}

void others_on_lost(struct redis_door *d, node_id peer)
{
    struct other *x = other_of(&d->others, peer);

    x->told = x->heard = x->version = x->owed = 0;
    x->is_known = false;
    d->others.untold = true;
    give_up(x);
    look_at_hearings(d);
}

static void expire(struct list *asked, nanos now, nanos limit)
{
    for (struct list *l; (l = list_first(asked));) {
        struct asked *a = CONTAINER_OF(l, struct asked, of_node);
        if (now <= a->at + limit) return;
        answer(a, NULL);
    }
}

/* Its subscribers may get the message all the same. */
static void leave_silent(struct redis_door *d)
{
    LIST_EACH(l, &d->others.nodes)
    {
        struct other *x = CONTAINER_OF(l, struct other, link);
        if (list_is_empty(&x->asked) && list_is_empty(&x->queued)) continue;
        if (peers_silence(node_peers(d->node), x->id) > SILENCE_MAX) give_up(x);
        expire(&x->asked, d->self->now, ANSWER_MAX);
        expire(&x->queued, d->self->now, QUEUED_MAX);
    }
}

/* There is a new connection: who is at its other end may not have been told. */
static void look_for_new(struct redis_door *d)
{
    u64 connects = peers_stats(node_peers(d->node))->connects;

    if (LIKELY(connects == d->others.connects)) return;
    d->others.connects = connects;
    d->others.untold = true;
    LIST_EACH(l, &d->others.nodes) say_heard(d, CONTAINER_OF(l, struct other, link));
}

void others_turn(struct redis_door *d)
{
    sweep(&d->others, d->self->now);
    look_for_new(d);
    if (UNLIKELY(d->others.untold)) tell_all(d);
    leave_silent(d);
    if (!list_is_empty(&d->others.hearings)) look_at_hearings(d);
}

void others_done(struct others *o)
{
    struct list *l;

    while ((l = list_first(&o->nodes))) {
        struct other *x = CONTAINER_OF(l, struct other, link);
        while (!list_is_empty(&x->asked))
            asked_free(CONTAINER_OF(list_first(&x->asked), struct asked, of_node));
        list_remove(l);
        mem_free(x);
    }
    hash_table_done(&o->asked);
}
