/* The steps that all changes of the Auth service share. See auth.h. */
#include "frontend/etcd/auth.h"

#include "base/escape.h"
#include "frontend/etcd/permissions.h"
#include "frontend/etcd/tenant.h"
#include "server/gateway/routes.h"

#include <stdlib.h>

/* It may outlive its call, because a running job cannot be cancelled. */
struct etcd_hash_job {
    struct env_job job;
    struct etcd_change *change; /* NULL: the call has closed */
    str password;               /* owned */
    u8 salt[AUTH_SALT_BYTES];
    struct buf hash;
};

const struct core *etcd_auth_map(const struct etcd_call *call)
{
    return routes_map(call->endpoint->frontend->routes);
}

/* ---- the life of a change ---- */

bool etcd_change_begin(struct etcd_call *call, str name, etcd_plan_fn plan)
{
    struct etcd_change *change = CONTAINER_OF(call, struct etcd_change, call);

    change->is_by_tenant = etcd_is_tenant(call);
    if (!etcd_may_administer(call, AUTH_ADMIN_USERS, change->is_by_tenant)) return false;
    change->name = str_copy(name);
    change->plan = plan;
    if (change->name.len) etcd_audit_argument(call, change->name);
    if (!change->is_by_tenant || etcd_is_tenant_name(call, name)) return true;
    etcd_call_fail(call, ETCD_OUTSIDE_TENANT);
    return false;
}

void etcd_change_plan(struct etcd_change *change)
{
    change->has_more = false;
    if (grpc_call_is_open(&change->call.grpc)) change->plan(change, etcd_auth_map(&change->call));
}

void etcd_change_succeed(struct etcd_change *change)
{
    etcd_call_reply_header(&change->call, change->call.endpoint->floor);
}

static void refuse(struct etcd_change *change, str reason)
{
    struct buf text = {0};

    buf_printf(&text, "quorate: %.*s", STR_ARG(reason));
    buf_append_u8(&text, 0);
    grpc_call_finish(&change->call.grpc, GRPC_FAILED_PRECONDITION, (const char *)buf_bytes(&text));
    buf_done(&text);
}

static void on_answer(struct wish *w, const struct wish_answer *a)
{
    struct etcd_change *change = CONTAINER_OF(w, struct etcd_change, wish);

    change->is_proposed = false;
    if (!a->reply)
        etcd_call_fail(&change->call, etcd_error_of_outcome(a->failed->kind));
    else if (a->reply->status == CORE_STALE || (a->reply->status == CORE_OK && change->has_more))
        etcd_change_plan(change);
    else if (a->reply->status == CORE_OK)
        etcd_change_succeed(change);
    else
        refuse(change, a->reply->reason);
}

void etcd_change_submit(struct etcd_change *change, const struct core_command *cmd)
{
    struct etcd_frontend *f = change->call.endpoint->frontend;
    struct core_command checked = *cmd;

    if (change->is_by_tenant && !etcd_tenant_may_propose(&change->call, cmd)) {
        etcd_call_fail(&change->call, ETCD_OUTSIDE_TENANT);
        return;
    }
    /* The check has read other rows than the command changes. */
    if (change->is_by_tenant) checked.if_epoch = core_cluster(etcd_auth_map(&change->call))->epoch;
    change->is_proposed = true;
    change->wish.done = on_answer;
    if (change->call.trace) change->wish.request.trace = change->call.trace->context;
    wish_begin(&f->wishes, &change->wish, node_cluster(f->node), &checked);
}

void etcd_change_propose(struct etcd_change *change, struct access_wish wish, str rules)
{
    struct core_command cmd;
    struct buf stored = {0};
    str *words = NULL;
    u32 cap = 0;

    for (str word; (word = auth_rules_next_word(&rules)).len;) {
        words = mem_grow(words, wish.count, &cap, sizeof *words);
        words[wish.count++] = word;
    }
    wish.words = words;
    wish.is_closed = change->call.endpoint->frontend->self->is_closed;
    const char *problem = access_change(etcd_auth_map(&change->call), &wish, &stored, &cmd);
    if (problem)
        refuse(change, str_of(problem));
    else
        etcd_change_submit(change, &cmd);
    mem_free(words);
    buf_done(&stored);
}

void etcd_change_close(struct etcd_call *call)
{
    struct etcd_change *change = CONTAINER_OF(call, struct etcd_change, call);

    if (change->is_proposed) wish_drop(&change->wish);
    if (change->hashing) change->hashing->change = NULL;
    str_free(&change->name);
    buf_done(&change->argument);
}

/* ---- passwords ---- */

static void run_hash(struct env_job *job)
{
    struct etcd_hash_job *h = job->owner;

    auth_hash_password(h->password.len ? h->password : STR(""), h->salt, &h->hash);
}

static void on_hashed(struct env_job *job)
{
    struct etcd_hash_job *h = job->owner;

    if (h->change) {
        h->change->hashing = NULL;
        buf_append_str(&h->change->argument, buf_str(&h->hash));
        etcd_change_plan(h->change);
    }
    if (h->password.len) auth_wipe((void *)(uintptr_t)h->password.at, h->password.len);
    str_free(&h->password);
    buf_done(&h->hash);
    mem_free(h);
}

void etcd_change_hash(struct etcd_change *change, str password)
{
    struct etcd_frontend *f = change->call.endpoint->frontend;

    if (password.len > AUTH_PASSWORD_BYTES_MAX) {
        etcd_call_fail(&change->call, ETCD_PASSWORD_TOO_LONG);
        return;
    }
    struct etcd_hash_job *h = change->hashing = mem_zalloc(sizeof *h);
    h->change = change;
    h->password = str_copy(password);
    for (u32 i = 0; i < AUTH_SALT_BYTES; i += 8) put_u64(h->salt + i, env_random(f->self->env));
    h->job = (struct env_job){.run = run_hash, .done = on_hashed, .owner = h};
    access_job_submit(node_access(f->node), &h->job);
}

/* ---- rules ---- */

struct auth_rules *etcd_rules_of(const struct core *map, bool is_role, str name)
{
    const struct core_user *row = core_user_named(map, is_role, name);

    return row ? auth_rules_parse(row->rules) : NULL;
}

bool etcd_rules_have_role(const struct auth_rules *rules, str role)
{
    const struct auth_set *own = rules->sets[0];

    for (u32 i = 0; i < own->count; i++)
        if (own->words[i].kind == AUTH_ROLE && str_equal(own->words[i].text, role)) return true;
    return false;
}

void etcd_propose_without_role(struct etcd_change *change, str user, const struct auth_rules *rules,
                               str role)
{
    const struct auth_set *own = rules->sets[0];
    struct buf words = {0};

    buf_append_text(&words, "resetroles");
    for (u32 i = 0; i < own->count; i++)
        if (own->words[i].kind == AUTH_ROLE && !str_equal(own->words[i].text, role))
            buf_printf(&words, " role=%.*s", STR_ARG(own->words[i].text));
    /* The other roles stay, even those that no longer exist. */
    etcd_change_propose(change, (struct access_wish){.name = user, .is_restored = true},
                        buf_str(&words));
    buf_done(&words);
}

/* ---- names ---- */

static const struct {
    const char *shown, *stored;
} role_names[] = {
    {ETCD_ROOT, ETCD_ADMIN_ROLE},     {"admin", "etcd:admin"},      {"operator", "etcd:operator"},
    {"quorate:operator", "operator"}, {"reader", "etcd:reader"},    {"quorate:reader", "reader"},
    {"writer", "etcd:writer"},        {"quorate:writer", "writer"},
};

str etcd_role_stored(str name)
{
    for (size_t i = 0; i < ARRAY_LEN(role_names); i++)
        if (str_equal(name, str_of(role_names[i].shown))) return str_of(role_names[i].stored);
    return name;
}

str etcd_role_shown(str name)
{
    for (size_t i = 0; i < ARRAY_LEN(role_names); i++)
        if (str_equal(name, str_of(role_names[i].stored))) return str_of(role_names[i].shown);
    return name;
}

/* A protobuf string must be UTF-8, and other listeners accept any bytes in a name. */
void etcd_names_add(struct etcd_names *list, str name)
{
    struct buf text = {0};

    escape_append(&text, name);
    char *copy = mem_zalloc(text.len + 1);
    mem_copy(copy, buf_bytes(&text), text.len);
    list->names = mem_grow((void *)list->names, list->count, &list->cap, sizeof *list->names);
    list->names[list->count++] = copy;
    buf_done(&text);
}

static int by_name(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

void etcd_names_sort(struct etcd_names *list)
{
    if (list->count) qsort((void *)list->names, list->count, sizeof *list->names, by_name);
}

void etcd_names_done(struct etcd_names *list)
{
    for (u32 i = 0; i < list->count; i++) mem_free(list->names[i]);
    mem_free((void *)list->names);
}
