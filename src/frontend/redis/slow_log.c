/* See slow_log.h. */
#include "frontend/redis/slow_log.h"

#include "base/mem.h"
#include "server/node/node_calls.h"
#include "frontend/redis/door_state.h"

/* An overloaded node logs every request and shows few, so only SLOWLOG GET formats an entry. */
struct slow_entry {
    struct list link;
    u64 id, time_us, took_us;
    str args, address, name; /* in `bytes` */
    size_t len;
    u8 bytes[];
};

void redis_slow_log_init(struct slow_log *l)
{
    list_init(&l->entries);
    l->slower_than = 10000;
    l->max = 128;
}

static void drop_oldest(struct slow_log *l)
{
    struct slow_entry *e = CONTAINER_OF(l->entries.prev, struct slow_entry, link);

    list_remove(&e->link);
    l->count--;
    l->bytes -= sizeof *e + e->len;
    mem_free(e);
}

void redis_slow_log_limit(struct slow_log *l, u32 max)
{
    l->max = max;
    while (l->count > max || l->bytes > SLOW_LOG_BYTES_MAX) drop_oldest(l);
}

void redis_slow_log_reset(struct slow_log *l)
{
    while (l->count) drop_oldest(l);
}

static str keep(struct slow_entry *e, str s)
{
    u8 *at = e->bytes + e->len;

    mem_copy(at, s.at, s.len);
    e->len += s.len;
    return str_from(at, s.len);
}

void redis_slow_log_add(struct client *c, u64 us, str args)
{
    struct redis_door *d = c->door;
    struct slow_log *l = &d->slow_log;
    str address = str_of(redis_client_address(c)), name = str_of(c->name ? c->name : "");
    size_t len = args.len + address.len + name.len;
    struct slow_entry *e = mem_alloc(sizeof *e + len);

    *e = (struct slow_entry){.id = l->last_id++, .time_us = node_time_us(d->node), .took_us = us};
    e->args = keep(e, args);
    e->address = keep(e, address);
    e->name = keep(e, name);
    list_insert_before(l->entries.next, &e->link);
    l->count++;
    l->bytes += sizeof *e + e->len;
    redis_slow_log_limit(l, l->max);
}

void redis_slow_log_reply(const struct slow_log *l, u32 count, struct resp_writer *w)
{
    u32 left = count < l->count ? count : l->count;

    resp_array(w, left);
    LIST_EACH(at, (struct list *)(void *)&l->entries)
    {
        const struct slow_entry *e = CONTAINER_OF(at, struct slow_entry, link);
        if (!left--) break;
        resp_array(w, 6);
        resp_integer(w, (i64)e->id);
        resp_integer(w, (i64)(e->time_us / 1000000));
        resp_integer(w, (i64)e->took_us);
        buf_append_str(w->out, e->args);
        resp_bulk(w, e->address);
        resp_bulk(w, e->name);
    }
}
