/* See deliver.h. A message is put into words once for all who speak the same protocol. */
#include "frontend/redis/pubsub/deliver.h"

#include "base/glob.h"
#include "frontend/redis/door_state.h"
#include "frontend/redis/pubsub/event_channel.h"
#include "frontend/redis/version.h"
#include "model/core/hidden.h"

/* In units of the meter. */
#define INLINE_MAX 500000u /* for one keyspace in one iteration */
#define PUSH_COST  100u

/* The cost is an upper bound. */
static bool may_run_inline(struct redis_door *d, struct keyspace_channels *k, u64 cost)
{
    u64 most = d->env->slice_units ? 2ULL * d->env->slice_units : INLINE_MAX;

    if (k->spent_at != d->self->now) k->spent = 0;
    k->spent_at = d->self->now;
    k->spent += cost;
    return !cost || (k->spent <= most && !sliced_bytes(&d->backlog, k->keyspace));
}

struct wording {
    const struct message *message;
    const struct channel *pattern; /* that it matched; NULL: it is for the channel itself */
    struct buf *bytes;             /* for RESP2, RESP3; empty: nobody has needed it yet */
};

static str words_for(const struct wording *m, u8 proto)
{
    struct buf *out = &m->bytes[proto >= 3];
    struct resp_writer w = {out, proto};

    if (out->len) return buf_str(out);
    resp_push(&w, m->pattern ? 4 : 3);
    if (m->pattern) {
        resp_bulk_text(&w, "pmessage");
        resp_bulk(&w, channel_name(m->pattern));
    } else {
        resp_bulk_text(&w, m->message->kind == CHANNEL_SHARD ? "smessage" : "message");
    }
    resp_bulk(&w, m->message->channel);
    resp_bulk(&w, m->message->text);
    return buf_str(out);
}

/* A pattern that matches both names of a notification (event_channel.h) gets it once, under the
 * number that its client has selected. */
enum audience { ALL, SELECTED_BY_NUMBER, SELECTED_OTHERWISE, NOBODY };

/* From Redis 7.2 on, a client gets its own messages after the reply. Other messages follow the reply
 * of an EXEC that subscribes. */
static struct slot *reply_before(struct redis_door *d, const struct delivery *late,
                                 const struct client *c)
{
    struct slot *s = late ? others_publisher(d, late->question) : d->publisher;

    if (s && s->client == c) return redis_version(d) < REDIS_7_2 ? NULL : s;
    s = c->queue.barrier;
    return s && s->holds_messages ? s : NULL;
}

/* The caller of a late delivery has pinned the channel. */
static u32 push_to(struct redis_door *d, struct channel *ch, const struct message *m,
                   enum audience audience, struct delivery *late)
{
    struct wording words = {m, ch->kind == CHANNEL_PATTERN ? ch : NULL,
                            late ? late->wording : d->wording};
    struct list *own, **next = late ? &ch->resume : &own;
    u32 count = 0;

    buf_clear(&words.bytes[0]);
    buf_clear(&words.bytes[1]);
    for (*next = ch->subscriptions.next; *next != &ch->subscriptions && audience != NOBODY;) {
        const struct subscription *x = CONTAINER_OF(*next, struct subscription, of_channel);
        struct client *c = x->client;
        *next = x->of_channel.next;
        if (c->gone || c->closed || (late && x->serial > late->serial_max)) continue;
        if (audience == (c->settings.by_number ? SELECTED_OTHERWISE : SELECTED_BY_NUMBER)) continue;
        str push = words_for(&words, c->settings.proto);
        struct slot *reply = reply_before(d, late, c);
        if (!reply)
            redis_push(c, push);
        else if (d->push.drop && reply->tracking.behind.len > d->push.drop)
            redis_push_drop(c, "gets too many messages during one request");
        else
            buf_append_str(&reply->tracking.behind, push);
        count++;
        if (late) meter_work(&late->meter, PUSH_COST + push.len);
    }
    return count;
}

struct naming { /* a message under one name of its channel */
    struct message message;
    str other_name; /* may be empty; the patterns that match it too serve `if_both` */
    enum audience if_both;
};

static struct channel *channel_of(struct redis_door *d, const struct message *m)
{
    return subscriptions_find(&d->subscriptions, m->keyspace, (enum channel_kind)m->kind,
                              m->channel);
}

static u64 cost_of(struct redis_door *d, const struct keyspace_channels *k, const struct message *m)
{
    const struct channel *ch = channel_of(d, m);
    u64 pushes = (ch ? ch->subscribers : 0) + k->subscriptions[CHANNEL_PATTERN];

    return pushes * (PUSH_COST + (m->channel.len + m->text.len) / 4) +
           k->name_bytes[CHANNEL_PATTERN] * m->channel.len;
}

static u32 deliver(struct redis_door *d, const struct naming *n, struct delivery *late)
{
    struct subscriptions *s = &d->subscriptions;
    struct meter *meter = late ? &late->meter : NULL;
    const struct message *m = &n->message;
    struct channel *ch = channel_of(d, m);
    u32 count = 0;

    if (ch) {
        ch->pins++;
        count = push_to(d, ch, m, ALL, late);
        subscriptions_unpin(s, ch);
    }
    if (m->kind != CHANNEL_PLAIN || !s->counts[CHANNEL_PATTERN]) return count;
    for (ch = NULL; (ch = subscriptions_next(s, m->keyspace, CHANNEL_PATTERN, ch));) {
        meter_work(meter, METER_STEP);
        if (!meter_glob(meter, channel_name(ch), m->channel)) continue;
        bool matches_both = n->other_name.len && meter_glob(meter, channel_name(ch), n->other_name);
        count += push_to(d, ch, m, matches_both ? n->if_both : ALL, late);
    }
    return count;
}

/* A notification also has the keyspace's number in its name, and its id, which SELECT takes too. */
static u32 name_message(struct redis_door *d, const struct message *m, struct buf texts[2],
                        struct naming out[3])
{
    out[0] = (struct naming){*m, {0}, SELECTED_OTHERWISE};
    if (m->keyspace < CORE_KEYSPACE_FIRST || m->kind != CHANNEL_PLAIN) return 1;
    u32 number = core_number_of(routes_map(d->routes), m->keyspace);
    if (!event_channel_renumber(m->channel, 0, number, &texts[0])) return 1;
    out[1] = (struct naming){*m, m->channel, SELECTED_BY_NUMBER};
    out[0].other_name = out[1].message.channel = buf_str(&texts[0]);
    if (number == m->keyspace) return 2;
    (void)event_channel_renumber(m->channel, 0, m->keyspace, &texts[1]);
    out[2] = (struct naming){*m, m->channel, NOBODY};
    out[2].message.channel = buf_str(&texts[1]);
    return 3;
}

bool messages_deliver(struct redis_door *d, const struct message *m, struct delivery *late,
                      u32 *count)
{
    struct keyspace_channels *k = subscriptions_in(&d->subscriptions, m->keyspace);
    struct buf texts[2] = {0};
    struct naming namings[3];
    u64 cost = 0;

    *count = 0;
    /* A client that could publish here would send Sentinel clients, and their passwords, anywhere. */
    if (!k || UNLIKELY(str_equal(m->channel, STR(SENTINEL_SWITCH_CHANNEL)))) return true;
    u32 names = name_message(d, m, texts, namings);
    for (u32 i = 0; i < names; i++) cost += cost_of(d, k, &namings[i].message);
    bool runs = late || may_run_inline(d, k, cost);
    for (u32 i = 0; runs && i < names; i++) *count += deliver(d, &namings[i], late);
    for (u32 i = 0; i < ARRAY_LEN(texts); i++) buf_done(&texts[i]);
    return runs;
}

void messages_announce(struct redis_door *d, const struct message *m, bool to_stars)
{
    const struct keyspace_channels *k = subscriptions_in(&d->subscriptions, m->keyspace);
    struct channel *ch = channel_of(d, m);

    if (ch) push_to(d, ch, m, ALL, NULL);
    if (!k) return;
    LIST_EACH(l, &k->of[CHANNEL_PATTERN])
    {
        ch = CONTAINER_OF(l, struct channel, of_keyspace);
        str pattern = channel_name(ch);
        if ((to_stars || !memchr(pattern.at, '*', pattern.len)) && glob_match(pattern, m->channel))
            push_to(d, ch, m, ALL, NULL);
    }
}

/* ---- who asks for channels ---- */

static void put_named(struct redis_door *d, const struct channels_ask *a, struct buf *out)
{
    struct reader r = reader_of(a->names);
    str name;

    for (u32 none; channel_row_next(&r, &name, &none);) {
        const struct channel *ch = subscriptions_find(&d->subscriptions, a->keyspace,
                                                      (enum channel_kind)a->kind, name);
        channel_row_put(out, name, ch ? ch->subscribers : 0);
    }
}

bool messages_put_channels(struct redis_door *d, const struct channels_ask *a,
                           struct delivery *late, struct buf *out)
{
    struct subscriptions *s = &d->subscriptions;
    struct keyspace_channels *k = subscriptions_in(s, a->keyspace);
    struct meter *meter = late ? &late->meter : NULL;
    struct reader r = reader_of(a->names);
    size_t end = out->len + d->config->value_bytes_max; /* beyond it, the asker sees too many */
    str pattern = STR("*");
    u32 none;

    if (a->names.len && !a->by_pattern) {
        put_named(d, a, out);
        return true;
    }
    if (a->names.len) (void)channel_row_next(&r, &pattern, &none);
    if (k && !late && !may_run_inline(d, k, k->name_bytes[a->kind] * (pattern.len + 1)))
        return false;
    for (struct channel *ch = NULL; (ch = subscriptions_next(s, a->keyspace, a->kind, ch));) {
        meter_work(meter, METER_STEP);
        if (out->len <= end && meter_glob(meter, pattern, channel_name(ch)) && ch->subscribers)
            channel_row_put(out, channel_name(ch), ch->subscribers);
    }
    return true;
}
