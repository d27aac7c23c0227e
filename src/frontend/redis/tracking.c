/* See tracking.h. */
#include "frontend/redis/tracking.h"
#include "frontend/redis/rights.h"

#include "base/hash.h"
#include "base/mem.h"
#include "base/mutant.h"
#include "model/kv/redis/named.h"
#include "frontend/redis/copies.h"
#include "frontend/redis/door_state.h"
#include "model/kv/redis/context.h"
#include "replica/machine/parcel.h"
#include "wire/peer/track.h"

#define IDLE_MAX                                                                                   \
    (10 * NANOS_SEC) /* without clients that keep copies, before partitions hear of it */

static struct tracking *tracking_of(struct keeper *k)
{
    return CONTAINER_OF(k, struct tracking, keeper);
}
static struct client *client_at(struct list *at)
{
    return CONTAINER_OF(at, struct client, tracking.among);
}

static struct redis_door *door_of(struct keeper *k)
{
    return CONTAINER_OF(tracking_of(k), struct redis_door, tracking);
}

/* ---- BCAST ---- */

static void tell_prefix(struct client *c, str prefix, const struct key_change *changes, u32 count)
{
    struct buf names = {0};
    struct slot *behind = NULL;
    u32 told = 0;

    for (u32 i = 0; i < count; i++) {
        str key = changes[i].key;
        bool own = changes[i].by && changes[i].by->client == c;
        bool fits = key.len >= prefix.len && mem_equal(key.at, prefix.at, prefix.len);
        if (!fits || (own && c->tracking.noloop && !changes[i].expired)) continue;
        if (!redis_rights_see(c, key)) continue;
        if (own) behind = changes[i].by;
        redis_put_key(&names, key);
        told++;
    }
    if (told) redis_tell_changed(c, told, buf_str(&names), behind);
    buf_done(&names);
}

/* One message for each prefix. */
static void broadcast(struct redis_door *d, u32 keyspace, const struct key_change *changes,
                      u32 count)
{
    str prefix;

    LIST_EACH(at, &d->tracking.clients)
    {
        struct client *c = client_at(at);
        struct reader r = reader_of(buf_str(&c->tracking.prefixes));
        if (!count || !c->tracking.bcast || c->keyspace->id != keyspace) continue;
        while (track_next_prefix(&r, &prefix)) tell_prefix(c, prefix, changes, count);
    }
}

/* ---- news of partitions ---- */

/* Now, not at the end of the turn: a write may be waiting for it. */
static void send_now(struct redis_door *d)
{
    LIST_EACH(at, &d->clients.dirty)
    {
        struct client *c = CONTAINER_OF(at, struct client, dirty);
        if (!c->gone && !c->closed) env_flush(d->env, &c->stream);
    }
}

static void note_recent(struct tracking *t, u64 hash, const struct slot *by)
{
    t->recent[t->recent_count++ % TRACKING_RECENT] = (struct recent_change){hash, by};
}

static void on_changed(struct keeper *k, struct gateway *g, u32 keyspace, str events)
{
    struct redis_door *d = door_of(k);
    struct tracking *t = &d->tracking;
    struct reader r = reader_of(events);
    struct key_change *changes = NULL;
    struct track_event e;
    u32 count = 0, cap = 0;

    while (track_next_event(&r, &e)) {
        struct slot *by = redis_slot_of(gateway_request_at(g, e.by));
        bool expired = e.kind == TRACK_EXPIRED;
        u64 hash = e.kind == TRACK_HASH ? get_u64(e.subject.at)
                                        : hash64(e.subject.at, e.subject.len);
        note_recent(t, hash, by);
        if (e.kind == TRACK_ALL) {
            redis_copies_void_all(d, keyspace, true, by);
        } else if (e.kind == TRACK_HASH) {
            redis_copies_void_hash(d, keyspace, hash);
        } else {
            const struct key_change change = {e.subject, by, expired};
            redis_copies_void_key(d, keyspace, &change, hash);
            if (!t->prefix_count) continue;
            changes = mem_grow(changes, count, &cap, sizeof *changes);
            changes[count++] = change;
        }
    }
    broadcast(d, keyspace, changes, count);
    mem_free(changes);
    send_now(d);
}

static void on_lost(struct keeper *k, u32 keyspace)
{
    redis_copies_void_all(door_of(k), keyspace, false, NULL);
    send_now(door_of(k));
}

/* What changed before was not told to those who read nothing by themselves. */
static void on_begun(struct keeper *k, u32 keyspace)
{
    struct redis_door *d = door_of(k);

    LIST_EACH(at, &d->tracking.clients)
    {
        struct client *c = client_at(at);
        bool meant = c->tracking.bcast && c->keyspace->id == keyspace &&
                     list_is_empty(&c->tracking.waits);
        if (meant) redis_tell_changed(c, 0, str_from("", 0), NULL);
    }
    send_now(d);
}

static const struct keeper_ops keeper_ops = {on_changed, on_lost, on_begun};

void redis_tracking_look(struct redis_door *d)
{
    struct tracking *t = &d->tracking;
    nanos now = env_mono(d->env);

    if (LIKELY(now < t->sure_until && t->looked_at == d->self->now) || d->reply.is_open) return;
    t->looked_at = d->self->now;
    t->sure_until = keeper_look(&t->keeper, now);
}

/* ---- requests ---- */

bool redis_client_keeps(const struct client *c)
{
    const struct client_tracking *t = &c->tracking;

    if (LIKELY(!t->is_on) || t->bcast) return false;
    if (t->optin) return t->caching == CACHING_YES;
    return !t->optout || t->caching != CACHING_NO;
}

const char *redis_tracking_refusal(const struct client *c)
{
    if (c->keyspace->single_key)
        return "ERR a keyspace with leader=none does not support client tracking: send CLIENT "
               "TRACKING OFF, or use a keyspace with leader=yes";
    return "NOMERGE an eventual keyspace does not support client tracking: send CLIENT TRACKING "
           "OFF, or use a linearizable keyspace";
}

void redis_tracking_ask(struct slot *s)
{
    s->tracking.seen = s->client->door->tracking.recent_count;
    s->req.keeps = s->req.kind == GATEWAY_READ || s->req.kind == GATEWAY_WRITE;
}

/* Did it change while the reply was on its way? Who wants to hear nothing of its own changes knows them. */
static bool is_overtaken(const struct tracking *t, const struct slot *s, u64 hash)
{
    const struct slot *own = s->client->tracking.noloop ? s : NULL;

    if (MUTANT(news_overtake_the_value)) return false;
    if (t->recent_count - s->tracking.seen > TRACKING_RECENT) return true;
    for (u64 i = s->tracking.seen; i < t->recent_count; i++) {
        const struct recent_change *r = &t->recent[i % TRACKING_RECENT];
        if (r->hash == hash && !(own && r->by == own)) return true;
    }
    return false;
}

/* To remember more would stall the event loop. The client then drops its whole cache. */
enum { KEYS_PER_REPLY_MAX = 32768 };

struct answered {
    struct slot *slot;
    bool told; /* the partition tells when they change */
    struct buf void_keys;
    u32 void_count, key_count;
};

static void take_key(void *context, str key)
{
    struct answered *a = context;
    struct client *c = a->slot->client;

    if (++a->key_count > KEYS_PER_REPLY_MAX) return;
    u64 hash = hash64(key.at, key.len);
    if (a->told && !is_overtaken(&c->door->tracking, a->slot, hash)) {
        redis_copies_remember(c, a->slot->ask.keyspace, key, hash);
        return;
    }
    redis_put_key(&a->void_keys, key);
    a->void_count++;
}

void redis_tracking_answered(struct slot *s, const struct gateway_reply *reply)
{
    struct answered a = {.slot = s, .told = gateway_tells_changes(s->ask.gateway, &s->req)};
    struct entry e;

    if (reply->failed || reply->moved || s->client->gone || !s->client->tracking.is_on) return;
    if (entry_decode(rcbuf_str(s->req.entry), &e)) return;
    kv_each_key(&e, KV_KEYS_READ, take_key, &a);
    struct parcel_message note;
    for (struct reader r = reader_of(s->messages); parcel_next(&r, &note);) {
        if (note.kind == PARCEL_KEY_READ) take_key(&a, note.channel);
        if (note.kind == PARCEL_KEYS_UNLISTED) redis_tell_changed(s->client, 0, STR(""), s);
    }
    if (a.key_count > KEYS_PER_REPLY_MAX)
        redis_tell_changed(s->client, 0, STR(""), s);
    else if (a.void_count)
        redis_tell_changed(s->client, a.void_count, buf_str(&a.void_keys), s);
    s->tracking.is_answered = true;
    buf_done(&a.void_keys);
}

void redis_tracking_follow(struct slot *s)
{
    if (!s->client->gone) redis_push_behind_reply(s->client, buf_str(&s->tracking.behind));
    buf_done(&s->tracking.behind);
}

/* ---- clients come and go ---- */

void redis_tracking_init(struct tracking *t)
{
    keeper_init(&t->keeper, &keeper_ops);
    list_init(&t->clients);
    list_init(&t->waiting);
    t->keys_max = 1000000; /* Redis's */
}

void redis_tracking_done(struct redis_door *d)
{
    keeper_done(&d->tracking.keeper);
    redis_copies_forget(&d->tracking, 0);
    hash_table_done(&d->tracking.copies);
}

u32 redis_prefixes_merge(struct buf *all, str more)
{
    struct reader left = reader_of(buf_str(all)), right = reader_of(more);
    struct buf merged = {0};
    str a, b;
    bool has_a = track_next_prefix(&left, &a), has_b = track_next_prefix(&right, &b);
    u32 count = 0;

    for (; has_a || has_b; count++) {
        int order = !has_b ? -1 : !has_a ? 1 : str_compare(a, b);
        track_put_prefix(order <= 0 ? a : b, &merged);
        if (order <= 0) has_a = track_next_prefix(&left, &a);
        if (order >= 0) has_b = track_next_prefix(&right, &b);
    }
    buf_done(all);
    *all = merged;
    return count;
}

void redis_tracking_gather_prefixes(struct redis_door *d)
{
    struct tracking *t = &d->tracking;
    struct buf all = {0};
    u32 count = 0;

    t->longest_prefixes = 0;
    LIST_EACH(at, &t->clients)
    {
        str own = buf_str(&client_at(at)->tracking.prefixes);
        t->longest_prefixes = size_max(t->longest_prefixes, own.len);
        if (own.len && all.len <= TRACKING_PREFIXES_MAX) count = redis_prefixes_merge(&all, own);
    }
    if (all.len >
        TRACKING_PREFIXES_MAX) { /* the leaders report every key, and `broadcast` filters */
        buf_clear(&all);
        track_put_prefix(STR(""), &all);
    }
    if (!str_equal(buf_str(&all), buf_str(&t->keeper.prefixes))) {
        buf_done(&t->keeper.prefixes);
        t->keeper.prefixes = all;
        t->keeper.prefixes_version++;
        t->prefix_count = count;
        t->routes_version = 0; /* all partitions are told */
    } else {
        buf_done(&all);
    }
}

/* A write may be waiting until it is told, so its socket has to be with this reactor (reactor/home.h). */
static bool is_here(struct client *c)
{
    c->stream.roams = false;
    if (UNLIKELY(c->stream.is_away)) env_flush(c->door->env, &c->stream);
    return !c->stream.is_away;
}

static bool is_told_at_once(struct client *c)
{
    u64 other = c->tracking.redirect;
    struct client *to = other ? redis_client_find(c->door, other) : NULL;

    return is_here(c) && (!to || is_here(to));
}

/* Every partition of the keyspace tells changes, or will. */
static bool keep_all(struct client *c)
{
    struct redis_door *d = c->door;
    u32 count = routes_count(d->routes, c->keyspace);
    bool ready = is_told_at_once(c) && count > 0;
    u64 part;

    for (u32 i = 0; i < count; i++) {
        struct partition *h = routes_at(d->routes, c->keyspace, i, &part);
        if (h) gateway_keep(h->gateway, &d->tracking.keeper, c->keyspace->id);
        ready &= h && gateway_is_kept(h->gateway, d->tracking.keeper.prefixes_version);
    }
    return ready;
}

void redis_tracking_begin(struct client *c)
{
    struct tracking *t = &c->door->tracking;

    if (!list_is_empty(&c->tracking.among)) return;
    list_push(&t->clients, &c->tracking.among);
    t->client_count++;
}

bool redis_tracking_is_ready(struct client *c) { return keep_all(c); }

void redis_tracking_move(struct client *c)
{
    if (!c->tracking.is_on) return;
    c->tracking.has_moved = true;
    c->door->tracking.routes_version = 0;
}

void redis_tracking_end(struct client *c)
{
    struct tracking *t = &c->door->tracking;
    bool had_prefixes = c->tracking.prefixes.len != 0;

    if (!c->tracking.is_on) return;
    list_remove(&c->tracking.among);
    list_remove(&c->tracking.waits);
    buf_done(&c->tracking.prefixes);
    c->tracking = (struct client_tracking){0};
    list_init(&c->tracking.among);
    list_init(&c->tracking.waits);
    t->client_count--;
    t->idle_since = c->door->self->now;
    if (had_prefixes) redis_tracking_gather_prefixes(c->door);
}

/* ---- the turn ---- */

static void answer_waiting(struct redis_door *d)
{
    LIST_EACH_SAFE(at, &d->tracking.waiting)
    {
        struct client *c = CONTAINER_OF(at, struct client, tracking.waits);
        struct slot *s = c->queue.barrier;
        bool ready = keep_all(c), late = d->self->now >= c->tracking.waits_until;
        if (!c->gone && s && !ready && !late) continue;
        list_remove(&c->tracking.waits);
        if (c->gone || !s) continue;
        if (ready ||
            !c->tracking.bcast) { /* else what is read meanwhile is void behind its reply */
            redis_slot_answer(s, STR("+OK\r\n"));
        } else {
            redis_tracking_end(c);
            redis_slot_tell(s, (struct outcome){.kind = OUTCOME_NO_QUORUM});
        }
    }
}

/* Partitions that are new to this node. */
static void keep_new(struct redis_door *d)
{
    struct tracking *t = &d->tracking;
    const struct keyspace_routes *last = NULL;

    if (t->routes_version == d->routes->version) return;
    t->routes_version = d->routes->version;
    LIST_EACH(at, &t->clients)
    {
        struct client *c = client_at(at);
        if (c->keyspace != last) keep_all(c);
        last = c->keyspace;
    }
}

void redis_tracking_turn(struct redis_door *d)
{
    struct tracking *t = &d->tracking;

    if (LIKELY(!t->client_count)) {
        bool idle = !list_is_empty(&t->keeper.sessions) &&
                    (d->stopping || d->self->now >= t->idle_since + IDLE_MAX);
        if (!idle) return;
        keeper_leave(&t->keeper);
        t->idle_since = d->self->now; /* a session stays in the list until its leader is found */
        return;
    }
    redis_tracking_look(d);
    keep_new(d);
    answer_waiting(d);
    redis_copies_evict(d);
}

nanos redis_tracking_deadline(const struct redis_door *d)
{
    const struct tracking *t = &d->tracking;
    nanos now = d->self->now;

    if (!list_is_empty((const struct list *)&t->waiting)) return now + 5 * NANOS_MS;
    if (redis_copies_are_full(d)) return now;
    return t->client_count || list_is_empty((const struct list *)&t->keeper.sessions)
               ? NANOS_NEVER
               : t->idle_since + IDLE_MAX;
}
