#include "replica/part/lock_table.h"

#include "base/codec.h"
#include "base/hash.h"
#include "base/mem.h"

/* An owner that waits publishes its chain every 50 ms. An older chain may describe a past wait. */
#define CHAIN_LASTS (300 * NANOS_MS)

struct owner {
    struct hash_link in_table;
    struct list link, locks;
    struct lock_owner_id id;
    u64 started_us;
    nanos until, chain_until;
    bool is_waiting, is_cancelled;
    struct buf name, chain, awaited_key;
};

struct lock {
    struct hash_link in_table;
    struct list link; /* among its owner's */
    struct owner *owner;
    str key; /* owned */
};

static u64 hash_of_owner(struct lock_owner_id id) { return hash64(&id, sizeof id); }

static struct owner *find_owner(const struct lock_table *t, struct lock_owner_id id)
{
    for (struct hash_link *l = hash_table_find(&t->owners, hash_of_owner(id)); l;
         l = hash_table_next(l)) {
        struct owner *o = CONTAINER_OF(l, struct owner, in_table);
        if (mem_equal(&o->id, &id, sizeof id)) return o;
    }
    return NULL;
}

static struct owner *find_holder(const struct lock_table *t, str key)
{
    for (struct hash_link *l = hash_table_find(&t->keys, hash64(key.at, key.len)); l;
         l = hash_table_next(l)) {
        const struct lock *k = CONTAINER_OF(l, struct lock, in_table);
        if (str_equal(k->key, key)) return k->owner;
    }
    return NULL;
}

static struct owner *add_owner(struct lock_table *t, struct lock_owner_id id, nanos until)
{
    struct owner *o = mem_zalloc(sizeof *o);

    o->id = id;
    o->until = until;
    list_init(&o->locks);
    if (lock_table_is_empty(t)) {
        list_init(&t->all);
        t->expires_at = until;
    }
    t->expires_at = u64_min(t->expires_at, until);
    list_push(&t->all, &o->link);
    hash_table_add(&t->owners, &o->in_table, hash_of_owner(id));
    t->bytes += sizeof *o;
    return o;
}

static void add_lock(struct lock_table *t, struct owner *o, str key)
{
    struct lock *k = mem_zalloc(sizeof *k);

    k->owner = o;
    k->key = str_copy(key);
    list_push(&o->locks, &k->link);
    hash_table_add(&t->keys, &k->in_table, hash64(key.at, key.len));
    t->bytes += sizeof *k + key.len;
}

static void remove_owner(struct lock_table *t, struct owner *o)
{
    LIST_EACH_SAFE(l, &o->locks)
    {
        struct lock *k = CONTAINER_OF(l, struct lock, link);
        hash_table_remove(&t->keys, &k->in_table);
        t->bytes -= sizeof *k + k->key.len;
        str_free(&k->key);
        mem_free(k);
    }
    hash_table_remove(&t->owners, &o->in_table);
    list_remove(&o->link);
    t->bytes -= sizeof *o;
    buf_done(&o->name);
    buf_done(&o->chain);
    buf_done(&o->awaited_key);
    mem_free(o);
}

void lock_table_done(struct lock_table *t)
{
    (void)lock_table_expire(t, NANOS_NEVER);
    hash_table_done(&t->owners);
    hash_table_done(&t->keys);
    *t = (struct lock_table){0};
}

bool lock_table_acquire(struct lock_table *t, struct lock_owner_id id, const struct lock_request *r,
                        nanos until)
{
    struct owner *o = find_owner(t, id);

    if (!o) {
        o = add_owner(t, id, until);
        o->started_us = r->started_us;
        buf_append_str(&o->name, r->name);
    }
    o->is_waiting = false;
    buf_done(&o->awaited_key);
    for (struct reader keys = reader_of(r->keys);
         reader_left(&keys) && !o->is_waiting && !o->is_cancelled;) {
        str key = reader_str(&keys, reader_u32(&keys));
        const struct owner *holder = find_holder(t, key);
        if (!holder) add_lock(t, o, key);
        o->is_waiting = holder && holder != o;
        if (o->is_waiting) buf_append_str(&o->awaited_key, key);
    }
    return !o->is_waiting;
}

bool lock_table_has_owner(const struct lock_table *t, struct lock_owner_id id)
{
    return find_owner(t, id) != NULL;
}

bool lock_table_is_held_by_other(const struct lock_table *t, struct lock_owner_id id, str key)
{
    const struct owner *holder = find_holder(t, key);

    return holder && !mem_equal(&holder->id, &id, sizeof id);
}

void lock_table_probe(struct lock_table *t, struct lock_owner_id id, str chain, nanos now,
                      struct buf *out)
{
    struct owner *o = find_owner(t, id);

    if (!o) return;
    buf_clear(&o->chain);
    buf_append_str(&o->chain, chain);
    o->chain_until = now + CHAIN_LASTS;
    const struct owner *holder = o->is_waiting ? find_holder(t, buf_str(&o->awaited_key)) : NULL;
    if (!holder) return;
    buf_append_u32(out, (u32)holder->name.len);
    buf_append_str(out, buf_str(&holder->name));
    lock_chain_append(
        out, (struct lock_chain_item){holder->started_us, holder->id.node, holder->id.number});
    size_t room = (size_t)(LOCK_CHAIN_MAX - 1) * LOCK_CHAIN_ITEM_BYTES;
    if (now < holder->chain_until)
        buf_append(out, buf_bytes(&holder->chain), size_min(holder->chain.len, room));
}

void lock_table_release(struct lock_table *t, struct lock_owner_id id)
{
    struct owner *o = find_owner(t, id);

    if (o) remove_owner(t, o);
}

void lock_table_cancel(struct lock_table *t, struct lock_owner_id id, nanos until)
{
    lock_table_release(t, id);
    add_owner(t, id, until)->is_cancelled = true;
}

bool lock_table_expire(struct lock_table *t, nanos now)
{
    u32 count = t->owners.count;

    if (!count || now < t->expires_at) return false;
    t->expires_at = NANOS_NEVER;
    LIST_EACH_SAFE(l, &t->all)
    {
        struct owner *o = CONTAINER_OF(l, struct owner, link);
        if (now >= o->until)
            remove_owner(t, o);
        else
            t->expires_at = u64_min(t->expires_at, o->until);
    }
    return t->owners.count < count;
}
