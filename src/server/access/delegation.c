/* See delegation.h. The text has six lines. Only a login by a token has an expiry and a signer.
 *
 *     user_epoch | expiry in microseconds | signer | has a role claim | roles | user */
#include "server/access/delegation.h"

#include "security/jwt/jwt.h"
#include "server/access/access_internal.h"
#include "server/access/bearer.h"

#include <stdlib.h>

/* The map epoch of the user's latest change; 0: the user is not stored. Unlike the rules, the epoch
 * shows a change that was undone, even if this node never had the map in between. */
static u64 user_epoch(const struct access *a, str name)
{
    const struct core *map = a->map ? map_newest(a->map) : NULL;
    const struct core_user *row = map ? core_user_named(map, false, name) : NULL;

    return row ? row->changed : 0;
}

char *delegation_new(struct access *a, const struct principal *p)
{
    const struct bearer *b = p->bearer;
    struct buf text = {0};

    if (!p->is_verified && !access_is_open(a)) return NULL;
    buf_printf(&text, "%lu\n%lu\n%lu\n%d\n%.*s\n%.*s", user_epoch(a, p->name), bearer_expiry_us(p),
               b ? b->signer : 0, b && b->has_role_claim, STR_ARG(b ? b->roles : STR("")),
               STR_ARG(principal_name(p)));
    char *copy = mem_zalloc(text.len + 1);
    mem_copy(copy, buf_bytes(&text), text.len);
    buf_done(&text);
    return copy;
}

static u64 take_number(const char **at)
{
    char *end;
    u64 number = strtoull(*at, &end, 10);

    assert(*end == '\n');
    *at = end + 1;
    return number;
}

enum auth_reason delegation_assume(struct access *a, struct principal *p, const char *delegation)
{
    const char *at = delegation;
    u64 epoch = take_number(&at);
    struct bearer_claims claims = {.expires_us = take_number(&at)};

    claims.signer = take_number(&at);
    claims.has_role_claim = take_number(&at);
    claims.roles = str_from(at, strcspn(at, "\n"));
    claims.user = str_of(at + claims.roles.len + 1);
    if (epoch != user_epoch(a, claims.user) ||
        (claims.expires_us && env_wall_us(a->self->env) >= claims.expires_us) ||
        (claims.signer && !jwt_trusts_signer(a->self->config.jwt, claims.signer)))
        return AUTH_PASSWORD_WRONG;
    return claims.expires_us ? access_assume_claims(a, p, &claims)
                             : access_assume(a, p, claims.user);
}
