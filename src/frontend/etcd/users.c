/* The user methods of the Auth service. The users are the cluster's. */
#include "frontend/etcd/auth.h"

#include "frontend/etcd/client.h"
#include "frontend/etcd/frontend.h"
#include "frontend/etcd/permissions.h"
#include "frontend/etcd/tenant.h"
#include "security/auth/bcrypt.h"
#include "server/access/required.h"

static struct etcd_change *change_of(struct etcd_call *call)
{
    return CONTAINER_OF(call, struct etcd_change, call);
}

/* NULL: the call has failed. Free the result. */
static struct auth_rules *find_user(struct etcd_call *call, str name)
{
    struct auth_rules *rules = etcd_rules_of(etcd_auth_map(call), false, name);

    if (!rules) etcd_call_fail(call, ETCD_USER_NOT_FOUND);
    return rules;
}

static bool user_exists(struct etcd_change *change)
{
    struct auth_rules *rules = find_user(&change->call, change->name);
    bool exists = rules != NULL;

    auth_rules_free(rules);
    return exists;
}

/* `default` and the users named after keyspaces need no credentials, so they are no etcd users. */
static bool is_passwordless(const struct core_user *row)
{
    struct auth_rules *rules = auth_rules_parse(row->rules);

    if (rules) rules->on = true;
    bool is = rules && auth_is_anonymous(rules);
    auth_rules_free(rules);
    return is;
}

static bool is_protected_root(const struct etcd_change *change)
{
    return str_equal(change->name, STR(ETCD_ROOT)) &&
           access_requires_auth(change->call.client->access, change->call.endpoint->name);
}

static void take_password(struct etcd_change *change, const char *password, const char *hashed)
{
    u8 hash[AUTH_BCRYPT_BYTES];

    if (password[0] || !hashed[0]) {
        etcd_change_hash(change, str_of(password));
    } else if (auth_bcrypt_from_base64(str_of(hashed), hash)) {
        buf_append(&change->argument, hash, sizeof hash);
        etcd_change_plan(change);
    } else {
        etcd_call_fail(&change->call, ETCD_BAD_PASSWORD_HASH);
    }
}

static void propose_with_argument(struct etcd_change *change, const char *before)
{
    struct buf rules = {0};

    buf_append_text(&rules, before);
    buf_append_str(&rules, buf_str(&change->argument));
    etcd_change_propose(change, (struct access_wish){.name = change->name}, buf_str(&rules));
    buf_done(&rules);
}

/* ---- UserAdd, UserChangePassword and UserDelete ---- */

/* home= keeps the user out of other keyspaces, and lets it use this one with a Redis client. */
static void plan_add(struct etcd_change *change, const struct core *map)
{
    const struct core_user *row = core_user_named(map, false, change->name);
    str keyspace = change->call.endpoint->name;
    struct buf rules = {0};

    if (str_equal(change->name, STR("default")) ||
        (row && !(str_equal(change->name, keyspace) && is_passwordless(row)))) {
        etcd_call_fail(&change->call, ETCD_USER_EXISTS);
        return;
    }
    buf_printf(&rules, "reset " ETCD_USER_RULES " ", STR_ARG(keyspace));
    buf_append_u8(&rules, 0);
    propose_with_argument(change, (const char *)buf_bytes(&rules));
    buf_done(&rules);
}

static void add(struct etcd_call *call, const ProtobufCMessage *message)
{
    const Etcdserverpb__AuthUserAddRequest *request = (const void *)message;

    if (!etcd_change_begin(call, str_of(request->name), plan_add)) return;
    if (!request->name[0])
        etcd_call_fail(call, ETCD_USER_EMPTY);
    else if (request->options && request->options->no_password)
        etcd_change_plan(change_of(call));
    else
        take_password(change_of(call), request->password, request->hashedpassword);
}

static void plan_change_password(struct etcd_change *change, const struct core *map)
{
    (void)map;
    if (user_exists(change)) propose_with_argument(change, "resetpass ");
}

static void change_password(struct etcd_call *call, const ProtobufCMessage *message)
{
    const Etcdserverpb__AuthUserChangePasswordRequest *request = (const void *)message;

    if (etcd_change_begin(call, str_of(request->name), plan_change_password))
        take_password(change_of(call), request->password, request->hashedpassword);
}

static void plan_delete(struct etcd_change *change, const struct core *map)
{
    (void)map;
    if (is_protected_root(change))
        etcd_call_fail(&change->call, ETCD_INVALID_AUTH_MANAGEMENT);
    else if (user_exists(change))
        etcd_change_propose(change, (struct access_wish){.name = change->name, .drops = true},
                            STR(""));
}

static void delete_user(struct etcd_call *call, const ProtobufCMessage *message)
{
    const Etcdserverpb__AuthUserDeleteRequest *request = (const void *)message;

    if (etcd_change_begin(call, str_of(request->name), plan_delete))
        etcd_change_plan(change_of(call));
}

/* ---- UserGrantRole and UserRevokeRole: `argument` is the stored name of the role ---- */

static void plan_grant(struct etcd_change *change, const struct core *map)
{
    str role = buf_str(&change->argument);

    if (!user_exists(change)) return;
    if (!auth_role_named(role) && !core_user_named(map, true, role))
        etcd_call_fail(&change->call, ETCD_ROLE_NOT_FOUND);
    else
        propose_with_argument(change, "role=");
}

static void plan_revoke(struct etcd_change *change, const struct core *map)
{
    str role = buf_str(&change->argument);
    struct auth_rules *rules = find_user(&change->call, change->name);

    (void)map;
    if (!rules) return;
    if (is_protected_root(change) && str_equal(role, STR(ETCD_ADMIN_ROLE)))
        etcd_call_fail(&change->call, ETCD_INVALID_AUTH_MANAGEMENT);
    else if (!etcd_rules_have_role(rules, role))
        etcd_call_fail(&change->call, ETCD_ROLE_NOT_GRANTED);
    else
        etcd_propose_without_role(change, change->name, rules, role);
    auth_rules_free(rules);
}

static void change_role(struct etcd_call *call, const char *user, const char *role,
                        etcd_plan_fn plan)
{
    if (!etcd_change_begin(call, str_of(user), plan)) return;
    etcd_audit_argument(call, str_of(role));
    buf_append_str(&change_of(call)->argument, etcd_role_stored(str_of(role)));
    etcd_change_plan(change_of(call));
}

static void grant_role(struct etcd_call *call, const ProtobufCMessage *message)
{
    const Etcdserverpb__AuthUserGrantRoleRequest *request = (const void *)message;

    change_role(call, request->user, request->role, plan_grant);
}

static void revoke_role(struct etcd_call *call, const ProtobufCMessage *message)
{
    const Etcdserverpb__AuthUserRevokeRoleRequest *request = (const void *)message;

    change_role(call, request->name, request->role, plan_revoke);
}

/* ---- UserGet and UserList ---- */

static void get(struct etcd_call *call, const ProtobufCMessage *message)
{
    const Etcdserverpb__AuthUserGetRequest *request = (const void *)message;
    Etcdserverpb__ResponseHeader header = etcd_header(call->endpoint, call->endpoint->floor);
    Etcdserverpb__AuthUserGetResponse response = ETCDSERVERPB__AUTH_USER_GET_RESPONSE__INIT;
    str name = str_of(request->name);
    struct etcd_names roles = {0};

    if (!str_equal(name, principal_name(&etcd_client_of(call)->principal)) &&
        !etcd_may_inspect_name(call, name))
        return;
    struct auth_rules *rules = find_user(call, name);
    if (!rules) return;
    for (u32 i = 0; i < rules->sets[0]->count; i++) {
        const struct auth_word *w = &rules->sets[0]->words[i];
        if (w->kind != AUTH_ROLE) continue;
        etcd_names_add(&roles, etcd_role_shown(w->text));
    }
    etcd_names_sort(&roles);
    response.header = &header;
    response.roles = roles.names;
    response.n_roles = roles.count;
    grpc_call_reply(&call->grpc, &response.base);
    etcd_names_done(&roles);
    auth_rules_free(rules);
}

static void list(struct etcd_call *call, const ProtobufCMessage *message)
{
    Etcdserverpb__ResponseHeader header = etcd_header(call->endpoint, call->endpoint->floor);
    Etcdserverpb__AuthUserListResponse response = ETCDSERVERPB__AUTH_USER_LIST_RESPONSE__INIT;
    struct etcd_names names = {0};
    u32 count;

    (void)message;
    bool is_tenant = etcd_is_tenant(call);
    if (!is_tenant && !etcd_may_inspect(call, AUTH_ADMIN_USERS)) return;
    const struct core_user *const *users = core_users(etcd_auth_map(call), &count);
    for (u32 i = 0; i < count; i++)
        if (!users[i]->is_role && !is_passwordless(users[i]) &&
            (!is_tenant || etcd_is_tenant_name(call, core_str(&users[i]->name))))
            etcd_names_add(&names, core_str(&users[i]->name));
    etcd_names_sort(&names);
    response.header = &header;
    response.users = names.names;
    response.n_users = names.count;
    grpc_call_reply(&call->grpc, &response.base);
    etcd_names_done(&names);
}

static const struct etcd_method methods[] = {
    ETCD_CHANGE_METHOD("UserAdd", "user/add", auth_user_add, add),
    ETCD_CHANGE_METHOD("UserChangePassword", "user/changepw", auth_user_change_password,
                       change_password),
    ETCD_CHANGE_METHOD("UserDelete", "user/delete", auth_user_delete, delete_user),
    ETCD_CHANGE_METHOD("UserGrantRole", "user/grant", auth_user_grant_role, grant_role),
    ETCD_CHANGE_METHOD("UserRevokeRole", "user/revoke", auth_user_revoke_role, revoke_role),
    ETCD_QUERY_METHOD("UserGet", "user/get", auth_user_get, get),
    ETCD_QUERY_METHOD("UserList", "user/list", auth_user_list, list),
};

const struct etcd_service etcd_users_service = {.methods = methods,
                                                .method_count = ARRAY_LEN(methods)};
