/* See bindings.h. security/auth/acl.h decides. */
#include "server/access/bindings.h"

#include "server/access/access_internal.h"

#define RECORDED_NAME_BYTES 256

const struct auth_rules *access_everyone(struct access *a)
{
    u64 version = access_version(a);

    if (LIKELY(version == a->everyone.version)) return a->everyone.rules;
    const struct core *map = a->map ? map_newest(a->map) : NULL;
    bool has_map = map && core_cluster(map);
    str text = has_map ? access_rules(map, true, STR(AUTH_EVERYONE)) : (str){0};
    auth_rules_free(a->everyone.rules);
    a->everyone.version = has_map ? version : 0;
    a->everyone.rules = text.len ? auth_rules_parse(text) : NULL;
    a->everyone.is_unreadable = !has_map || (text.len && !a->everyone.rules);
    return a->everyone.rules;
}

bool access_binding_allows(struct access *a, struct principal *p, const struct auth_acl_question *q,
                           struct auth_verdict *out)
{
    const struct auth_user *u = access_user(a, p);
    const struct auth_rules *everyone = access_everyone(a);

    *out = (struct auth_verdict){.reason = AUTH_NO_USER};
    if (!u || a->everyone.is_unreadable) return false;
    struct auth_place place = principal_place(a, p);
    return auth_acl_allows(u, everyone, q, &place, out);
}

void access_binding_refused(struct access *a, const struct principal *p,
                            const struct auth_acl_question *q, const struct auth_verdict *v)
{
    str name = str_from(q->name.at, size_min(q->name.len, RECORDED_NAME_BYTES));
    struct buf what = {0};

    auth_acl_print(
        &(struct auth_acl){.operations = BIT(q->operation), .resource = q->resource, .name = name},
        &what);
    access_refused(a, p, &(struct auth_request){.command = buf_str(&what)}, v);
    buf_done(&what);
}
