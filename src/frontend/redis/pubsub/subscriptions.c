/* See subscriptions.h. */
#include "frontend/redis/pubsub/subscriptions.h"

#include "base/hash.h"
#include "base/mem.h"
#include "frontend/redis/client.h"

void subscriptions_done(struct subscriptions *s)
{
    assert(!s->all.count && !s->channels.count && !s->keyspaces.count);
    hash_table_done(&s->keyspaces);
    hash_table_done(&s->channels);
    hash_table_done(&s->all);
}

/* ---- keyspaces and channels ---- */

static struct keyspace_channels *keyspace_find(const struct subscriptions *s, u32 keyspace)
{
    struct hash_link *l = hash_table_find(&s->keyspaces, hash_mix(0, keyspace));

    for (; l; l = hash_table_next(l)) {
        struct keyspace_channels *k = CONTAINER_OF(l, struct keyspace_channels, in_table);
        if (k->keyspace == keyspace) return k;
    }
    return NULL;
}

struct keyspace_channels *subscriptions_in(const struct subscriptions *s, u32 keyspace)
{
    return keyspace_find(s, keyspace);
}

static struct keyspace_channels *keyspace_of(struct subscriptions *s, u32 keyspace)
{
    struct keyspace_channels *k = keyspace_find(s, keyspace);

    if (k) return k;
    k = mem_zalloc(sizeof *k);
    k->keyspace = keyspace;
    for (u32 i = 0; i < CHANNEL_KINDS; i++) list_init(&k->of[i]);
    hash_table_add(&s->keyspaces, &k->in_table, hash_mix(0, keyspace));
    return k;
}

static u64 hash_of(u32 keyspace, enum channel_kind kind, str name)
{
    return hash_mix(hash64(name.at, name.len), (u64)keyspace << 8 | kind);
}

static struct channel *channel_find(const struct subscriptions *s, u32 keyspace,
                                    enum channel_kind kind, str name)
{
    struct hash_link *l = hash_table_find(&s->channels, hash_of(keyspace, kind, name));

    for (; l; l = hash_table_next(l)) {
        struct channel *ch = CONTAINER_OF(l, struct channel, in_table);
        if (ch->kind == kind && ch->keyspace->keyspace == keyspace &&
            str_equal(channel_name(ch), name))
            return ch;
    }
    return NULL;
}

struct channel *subscriptions_find(const struct subscriptions *s, u32 keyspace,
                                   enum channel_kind kind, str name)
{
    return s->counts[kind] ? channel_find(s, keyspace, kind, name) : NULL;
}

static struct channel *channel_new(struct subscriptions *s, u32 keyspace, enum channel_kind kind,
                                   str name)
{
    struct channel *ch = mem_zalloc(sizeof *ch + name.len);

    ch->keyspace = keyspace_of(s, keyspace);
    ch->keyspace->count++;
    ch->keyspace->name_bytes[kind] += name.len;
    ch->kind = (u8)kind;
    ch->name_bytes = (u32)name.len;
    mem_copy(ch->name, name.at, name.len);
    list_init(&ch->subscriptions);
    list_push(&ch->keyspace->of[kind], &ch->of_keyspace);
    hash_table_add(&s->channels, &ch->in_table, hash_of(keyspace, kind, name));
    s->counts[kind]++;
    s->bytes += sizeof *ch + name.len;
    return ch;
}

static void free_if_unused(struct subscriptions *s, struct channel *ch)
{
    struct keyspace_channels *k = ch->keyspace;

    if (ch->subscribers || ch->pins) return;
    list_remove(&ch->of_keyspace);
    k->name_bytes[ch->kind] -= ch->name_bytes;
    mem_free(ch);
    if (--k->count) return;
    hash_table_remove(&s->keyspaces, &k->in_table);
    mem_free(k);
}

static void channel_end(struct subscriptions *s, struct channel *ch)
{
    hash_table_remove(&s->channels, &ch->in_table);
    s->counts[ch->kind]--;
    s->bytes -= sizeof *ch + ch->name_bytes;
    free_if_unused(s, ch);
}

void subscriptions_unpin(struct subscriptions *s, struct channel *ch)
{
    ch->pins--;
    free_if_unused(s, ch);
}

struct channel *subscriptions_next(struct subscriptions *s, u32 keyspace, enum channel_kind kind,
                                   struct channel *after)
{
    struct keyspace_channels *k = after ? after->keyspace : keyspace_find(s, keyspace);

    if (!k) return NULL;
    struct list *at = after ? after->of_keyspace.next : k->of[kind].next;
    struct channel *next = at == &k->of[kind] ? NULL
                                              : CONTAINER_OF(at, struct channel, of_keyspace);
    if (next) next->pins++;
    if (after) subscriptions_unpin(s, after);
    return next;
}

/* ---- subscriptions ---- */

static u64 hash_of_pair(const struct client *c, const struct channel *ch)
{
    return hash_mix(ch->in_table.hash, c->id);
}

static struct subscription *subscription_find(const struct subscriptions *s, const struct client *c,
                                              const struct channel *ch)
{
    struct hash_link *l = hash_table_find(&s->all, hash_of_pair(c, ch));

    for (; l; l = hash_table_next(l)) {
        struct subscription *x = CONTAINER_OF(l, struct subscription, in_table);
        if (x->client == c && x->channel == ch) return x;
    }
    return NULL;
}

static struct subscriber *subscriber_of(struct subscriptions *s, struct client *c)
{
    if (c->subscriber) return c->subscriber;
    c->subscriber = mem_zalloc(sizeof *c->subscriber);
    for (u32 i = 0; i < CHANNEL_KINDS; i++) list_init(&c->subscriber->of[i]);
    s->bytes += sizeof *c->subscriber;
    return c->subscriber;
}

bool subscriptions_add(struct subscriptions *s, struct client *c, enum channel_kind kind, str name)
{
    u32 keyspace = c->keyspace->id;
    struct channel *ch = channel_find(s, keyspace, kind, name);

    if (ch && subscription_find(s, c, ch)) return false;
    if (!ch) ch = channel_new(s, keyspace, kind, name);
    struct subscriber *by = subscriber_of(s, c);
    struct subscription *x = mem_zalloc(sizeof *x);
    x->client = c;
    x->channel = ch;
    x->serial = ++s->last_serial;
    list_push(&by->of[kind], &x->of_client);
    list_push(&ch->subscriptions, &x->of_channel);
    hash_table_add(&s->all, &x->in_table, hash_of_pair(c, ch));
    by->counts[kind]++;
    ch->subscribers++;
    ch->keyspace->subscriptions[kind]++;
    s->bytes += sizeof *x;
    return true;
}

static void subscription_free(struct subscriptions *s, struct subscription *x)
{
    struct channel *ch = x->channel;
    struct client *c = x->client;

    hash_table_remove(&s->all, &x->in_table);
    list_remove(&x->of_client);
    if (ch->resume == &x->of_channel) ch->resume = x->of_channel.next;
    list_remove(&x->of_channel);
    c->subscriber->counts[ch->kind]--;
    ch->subscribers--;
    ch->keyspace->subscriptions[ch->kind]--;
    s->bytes -= sizeof *x;
    mem_free(x);
    if (!ch->subscribers) channel_end(s, ch);
    if (subscriptions_count(c)) return;
    s->bytes -= sizeof *c->subscriber;
    mem_free(c->subscriber);
    c->subscriber = NULL;
}

bool subscriptions_remove(struct subscriptions *s, struct client *c, enum channel_kind kind,
                          str name)
{
    struct channel *ch = c->subscriber ? channel_find(s, c->keyspace->id, kind, name) : NULL;
    struct subscription *x = ch ? subscription_find(s, c, ch) : NULL;

    if (x) subscription_free(s, x);
    return x;
}

static struct subscription *first_of(const struct client *c, enum channel_kind kind)
{
    struct list *l = c->subscriber ? list_first(&c->subscriber->of[kind]) : NULL;
    return l ? CONTAINER_OF(l, struct subscription, of_client) : NULL;
}

const struct channel *subscriptions_first(const struct client *c, enum channel_kind kind)
{
    const struct subscription *x = first_of(c, kind);
    return x ? x->channel : NULL;
}

void subscriptions_remove_first(struct subscriptions *s, struct client *c, enum channel_kind kind)
{
    subscription_free(s, first_of(c, kind));
}

u32 subscriptions_of(const struct client *c, enum channel_kind kind)
{
    return c->subscriber ? c->subscriber->counts[kind] : 0;
}

u32 subscriptions_count(const struct client *c)
{
    u32 count = 0;

    for (u32 i = 0; i < CHANNEL_KINDS; i++) count += subscriptions_of(c, (enum channel_kind)i);
    return count;
}

size_t subscriptions_bytes_for(str name)
{
    return sizeof(struct channel) + sizeof(struct subscription) + name.len;
}
