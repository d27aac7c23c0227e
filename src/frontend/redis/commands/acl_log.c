/* See acl_log.h. */
#include "frontend/redis/commands/acl_log.h"

#include "frontend/redis/commands/introspect.h"
#include "frontend/redis/commands/transaction.h"
#include "frontend/redis/dispatch.h"
#include "server/access/authorize.h"

#define SAME_FOR (60 * NANOS_SEC)

struct acl_entry {
    struct list link;
    u64 count;
    const char *reason, *context;
    nanos at;
    struct buf object, name, client;
};

void acl_log_init(struct acl_log *l)
{
    list_init(&l->entries);
    l->max = 128;
}

static void drop(struct acl_log *l, struct acl_entry *e)
{
    list_remove(&e->link);
    buf_done(&e->object);
    buf_done(&e->name);
    buf_done(&e->client);
    mem_free(e);
    l->count--;
}

void acl_log_reset(struct acl_log *l)
{
    struct list *at;

    while ((at = list_first(&l->entries))) drop(l, CONTAINER_OF(at, struct acl_entry, link));
}

static struct acl_entry *find_same(struct acl_log *l, const struct acl_entry *like)
{
    LIST_EACH(at, &l->entries)
    {
        struct acl_entry *e = CONTAINER_OF(at, struct acl_entry, link);
        if (like->at <= e->at + SAME_FOR && !strcmp(like->reason, e->reason) &&
            !strcmp(like->context, e->context) &&
            str_equal(buf_str(&like->object), buf_str(&e->object)) &&
            str_equal(buf_str(&like->name), buf_str(&e->name)))
            return e;
    }
    return NULL;
}

static void add(struct client *c, const char *reason, const char *context, str object, str name)
{
    struct acl_log *l = &c->door->acl_log;
    struct acl_entry like = {
        .count = 1, .reason = reason, .context = context, .at = c->door->self->now};

    buf_append(&like.object, object.at, size_min(object.len, SHOWN_ARG_BYTES));
    buf_append(&like.name, name.at, size_min(name.len, SHOWN_ARG_BYTES));
    redis_client_describe(c, &like.client);
    struct acl_entry *same = find_same(l, &like);
    if (same) {
        like.count += same->count;
        drop(l, same);
    }
    struct acl_entry *e = mem_copy_of(&like, sizeof like);
    list_insert_before(l->entries.next, &e->link);
    l->count++;
    while (l->count > l->max) drop(l, CONTAINER_OF(l->entries.prev, struct acl_entry, link));
}

void acl_log_add(const struct call *call, const struct auth_request *r,
                 const struct auth_verdict *v)
{
    struct client *c = call->client;
    bool in_multi = redis_transaction_is_open(c) ||
                    (call->command && call->command->serve == door_exec);
    add(c, auth_reason_name(v->reason), in_multi ? "multi" : "toplevel", access_denied_name(r, v),
        principal_name(&c->principal));
}

void acl_log_add_topic(struct client *c, str topic)
{
    add(c, "topic", redis_transaction_is_open(c) ? "multi" : "toplevel", topic,
        principal_name(&c->principal));
}

void acl_log_add_login(struct client *c, const char *command, str name)
{
    add(c, "auth", redis_transaction_is_open(c) ? "multi" : "toplevel", str_of(command), name);
}

void acl_log_limit(struct acl_log *l, u32 max)
{
    l->max = max;
    while (l->count > l->max) drop(l, CONTAINER_OF(l->entries.prev, struct acl_entry, link));
}

static void put(struct resp_writer *w, const char *name, str value)
{
    resp_bulk_text(w, name);
    resp_bulk(w, value);
}

void door_acl_log(struct call *call)
{
    struct acl_log *l = &call->door->acl_log;
    struct resp_writer *w = &call->w;
    i64 count = 10;

    if (call->argc == 3 && str_is_word(call->argv[2], "reset")) {
        acl_log_reset(l);
        resp_simple(w, "OK");
        return;
    }
    if (call->argc > 3 || (call->argc == 3 && !str_to_i64(call->argv[2], &count))) {
        resp_error(w, call->argc > 3 ? "ERR syntax error"
                                     : "ERR value is not an integer or out of range");
        return;
    }
    u32 shown = count < 0 ? 0 : (u32)u64_min((u64)count, l->count);
    resp_array(w, shown);
    LIST_EACH(at, &l->entries)
    {
        const struct acl_entry *e = CONTAINER_OF(at, struct acl_entry, link);
        if (!shown--) break;
        resp_map(w, 7);
        resp_bulk_text(w, "count");
        resp_integer(w, (i64)e->count);
        put(w, "reason", str_of(e->reason));
        put(w, "context", str_of(e->context));
        put(w, "object", buf_str(&e->object));
        put(w, "username", buf_str(&e->name));
        resp_bulk_text(w, "age-seconds");
        resp_double(w, (double)(call->door->self->now - e->at) / (double)NANOS_SEC);
        put(w, "client-info", buf_str(&e->client));
    }
}
