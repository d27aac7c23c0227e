/* See provider_keys.h. */
#include "server/access/provider_keys.h"

#include "security/jwt/jwt.h"
#include "server/access/access_internal.h"
#include "server/access/bearer.h"

#define WAITING_MAX 512 /* for each fetch; each login holds at most JWT_BYTES_MAX */

bool provider_keys_await(struct access *a, struct access_login *l, str token)
{
    u32 waiting = 0;

    if (!a->self->config.jwt || !jwt_needs_new_keys(a->self->config.jwt, token)) return false;
    LIST_EACH(at, &a->provider.for_next) waiting++;
    if (waiting == WAITING_MAX) {
        a->provider.is_current = false; /* the client is told to try again */
        return false;
    }
    l->name = str_copy(token);
    list_init(&l->link);
    list_push(&a->provider.for_next, &l->link);
    return true;
}

bool provider_keys_are_awaited(const struct access *a)
{
    return !list_is_empty(&a->provider.for_next);
}

void provider_keys_begin_fetch(struct access *a)
{
    for (struct list *at; (at = list_first(&a->provider.for_next));) {
        list_remove(at);
        list_push(&a->provider.for_current, at);
    }
}

void provider_keys_end_fetch(struct access *a, bool has_succeeded)
{
    a->provider.is_current = has_succeeded;
    for (struct list *at; (at = list_first(&a->provider.for_current));) {
        struct access_login *l = CONTAINER_OF(at, struct access_login, link);
        if (l->principal) access_check_token(a, l, l->name);
        access_cancel(l);
        l->done(l);
    }
}
