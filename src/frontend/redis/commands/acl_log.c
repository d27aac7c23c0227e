/* See acl_log.h. */
#include "frontend/redis/commands/acl_log.h"

#include "frontend/redis/commands/introspect.h"
#include "frontend/redis/commands/transaction.h"
#include "frontend/redis/dispatch.h"
#include "frontend/redis/version.h"
#include "server/access/authorize.h"
#include "server/node/node_calls.h"

#define SAME_FOR (60 * NANOS_SEC)

struct acl_entry {
    struct list link;
    u64 count, id, created_ms, updated_ms;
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

static void count_denial(struct redis_stats *s, const char *reason)
{
    s->denied_logins += !strcmp(reason, "auth");
    s->denied_commands += !strcmp(reason, "command");
    s->denied_keys += !strcmp(reason, "key");
    s->denied_channels += !strcmp(reason, "channel");
}

static void add(struct client *c, const char *reason, const char *context, str object, str name)
{
    struct acl_log *l = &c->door->acl_log;
    struct acl_entry like = {
        .count = 1, .reason = reason, .context = context, .at = c->door->self->now};

    buf_append(&like.object, object.at, size_min(object.len, SHOWN_ARG_BYTES));
    buf_append(&like.name, name.at, size_min(name.len, SHOWN_ARG_BYTES));
    redis_client_describe(c, &like.client);
    count_denial(&c->door->stats, reason);
    struct acl_entry *same = find_same(l, &like);
    like.updated_ms = node_time_us(c->door->node) / 1000;
    like.created_ms = same ? same->created_ms : like.updated_ms;
    like.id = same ? same->id : l->next_id++;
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
    if (call->command) c->last_command = call->command->name;
    add(c, auth_reason_name(v->reason), in_multi ? "multi" : "toplevel", access_denied_name(r, v),
        principal_name(&c->principal));
}

void acl_log_add_script(struct client *c, const char *command, u8 reason, str object)
{
    const char *latest = c->last_command;

    if (reason >= AUTH_REASONS || c->gone) return;
    c->last_command = command;
    add(c, auth_reason_name(reason), "lua", object, principal_name(&c->principal));
    c->last_command = latest;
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

static void put_number(struct resp_writer *w, const char *name, u64 value)
{
    resp_bulk_text(w, name);
    resp_integer(w, (i64)value);
}

void door_acl_log(struct call *call)
{
    struct acl_log *l = &call->door->acl_log;
    struct resp_writer *w = &call->w;
    bool has_ids = redis_version(call->door) >= REDIS_7_2;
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
        resp_map(w, has_ids ? 10 : 7);
        put_number(w, "count", e->count);
        put(w, "reason", str_of(e->reason));
        put(w, "context", str_of(e->context));
        put(w, "object", buf_str(&e->object));
        put(w, "username", buf_str(&e->name));
        resp_bulk_text(w, "age-seconds");
        resp_double(w, (double)(call->door->self->now - e->at) / (double)NANOS_SEC);
        put(w, "client-info", buf_str(&e->client));
        if (!has_ids) continue;
        put_number(w, "entry-id", e->id);
        put_number(w, "timestamp-created", e->created_ms);
        put_number(w, "timestamp-last-updated", e->updated_ms);
    }
}
