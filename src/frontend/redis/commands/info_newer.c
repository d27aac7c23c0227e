#include "frontend/redis/commands/info_newer.h"

#include "base/hash.h"
#include "frontend/redis/blocking.h"
#include "frontend/redis/commands/transaction.h"
#include "frontend/redis/version.h"

#include <stdlib.h>

static void put_number(struct buf *out, const char *name, u64 value)
{
    buf_printf(out, "%s:%llu\r\n", name, (unsigned long long)value);
}

static void add_key(struct buf *hashes, const struct client *c, u8 db, str key)
{
    buf_append_u64(hashes, hash_mix(hash64(key.at, key.len), (u64)c->keyspace->id << 8 | db));
}

static int compare_hashes(const void *a, const void *b) { return memcmp(a, b, sizeof(u64)); }

/* Frees the hashes. */
static void put_distinct(struct buf *out, const char *name, struct buf *hashes)
{
    u8 *at = buf_bytes(hashes);
    u64 count = 0;

    if (at) qsort(at, hashes->len / sizeof(u64), sizeof(u64), compare_hashes);
    for (size_t i = 0; at && i < hashes->len; i += sizeof(u64))
        count += !i || compare_hashes(at + i - sizeof(u64), at + i) != 0;
    put_number(out, name, count);
    buf_done(hashes);
}

static void put_watchers(const struct redis_door *d, struct buf *out)
{
    struct buf watched = {0};
    u64 subscribers = 0, watchers = 0;

    LIST_EACH(at, &d->frontend.connections)
    {
        const struct client *c = CONTAINER_OF(at, struct client, admission.link);
        subscribers += c->subscriber != NULL;
        if (!redis_transaction_watches(c)) continue;
        watchers++;
        for (struct reader r = reader_of(buf_str(&c->tx->watches)); reader_left(&r);) {
            u8 db = reader_u8(&r);
            reader_str(&r, 1 + 8); /* exists, version */
            add_key(&watched, c, db, reader_str(&r, reader_u32(&r)));
        }
    }
    put_number(out, "pubsub_clients", subscribers);
    put_number(out, "watching_clients", watchers);
    put_distinct(out, "total_watched_keys", &watched);
}

void redis_put_newer_clients(const struct redis_door *d, struct buf *out)
{
    struct buf all = {0}, of_groups = {0};

    if (redis_version(d) < REDIS_7_2) return;
    if (redis_version(d) >= REDIS_7_4) put_watchers(d, out);
    LIST_EACH(at, &d->frontend.connections)
    {
        const struct client *c = CONTAINER_OF(at, struct client, admission.link);
        const str *keys;
        bool in_group;
        for (u32 i = redis_client_blocking_keys(c, &keys, &in_group); i--;) {
            add_key(&all, c, c->settings.db, keys[i]);
            if (in_group) add_key(&of_groups, c, c->settings.db, keys[i]);
        }
    }
    put_distinct(out, "total_blocking_keys", &all);
    put_distinct(out, "total_blocking_keys_on_nokey", &of_groups);
}

void redis_put_newer_stats(const struct redis_door *d, struct buf *out)
{
    if (redis_version(d) < REDIS_7_2) return;
    put_number(out, "acl_access_denied_auth", d->stats.denied_logins);
    put_number(out, "acl_access_denied_cmd", d->stats.denied_commands);
    put_number(out, "acl_access_denied_key", d->stats.denied_keys);
    put_number(out, "acl_access_denied_channel", d->stats.denied_channels);
}
