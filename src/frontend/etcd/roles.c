/* The role methods of the Auth service. A permission is a range= rule in the endpoint's keyspace.
 * The role `root` always exists. Names here are the stored ones: etcd_role_stored. */
#include "frontend/etcd/auth.h"

#include "frontend/etcd/client.h"
#include "frontend/etcd/frontend.h"
#include "frontend/etcd/permissions.h"
#include "frontend/etcd/tenant.h"

#include <stdlib.h>

static struct etcd_change *change_of(struct etcd_call *call)
{
    return CONTAINER_OF(call, struct etcd_change, call);
}

static bool is_root(str role) { return str_equal(role, STR(ETCD_ADMIN_ROLE)); }

/* NULL: the call has failed. Free the result. */
static struct auth_rules *find_role(struct etcd_call *call, str name)
{
    struct auth_rules *rules = etcd_rules_of(etcd_auth_map(call), true, name);

    if (!rules)
        etcd_call_fail(call, auth_role_named(name) ? ETCD_ROLE_BUILT_IN : ETCD_ROLE_NOT_FOUND);
    return rules;
}

static void propose(struct etcd_change *change, str rules)
{
    etcd_change_propose(change, (struct access_wish){.name = change->name, .is_role = true}, rules);
}

/* ---- RoleAdd and RoleDelete ---- */

static void plan_add(struct etcd_change *change, const struct core *map)
{
    if (!change->name.len)
        etcd_call_fail(&change->call, ETCD_ROLE_EMPTY);
    else if (is_root(change->name))
        etcd_change_succeed(change);
    else if (auth_role_named(change->name))
        etcd_call_fail(&change->call, ETCD_ROLE_BUILT_IN);
    else if (core_user_named(map, true, change->name))
        etcd_call_fail(&change->call, ETCD_ROLE_EXISTS);
    else
        propose(change, STR(""));
}

static void add(struct etcd_call *call, const ProtobufCMessage *message)
{
    const Etcdserverpb__AuthRoleAddRequest *request = (const void *)message;

    if (etcd_change_begin(call, etcd_role_stored(str_of(request->name)), plan_add))
        etcd_change_plan(change_of(call));
}

/* False: no user has the role. */
static bool revoke_from_next_user(struct etcd_change *change, const struct core *map)
{
    u32 count;
    const struct core_user *const *users = core_users(map, &count);

    for (u32 i = 0; i < count && !change->has_more; i++) {
        struct auth_rules *rules = users[i]->is_role ? NULL : auth_rules_parse(users[i]->rules);
        change->has_more = rules && etcd_rules_have_role(rules, change->name);
        if (change->has_more)
            etcd_propose_without_role(change, core_str(&users[i]->name), rules, change->name);
        auth_rules_free(rules);
    }
    return change->has_more;
}

/* The role goes last, so that an interrupted deletion can be repeated. Otherwise a later role of
 * the same name would be granted to the remaining users. */
static void plan_delete(struct etcd_change *change, const struct core *map)
{
    if (is_root(change->name)) {
        etcd_call_fail(&change->call, ETCD_INVALID_AUTH_MANAGEMENT);
        return;
    }
    struct auth_rules *rules = find_role(&change->call, change->name);
    if (rules && !revoke_from_next_user(change, map))
        etcd_change_propose(
            change, (struct access_wish){.name = change->name, .is_role = true, .drops = true},
            STR(""));
    auth_rules_free(rules);
}

static void delete_role(struct etcd_call *call, const ProtobufCMessage *message)
{
    const Etcdserverpb__AuthRoleDeleteRequest *request = (const void *)message;

    if (etcd_change_begin(call, etcd_role_stored(str_of(request->role)), plan_delete))
        etcd_change_plan(change_of(call));
}

/* ---- RoleGrantPermission and RoleRevokePermission: `argument` is a rule ---- */

static void plan_permission(struct etcd_change *change, const struct core *map)
{
    str rule = buf_str(&change->argument);
    bool is_grant = str_begins(rule, STR("range="));

    (void)map;
    if (is_root(change->name) && is_grant) { /* it has every permission */
        etcd_change_succeed(change);
        return;
    }
    if (is_root(change->name)) {
        etcd_call_fail(&change->call, ETCD_INVALID_AUTH_MANAGEMENT);
        return;
    }
    struct auth_rules *rules = find_role(&change->call, change->name);
    if (rules && auth_rules_take(rules, rule))
        etcd_call_fail(&change->call,
                       is_grant ? ETCD_INVALID_AUTH_MANAGEMENT : ETCD_PERMISSION_NOT_GRANTED);
    else if (rules)
        propose(change, rule);
    auth_rules_free(rules);
}

static void change_permission(struct etcd_call *call, ProtobufCBinaryData key,
                              ProtobufCBinaryData end)
{
    struct etcd_change *change = change_of(call);
    struct auth_range_rule rule = {
        .keyspace = call->endpoint->name,
        .range = {str_from(key.data, key.len), str_from(end.data, end.len)}};

    if (key.len + end.len > CORE_RULES_BYTES_MAX) {
        etcd_call_fail(call, ETCD_TOO_LARGE);
        return;
    }
    auth_range_print(&rule, &change->argument);
    etcd_audit_argument(call, buf_str(&change->argument));
    etcd_change_plan(change);
}

static void grant_permission(struct etcd_call *call, const ProtobufCMessage *message)
{
    const Etcdserverpb__AuthRoleGrantPermissionRequest *request = (const void *)message;
    const Authpb__Permission *p = request->perm;

    if (!etcd_change_begin(call, etcd_role_stored(str_of(request->name)), plan_permission)) return;
    if (!p) {
        etcd_call_fail(call, ETCD_PERMISSION_NOT_GIVEN);
    } else if ((u32)p->permtype > AUTHPB__PERMISSION__TYPE__READWRITE) {
        etcd_call_fail(call, ETCD_BAD_ENUM);
    } else if (!p->key.len) {
        etcd_call_fail(call, ETCD_INVALID_AUTH_MANAGEMENT);
    } else {
        /* READ, WRITE and READWRITE are one less than the bits of enum auth_access. */
        buf_printf(&change_of(call)->argument,
                   "range=%s:", auth_range_access_name((u8)(p->permtype + 1)));
        change_permission(call, p->key, p->range_end);
    }
}

static void revoke_permission(struct etcd_call *call, const ProtobufCMessage *message)
{
    const Etcdserverpb__AuthRoleRevokePermissionRequest *request = (const void *)message;

    if (!etcd_change_begin(call, etcd_role_stored(str_of(request->role)), plan_permission)) return;
    buf_append_text(&change_of(call)->argument, "norange=");
    change_permission(call, request->key, request->range_end);
}

/* ---- RoleGet and RoleList ---- */

static ProtobufCBinaryData copy_bytes(struct mem_arena *arena, str s)
{
    ProtobufCBinaryData copy = {.len = s.len, .data = mem_arena_alloc(arena, s.len + 1)};

    mem_copy(copy.data, s.at, s.len);
    return copy;
}

static Authpb__Permission *new_permission(struct mem_arena *arena, u8 access,
                                          struct auth_range range)
{
    Authpb__Permission *p = mem_arena_alloc(arena, sizeof *p);

    authpb__permission__init(p);
    p->permtype = (Authpb__Permission__Type)(access - 1);
    p->key = copy_bytes(arena, range.key);
    p->range_end = copy_bytes(arena, range.end);
    return p;
}

static int by_key(const void *a, const void *b)
{
    const Authpb__Permission *x = *(Authpb__Permission *const *)a;
    const Authpb__Permission *y = *(Authpb__Permission *const *)b;
    int order = str_compare(str_from(x->key.data, x->key.len), str_from(y->key.data, y->key.len));

    return order ? order
                 : str_compare(str_from(x->range_end.data, x->range_end.len),
                               str_from(y->range_end.data, y->range_end.len));
}

/* `set` is NULL for the role root. */
static void reply_permissions(struct etcd_call *call, const struct auth_set *set)
{
    Etcdserverpb__ResponseHeader header = etcd_header(call->endpoint, call->endpoint->floor);
    Etcdserverpb__AuthRoleGetResponse response = ETCDSERVERPB__AUTH_ROLE_GET_RESPONSE__INIT;
    struct mem_arena *arena = &call->endpoint->frontend->arena;
    u32 count = set ? set->count : 0;
    struct auth_range_rule rule;
    struct buf bytes = {0};

    response.header = &header;
    response.perm = mem_arena_alloc(arena, (count + 1) * sizeof(Authpb__Permission *));
    if (!set)
        response.perm[response.n_perm++] = new_permission(arena, AUTH_READ | AUTH_WRITE,
                                                          (struct auth_range){STR(""), STR("\0")});
    for (u32 i = 0; i < count; i++) {
        const struct auth_word *w = &set->words[i];
        if (w->kind == AUTH_RANGE && auth_range_parse(w->text, &bytes, &rule) &&
            str_equal(rule.keyspace, call->endpoint->name))
            response.perm[response.n_perm++] = new_permission(arena, w->access, rule.range);
    }
    qsort((void *)response.perm, response.n_perm, sizeof(Authpb__Permission *), by_key);
    grpc_call_reply(&call->grpc, &response.base);
    mem_arena_reset(arena);
    buf_done(&bytes);
}

static bool client_has_role(struct etcd_call *call, str role)
{
    struct etcd_client *c = etcd_client_of(call);
    const struct auth_user *u = c->refusal ? NULL : access_user(c->access, &c->principal);

    return u && etcd_rules_have_role(auth_user_rules(u), role);
}

static void get(struct etcd_call *call, const ProtobufCMessage *message)
{
    const Etcdserverpb__AuthRoleGetRequest *request = (const void *)message;
    str name = etcd_role_stored(str_of(request->role));

    if (!client_has_role(call, name) && !etcd_may_inspect_name(call, name)) return;
    if (is_root(name)) {
        reply_permissions(call, NULL);
        return;
    }
    struct auth_rules *rules = find_role(call, name);
    if (rules) reply_permissions(call, rules->sets[0]);
    auth_rules_free(rules);
}

static void list(struct etcd_call *call, const ProtobufCMessage *message)
{
    Etcdserverpb__ResponseHeader header = etcd_header(call->endpoint, call->endpoint->floor);
    Etcdserverpb__AuthRoleListResponse response = ETCDSERVERPB__AUTH_ROLE_LIST_RESPONSE__INIT;
    struct etcd_names names = {0};
    u32 count;

    (void)message;
    bool is_tenant = etcd_is_tenant(call);
    if (!is_tenant && !etcd_may_inspect(call, AUTH_ADMIN_USERS)) return;
    const struct core_user *const *users = core_users(etcd_auth_map(call), &count);
    if (!is_tenant) etcd_names_add(&names, STR(ETCD_ROOT));
    for (u32 i = 0; i < count; i++)
        if (users[i]->is_role && !str_equal(core_str(&users[i]->name), STR(ETCD_ROOT)) &&
            (!is_tenant || etcd_is_tenant_name(call, core_str(&users[i]->name))))
            etcd_names_add(&names, etcd_role_shown(core_str(&users[i]->name)));
    etcd_names_sort(&names);
    response.header = &header;
    response.roles = names.names;
    response.n_roles = names.count;
    grpc_call_reply(&call->grpc, &response.base);
    etcd_names_done(&names);
}

static const struct etcd_method methods[] = {
    ETCD_CHANGE_METHOD("RoleAdd", "role/add", auth_role_add, add),
    ETCD_CHANGE_METHOD("RoleDelete", "role/delete", auth_role_delete, delete_role),
    ETCD_CHANGE_METHOD("RoleGrantPermission", "role/grant", auth_role_grant_permission,
                       grant_permission),
    ETCD_CHANGE_METHOD("RoleRevokePermission", "role/revoke", auth_role_revoke_permission,
                       revoke_permission),
    ETCD_QUERY_METHOD("RoleGet", "role/get", auth_role_get, get),
    ETCD_QUERY_METHOD("RoleList", "role/list", auth_role_list, list),
};

const struct etcd_service etcd_roles_service = {.methods = methods,
                                                .method_count = ARRAY_LEN(methods)};
