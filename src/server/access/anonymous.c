/* Clients without credentials. They are served on this host; self/guard.h says when other hosts are too. */
#include "server/access/access_internal.h"

#include "server/self/address.h"
#include "server/self/guard.h"
#include "wire/remedy/remedy.h"

/* The map's setting holds at once, also while the node's own file cannot be written. */
bool anonymous_is_served(const struct access *a, const struct core *map)
{
    const struct core_cluster *cluster = map ? core_cluster(map) : NULL;

    if (cluster && cluster->settings[CORE_ANONYMOUS_LOCAL]) return a->self->config.is_insecure;
    return guard_serves_anonymous(a->self);
}

bool anonymous_user_exists(const struct core *map)
{
    const str prefix = STR("on nopass"); /* of stored rules; it spares parsing the others */
    u32 count;
    const struct core_user *const *users = core_users(map, &count);
    bool exists = false;

    for (u32 i = 0; i < count && !exists; i++) {
        str text = users[i]->rules;
        if (text.len < prefix.len || !mem_equal(text.at, prefix.at, prefix.len)) continue;
        struct auth_rules *rules = auth_rules_parse(text);
        exists = rules && auth_is_anonymous(rules);
        auth_rules_free(rules);
    }
    return exists;
}

/* The metadata service creates `default` and one user for each keyspace together with the first
 * user (core/users.c). A restore or a spec can create a keyspace's user later, with the same rules. */
bool anonymous_is_automatic(const struct core *map, const struct core_user *row)
{
    const struct core_user *first = core_user_named(map, false, STR("default"));
    struct auth_rules *rules = auth_rules_parse(row->rules);
    str name = core_str(&row->name);
    struct buf unchanged = {0};

    buf_printf(&unchanged, "on nopass home=%.*s ~* &* +@all", STR_ARG(name));
    bool is_of_keyspace = rules && str_equal(rules->home, name) &&
                          ((first && first->made == row->made) ||
                           str_equal(row->rules, buf_str(&unchanged)));
    bool is = rules && auth_is_anonymous(rules) && (row == first || is_of_keyspace);
    buf_done(&unchanged);
    auth_rules_free(rules);
    return is;
}

bool access_admits(struct access *a, const struct principal *p)
{
    access_look(a);
    if (p->is_local || a->serves_anonymous) return true;
    return a->is_awaited ? a->self->had_users : !a->is_open;
}

bool access_is_mapped(struct access *a, struct principal *p)
{
    if (LIKELY(!p->anonymous_user) || p->name.len) return false;
    const struct auth_user *u = access_user(a, p);
    struct auth_place place = principal_place(a, p);
    struct auth_verdict v;

    return u && auth_may_come(u, &place, &v);
}

bool access_has_anonymous_user(struct access *a)
{
    return access_is_open(a) || a->has_anonymous_user;
}

bool access_is_exposed(struct access *a)
{
    return access_has_anonymous_user(a) && a->serves_anonymous &&
           !host_is_loopback(a->self->config.host);
}

const char *access_how_to_close(struct access *a)
{
    const struct core *map = a->map ? map_newest(a->map) : NULL;

    if (a->self->config.is_insecure) return REMEDY_ANONYMOUS_BY_FLAG;
    if (map && core_cluster(map) && core_cluster(map)->version < 3)
        return REMEDY_ANONYMOUS_BY_LEVEL;
    return REMEDY_ANONYMOUS_BY_SETTING;
}
