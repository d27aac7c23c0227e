/* See required.h. */
#include "server/access/required.h"

#include "base/hash.h"
#include "server/access/access_internal.h"

bool access_requires_auth(struct access *a, str keyspace)
{
    access_look(a);
    if (LIKELY(!a->required.keyspaces)) return false;
    const struct core_keyspace *k = core_keyspace_named(map_newest(a->map), keyspace);
    return k && k->settings[CORE_AUTH];
}

bool access_manages_users(const struct auth_user *u, bool needs_credentials)
{
    struct auth_request r = auth_verb_request(AUTH_ADMIN_USERS, (str){0});
    struct auth_verdict v;

    if (!u || !auth_user_rules(u)->on) return false;
    return !(needs_credentials && auth_is_anonymous(auth_user_rules(u))) &&
           auth_may(u, &r, NULL, &v);
}

bool access_is_administrator(const struct core *map, str name, str rules)
{
    struct auth_user *u = rules.len ? access_read_rules(map, name, rules) : NULL;
    bool is = access_manages_users(u, true);

    auth_user_free(u);
    return is;
}

static bool has_administrator(const struct core *map)
{
    u32 count;
    const struct core_user *const *users = core_users(map, &count);

    for (u32 i = 0; i < count; i++)
        if (!users[i]->is_role &&
            access_is_administrator(map, core_str(&users[i]->name), users[i]->rules))
            return true;
    return false;
}

/* A digest of the keyspaces that have the setting; 0: there is none. */
static u64 digest_keyspaces(const struct core *map)
{
    u32 count;
    const struct core_keyspace *const *keyspaces = core_keyspaces(map, &count);
    u64 digest = 0;

    for (u32 i = 0; i < count; i++) {
        u64 pair[2] = {digest, keyspaces[i]->id};
        if (keyspaces[i]->settings[CORE_AUTH]) digest = hash64(pair, sizeof pair) | 1;
    }
    return digest;
}

bool access_any_keyspace_requires_auth(const struct core *map)
{
    return digest_keyspaces(map) != 0;
}

bool required_update(struct access *a, const struct core *map)
{
    u64 keyspaces = digest_keyspaces(map);
    bool has_changed = keyspaces != a->required.keyspaces;

    a->required.map_epoch = core_cluster(map)->epoch;
    a->required.keyspaces = keyspaces;
    if (has_changed || a->epoch != core_users_epoch(map))
        a->required.has_administrator = keyspaces && has_administrator(map);
    return has_changed;
}

bool required_refuses(struct access *a, const struct principal *p, const struct auth_request *r)
{
    if (LIKELY(!a->required.keyspaces) || p->is_verified) return false;
    if (str_equal(r->command, STR("admin.read")) || str_equal(r->command, STR("admin.metrics")))
        return false;
    if (r->keyspace.len && !access_requires_auth(a, r->keyspace)) return false;
    if (!r->keyspace.len || r->categories & ACL_ADMIN) return a->required.has_administrator;
    return !(r->categories & ACL_CONNECTION);
}
