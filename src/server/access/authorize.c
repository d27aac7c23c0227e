/* See authorize.h. */
#include "server/access/authorize.h"

#include "server/access/access_internal.h"
#include "server/access/delegation.h"

enum access_scope access_scope(struct access *a, struct principal *p)
{
    if (LIKELY(access_is_open(a))) return ACCESS_ALL;
    const struct auth_user *u = access_user(a, p);
    if (!u) return access_is_awaited(a) ? ACCESS_NEEDS_MAP : ACCESS_NEEDS_LOGIN;
    if (auth_may_all(u))
        return UNLIKELY(a->required.keyspaces) && !p->is_verified ? ACCESS_BY_OPERATION
                                                                  : ACCESS_ALL;
    return auth_needs_keys(u) ? ACCESS_BY_KEY : ACCESS_BY_OPERATION;
}

bool access_would_allow(struct access *a, struct principal *p, const struct auth_request *r)
{
    const struct auth_user *u = access_user(a, p);
    struct auth_verdict v;

    if (!u) return access_is_open(a);
    struct auth_place place = principal_place(a, p);
    return !required_refuses(a, p, r) && auth_may(u, r, &place, &v);
}

bool access_may_enter(struct access *a, struct principal *p, const struct auth_request *r,
                      struct auth_verdict *out)
{
    const struct auth_user *u = access_user(a, p);

    /* no user's rules apply: all or nothing */
    if (!u || required_refuses(a, p, r)) return access_may(a, p, r, out);
    struct auth_place place = principal_place(a, p);
    if (auth_may_enter(u, r->keyspace, &place, out)) return true;
    access_refused(a, p, r, out);
    return false;
}

bool access_may_see(struct access *a, struct principal *p, str keyspace, str key)
{
    const struct auth_user *u = access_user(a, p);

    if (!u) return access_is_open(a);
    return !auth_needs_keys(u) || auth_may_see(u, keyspace, &(struct auth_key){.name = key});
}

str access_denied_name(const struct auth_request *r, const struct auth_verdict *v)
{
    switch (v->reason) {
    case AUTH_KEY_DENIED: return r->keys[v->at].name;
    case AUTH_CHANNEL_DENIED: return r->channels[v->at];
    case AUTH_KEYSPACE_DENIED: return r->keyspace;
    default: return r->command;
    }
}

bool access_assume_certificate(struct access *a, struct principal *p)
{
    if (p->delegation) return delegation_assume(a, p, p->delegation) == AUTH_OK;
    if (!p->certificate) return false;
    str name = access_user_of_certificate(a, str_of(p->certificate));
    return name.len && access_assume(a, p, name) == AUTH_OK;
}

bool access_may_stay(struct access *a, struct principal *p)
{
    access_user(a, p); /* notices a dropped user */
    return !p->is_gone && access_admits(a, p);
}
