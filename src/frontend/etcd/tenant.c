/* See tenant.h. */
#include "frontend/etcd/tenant.h"

#include "base/mutant.h"
#include "frontend/etcd/auth.h"
#include "frontend/etcd/client.h"
#include "frontend/etcd/permissions.h"
#include "server/access/authorize.h"
#include "server/access/bearer.h"

#define NAMES_MAX 256 /* the cluster's limit of users is shared */

/* The tenant's users have no from=, hours= or cert=, so the tenant's rights must need none. A
 * category such as +@all is not enough: applications have that rule. */
bool etcd_is_tenant(struct etcd_call *call)
{
    struct etcd_client *c = etcd_client_of(call);
    const struct auth_place anywhere = {0};
    struct auth_request r = auth_verb_request(AUTH_ADMIN_USERS, STR(""));
    struct auth_verdict v;

    if (c->refusal || c->is_auth_off || !c->principal.is_verified ||
        access_would_allow(c->access, &c->principal, &r))
        return false;
    const struct auth_user *u = access_user(c->access, &c->principal);
    r.keyspace = c->keyspace;
    if (!u || auth_depends_on_time(u) || !auth_may(u, &r, &anywhere, &v) || !v.by || v.by->category)
        return false;
    struct auth_keys *keys = auth_keys_new(u, c->keyspace, &anywhere, AUTH_RANGES_AND_PATTERNS);
    bool has_all_keys = auth_keys_cover(keys, AUTH_READ | AUTH_WRITE,
                                        (struct auth_range){STR("\0"), STR("\0")});
    auth_keys_free(keys);
    return has_all_keys;
}

bool etcd_is_tenant_name(const struct etcd_call *call, str name)
{
    const u8 *at = name.len ? memchr(name.at, '@', name.len) : NULL;

    return at && !str_begins(name, STR(BEARER_USER_PREFIX)) &&
           str_equal(str_from(at + 1, name.len - (size_t)(at + 1 - name.at)), call->endpoint->name);
}

bool etcd_may_inspect_name(struct etcd_call *call, str name)
{
    return (etcd_is_tenant_name(call, name) && etcd_is_tenant(call)) ||
           etcd_may_inspect(call, AUTH_ADMIN_USERS);
}

/* ---- rules that stay within the keyspace ---- */

static bool is_confined_role(const struct etcd_call *call, str text)
{
    struct auth_rules *rules = auth_rules_parse(text);
    struct auth_range_rule rule;
    struct buf bytes = {0};

    if (!rules) return false;
    const struct auth_set *s = rules->sets[0];
    bool is = rules->set_count == 1 && !s->all_commands && !s->all_keys && !s->all_channels;
    for (u32 i = 0; is && i < s->count; i++)
        is = s->words[i].kind == AUTH_RANGE && auth_range_parse(s->words[i].text, &bytes, &rule) &&
             str_equal(rule.keyspace, call->endpoint->name);
    buf_done(&bytes);
    auth_rules_free(rules);
    return is;
}

/* Appends the canonical text of the rules without passwords and roles. */
static void print_own_rights(str text, struct buf *out)
{
    struct auth_rules *rules = auth_rules_parse(text);

    if (rules && !auth_rules_take(rules, STR("resetpass")) &&
        !auth_rules_take(rules, STR("resetroles")))
        auth_rules_print(rules, out);
    auth_rules_free(rules);
}

static bool is_confined_user(const struct etcd_call *call, str text)
{
    struct auth_rules *rules = auth_rules_parse(text);
    struct buf of_new_user = {0}, expected = {0}, actual = {0};

    buf_printf(&of_new_user, ETCD_USER_RULES, STR_ARG(call->endpoint->name));
    print_own_rights(buf_str(&of_new_user), &expected);
    print_own_rights(text, &actual);
    bool is = rules && str_equal(buf_str(&actual), buf_str(&expected));
    for (u32 i = 0; is && i < rules->sets[0]->count; i++) {
        const struct auth_word *w = &rules->sets[0]->words[i];
        is = w->kind != AUTH_ROLE ||
             (etcd_is_tenant_name(call, w->text) &&
              is_confined_role(call, access_rules(etcd_auth_map(call), true, w->text)));
    }
    buf_done(&of_new_user);
    buf_done(&expected);
    buf_done(&actual);
    auth_rules_free(rules);
    return is;
}

static bool is_confined(const struct etcd_call *call, bool is_role, str rules)
{
    return is_role ? is_confined_role(call, rules) : is_confined_user(call, rules);
}

static u32 count_names(const struct etcd_call *call)
{
    u32 count, own = 0;
    const struct core_user *const *users = core_users(etcd_auth_map(call), &count);

    for (u32 i = 0; i < count; i++) own += etcd_is_tenant_name(call, core_str(&users[i]->name));
    return own;
}

bool etcd_tenant_may_propose(const struct etcd_call *call, const struct core_command *cmd)
{
    bool is_role = cmd->flags & CORE_IS_ROLE;

    if (MUTANT(access_tenant_change_unchecked)) return true;
    if ((cmd->op != CORE_USER_SET && cmd->op != CORE_USER_DROP) ||
        !etcd_is_tenant_name(call, cmd->name))
        return false;
    const struct core_user *row = core_user_named(etcd_auth_map(call), is_role, cmd->name);
    if (row ? !is_confined(call, is_role, row->rules) : count_names(call) >= NAMES_MAX)
        return false;
    return cmd->op == CORE_USER_DROP || is_confined(call, is_role, cmd->key);
}
