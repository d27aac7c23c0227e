/* See others.h. */
#include "frontend/redis/pubsub/others.h"

#include "base/hash.h"
#include "base/mem.h"
#include "base/mutant.h"
#include "frontend/redis/residency.h"
#include "model/core/hidden.h"
#include "server/node/node_calls.h"
#include "frontend/redis/door_state.h"
#include "frontend/redis/pubsub/deliver.h"
#include "frontend/redis/pubsub/event_channel.h"

#define LEVEL       2         /* that brought these frames */
#define SWEEP_EVERY NANOS_SEC /* who subscribes again soon need not wait */
#define SILENCE_MAX NANOS_SEC /* of a node whose answer somebody waits for */
#define ANSWER_MAX                                                                                 \
    NANOS_SEC /* it may be lost: who has just come back is asked by those who have no way to it yet */
#define WAY_FULL  (64 * MIB) /* to one node: no more is taken from publishers */
#define NOT_KNOWN 1          /* in `part` of PUBLISH: its receiver has not said where it listens */

struct other {
    struct list link;
    node_id id;
    u64 told, heard; /* versions: sent on this connection, acknowledged */
    u64 owed;        /* its version that it does not know to be heard: there was no way to it yet */
    u32 owed_boot;
    bool is_known; /* its own classes are: */
    u64 version;
    u8 classes[LISTENS_BYTES];
    struct list asked; /* struct asked.of_node, in order */
};

struct asked { /* a node, one question */
    struct list of_node, of_question;
    struct question *question;
    u64 number;
    nanos at;
};

void others_init(struct others *o)
{
    list_init(&o->nodes);
    list_init(&o->hearings);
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
    u32 count = connected(d, ids), told = 0;

    if (!o->version) return; /* nobody has ever listened here */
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

static void ask(struct redis_door *d, struct other *x, struct question *q)
{
    struct asked *a = mem_zalloc(sizeof *a);

    a->question = q;
    a->number = d->others.last_number;
    a->at = d->self->now;
    list_push(&x->asked, &a->of_node);
    list_push(&q->asked, &a->of_question);
}

static void asked_free(struct asked *a)
{
    list_remove(&a->of_node);
    list_remove(&a->of_question);
    mem_free(a);
}

static void answer(struct asked *a, str *reply)
{
    struct question *q = a->question;

    asked_free(a);
    if (reply && q->answered) q->answered(q, *reply);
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

    while ((l = list_first(&x->asked))) answer(CONTAINER_OF(l, struct asked, of_node), NULL);
}

static void take_reply(struct other *x, u64 number, str reply)
{
    struct list *l;

    while ((l = list_first(&x->asked))) {
        struct asked *a = CONTAINER_OF(l, struct asked, of_node);
        if (a->number > number) return; /* an answer that came too late */
        bool is_its = a->number == number;
        answer(a, is_its ? &reply : NULL);
        if (is_its) return;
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

    if (q) list_init(&q->asked);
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

    list_init(&q->asked);
    for (u32 i = 0; i < count; i++) {
        struct buf *out = peers_begin(node_peers(d->node), ids[i], &f, false);
        if (!out) continue;
        channels_ask_encode(a, out);
        peers_end(node_peers(d->node));
        ask(d, other_of(o, ids[i]), q);
    }
}

/* ---- frames ---- */

/* Room for an answer; NULL: it is not wanted, or has no way. */
static struct buf *reply_begin(struct redis_door *d, node_id to, const struct frame *f, u16 type)
{
    struct frame reply = {.type = type, .req = f->req, .dst_boot = f->src_boot};
    return f->req ? peers_begin(node_peers(d->node), to, &reply, false) : NULL;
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
    u32 receivers = messages_deliver(d, &m);
    struct buf *out = reply_begin(d, x->id, f, FRAME_MESSAGES_REPLY);
    if (out) {
        buf_append_u32(out, receivers);
        peers_end(node_peers(d->node));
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
    struct buf *out = reply_begin(d, x->id, f, FRAME_MESSAGES_REPLY);
    if (!out) return OK;
    messages_put_channels(d, &a, out);
    peers_end(node_peers(d->node));
    return OK;
}

err others_on_frame(struct redis_door *d, node_id from, const struct frame *f, str body)
{
    struct other *x = other_of(&d->others, from);

    switch (f->type) {
    case FRAME_LISTENS: return take_classes(d, x, f, body);
    case FRAME_PUBLISH: return take_message(d, x, f, body);
    case FRAME_CHANNELS: return take_channels_ask(d, x, f, body);
    case FRAME_MESSAGES_REPLY: take_reply(x, f->req, body); return OK;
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

static struct asked *first_asked(struct other *x)
{
    struct list *l = list_first(&x->asked);
    return l ? CONTAINER_OF(l, struct asked, of_node) : NULL;
}

/* Its subscribers may get the message all the same. */
static void leave_silent(struct redis_door *d)
{
    struct asked *a;

    LIST_EACH(l, &d->others.nodes)
    {
        struct other *x = CONTAINER_OF(l, struct other, link);
        if (list_is_empty(&x->asked)) continue;
        if (peers_silence(node_peers(d->node), x->id) > SILENCE_MAX) give_up(x);
        while ((a = first_asked(x)) && d->self->now > a->at + ANSWER_MAX) answer(a, NULL);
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
}
