/* See deliver.h. A message is put into words once for all who speak the same protocol. */
#include "frontend/redis/pubsub/deliver.h"

#include "base/glob.h"
#include "frontend/redis/door_state.h"
#include "frontend/redis/pubsub/event_channel.h"
#include "frontend/redis/version.h"
#include "model/core/hidden.h"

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

/* From Redis 7.2 on, a client gets its own messages after the reply. Beyond the limit of pushes,
 * redis_push drops the client anyway. */
static bool follows_reply(const struct redis_door *d, const struct client *c)
{
    const struct slot *s = d->publisher;

    return s && s->client == c && redis_version(d) >= REDIS_7_2 &&
           (!d->push.drop || s->tracking.behind.len <= d->push.drop);
}

static u32 push_to(struct redis_door *d, const struct channel *ch, const struct message *m,
                   bool by_pattern, enum audience audience)
{
    struct wording words = {m, by_pattern ? ch : NULL, d->wording};
    u32 count = 0;

    buf_clear(&d->wording[0]);
    buf_clear(&d->wording[1]);
    LIST_EACH(l, &ch->subscriptions)
    {
        struct client *c = CONTAINER_OF(l, struct subscription, of_channel)->client;
        if (c->gone || c->closed) continue;
        if (audience == NOBODY) break;
        if (audience == (c->settings.by_number ? SELECTED_OTHERWISE : SELECTED_BY_NUMBER)) continue;
        str push = words_for(&words, c->settings.proto);
        if (follows_reply(d, c))
            buf_append_str(&d->publisher->tracking.behind, push);
        else
            redis_push(c, push);
        count++;
    }
    return count;
}

/* `other_name` is empty, or the channel's other name: patterns that match it too serve `if_both`. */
static u32 deliver(struct redis_door *d, const struct message *m, str other_name,
                   enum audience if_both)
{
    const struct subscriptions *s = &d->subscriptions;
    const struct channel *ch = subscriptions_find(s, m->keyspace, (enum channel_kind)m->kind,
                                                  m->channel);
    u32 count = ch ? push_to(d, ch, m, false, ALL) : 0;

    if (m->kind == CHANNEL_PLAIN && s->counts[CHANNEL_PATTERN]) {
        const struct keyspace_channels *k = subscriptions_in(s, m->keyspace);
        if (!k) return count;
        LIST_EACH(l, &k->of[CHANNEL_PATTERN])
        {
            ch = CONTAINER_OF(l, struct channel, of_keyspace);
            if (!glob_match(channel_name(ch), m->channel)) continue;
            bool matches_both = other_name.len && glob_match(channel_name(ch), other_name);
            count += push_to(d, ch, m, true, matches_both ? if_both : ALL);
        }
    }
    for (u32 i = 0; i < ARRAY_LEN(d->wording); i++)
        if (d->wording[i].cap > MIB) buf_done(&d->wording[i]);
    return count;
}

u32 messages_deliver(struct redis_door *d, const struct message *m)
{
    struct message numbered = *m;
    struct buf name = {0};

    /* A client that could publish here would send Sentinel clients, and their passwords, anywhere. */
    if (UNLIKELY(str_equal(m->channel, STR(SENTINEL_SWITCH_CHANNEL)))) return 0;
    bool has_two_names = m->keyspace >= CORE_KEYSPACE_FIRST && m->kind == CHANNEL_PLAIN &&
                         event_channel_renumber(m->channel, 0,
                                                core_number_of(routes_map(d->routes), m->keyspace),
                                                &name);
    numbered.channel = buf_str(&name);
    u32 count = deliver(d, m, numbered.channel, SELECTED_OTHERWISE);
    if (has_two_names) count += deliver(d, &numbered, m->channel, SELECTED_BY_NUMBER);
    if (has_two_names && core_number_of(routes_map(d->routes), m->keyspace) != m->keyspace) {
        buf_clear(&name); /* SELECT takes the id too */
        (void)event_channel_renumber(m->channel, 0, m->keyspace, &name);
        numbered.channel = buf_str(&name);
        count += deliver(d, &numbered, m->channel, NOBODY);
    }
    buf_done(&name);
    return count;
}

void messages_announce(struct redis_door *d, const struct message *m, bool to_stars)
{
    const struct keyspace_channels *k = subscriptions_in(&d->subscriptions, m->keyspace);
    const struct channel *ch = subscriptions_find(&d->subscriptions, m->keyspace, CHANNEL_PLAIN,
                                                  m->channel);

    if (ch) push_to(d, ch, m, false, ALL);
    if (!k) return;
    LIST_EACH(l, &k->of[CHANNEL_PATTERN])
    {
        ch = CONTAINER_OF(l, struct channel, of_keyspace);
        str pattern = channel_name(ch);
        if ((to_stars || !memchr(pattern.at, '*', pattern.len)) && glob_match(pattern, m->channel))
            push_to(d, ch, m, true, ALL);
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

void messages_put_channels(struct redis_door *d, const struct channels_ask *a, struct buf *out)
{
    const struct keyspace_channels *k = subscriptions_in(&d->subscriptions, a->keyspace);
    struct reader r = reader_of(a->names);
    size_t from = out->len;
    str pattern = {0};
    u32 none;

    if (a->names.len && !a->by_pattern) {
        put_named(d, a, out);
        return;
    }
    bool all = !channel_row_next(&r, &pattern, &none);
    if (!k) return;
    LIST_EACH(l, &k->of[a->kind])
    {
        const struct channel *ch = CONTAINER_OF(l, struct channel, of_keyspace);
        if (out->len - from > d->config->value_bytes_max) return; /* too many, the asker sees */
        if (all || glob_match(pattern, channel_name(ch)))
            channel_row_put(out, channel_name(ch), ch->subscribers);
    }
}
