/* See sessions.h. */
#include "server/access/sessions.h"

#include "base/mutant.h"
#include "server/access/access_internal.h"
#include "server/access/bearer.h"

static bool has_role(str roles, str role)
{
    while (roles.len)
        if (str_equal(str_next_word(&roles), role)) return true;
    return false;
}

enum access_session_result access_session_issue(struct access *a, const struct principal *p,
                                                str role, u64 expires_us, struct buf *token,
                                                struct auth_session_key *key)
{
    const struct secret *secret = &a->self->secrets.agreed;
    const struct secret_name secret_name = secret_name_of(secret);
    struct auth_session s = {.expires_us = expires_us, .user = p->name};

    if (!secret->generation) return ACCESS_SESSION_NO_SECRET;
    if (p->bearer) s.roles = p->bearer->roles;
    if (!p->bearer || !p->bearer->has_role_claim)
        s.user_made = p->user->made;
    else if (role.len && !has_role(s.roles, role))
        return ACCESS_SESSION_INVALID;
    else if (role.len)
        s.roles = role;
    mem_copy(s.secret_id, secret_name.id, sizeof s.secret_id);
    auth_session_print(&s, token);
    *key = auth_session_key(buf_str(token), secret->key);
    return ACCESS_SESSION_OK;
}

enum access_session_result access_session_find(struct access *a, str key_id, str token,
                                               struct access_session *out)
{
    const struct auth_session *s = &out->claims;

    if (!auth_session_parse(token, &out->bytes, &out->claims)) return ACCESS_SESSION_INVALID;
    const struct secret *secret = secrets_find(&a->self->secrets, s->secret_id);
    if (!secret || !secret->generation) return ACCESS_SESSION_INVALID;
    out->key = auth_session_key(token, secret->key);
    if (!auth_token_equal(key_id, str_of(out->key.id))) return ACCESS_SESSION_INVALID;
    if (env_wall_us(a->self->env) >= s->expires_us) return ACCESS_SESSION_EXPIRED;
    if (!s->user_made || MUTANT(access_session_outlives_user)) return ACCESS_SESSION_OK;
    const struct core_user *row = core_user_named(map_newest(a->map), false, s->user);
    return row && row->made == s->user_made ? ACCESS_SESSION_OK : ACCESS_SESSION_INVALID;
}

enum auth_reason access_session_login(struct access *a, struct principal *p,
                                      const struct access_session *s)
{
    const struct auth_session *c = &s->claims;

    return access_assume_claims(
        a, p,
        &(struct bearer_claims){c->user, c->roles, !c->user_made, .expires_us = c->expires_us});
}
