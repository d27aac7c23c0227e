/* See delegation.h. The text has five lines. A login by a token has an expiry, and any other has 0.
 *
 *     access_credentials_id | expiry in microseconds | has a role claim | roles | user */
#include "server/access/delegation.h"

#include "server/access/access_internal.h"
#include "server/access/bearer.h"
#include "server/access/tokens.h"

#include <stdlib.h>

char *delegation_new(struct access *a, const struct principal *p)
{
    const struct bearer *b = p->bearer;
    struct buf text = {0};

    if (!p->is_verified && !access_is_open(a)) return NULL;
    buf_printf(&text, "%lu\n%lu\n%d\n%.*s\n%.*s", access_credentials_id(a, p->name),
               bearer_expiry_us(p), b && b->has_role_claim, STR_ARG(b ? b->roles : STR("")),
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
    u64 credentials_id = take_number(&at);
    struct bearer_claims claims = {.expires_us = take_number(&at)};

    claims.has_role_claim = take_number(&at);
    claims.roles = str_from(at, strcspn(at, "\n"));
    claims.user = str_of(at + claims.roles.len + 1);
    bool holds = claims.expires_us ? env_wall_us(a->self->env) < claims.expires_us
                                   : credentials_id == access_credentials_id(a, claims.user);
    if (!holds) return AUTH_PASSWORD_WRONG;
    return claims.expires_us ? access_assume_claims(a, p, &claims)
                             : access_assume(a, p, claims.user);
}
