/* See page_session.h. */
#include "frontend/admin/page_session.h"

#include "base/mem.h"
#include "security/auth/token.h"
#include "server/access/delegation.h"

#include <stdio.h>

#define LIFETIME (12 * 3600 * NANOS_SEC)

enum { SESSIONS_MAX = 1024, USER_SESSIONS_MAX = 32, KEY_DIGITS = 48 };

struct page_session {
    struct list link; /* in door->sessions, the oldest first */
    char key[KEY_DIGITS + 1];
    nanos until;
    str user;         /* owned */
    char *delegation; /* owned */
    bool needs_certificate;
};

static struct page_session *session_at(struct list *link)
{
    return CONTAINER_OF(link, struct page_session, link);
}

static void end(struct page_session *s)
{
    list_remove(&s->link);
    auth_wipe(s->key, sizeof s->key);
    str_free(&s->user);
    mem_free(s->delegation);
    mem_free(s);
}

void page_sessions_free(struct admin_door *d)
{
    LIST_EACH_SAFE(at, &d->sessions) end(session_at(at));
}

static struct page_session *find(struct admin_door *d, str key)
{
    LIST_EACH_SAFE(at, &d->sessions)
    {
        struct page_session *s = session_at(at);
        if (d->self->now >= s->until)
            end(s);
        else if (auth_token_equal(key, str_of(s->key)))
            return s;
    }
    return NULL;
}

/* A user who logs in often displaces only that user's own sessions. */
static void make_room(struct admin_door *d, str user)
{
    struct page_session *oldest_own = NULL;
    u32 count = 0, own_count = 0;

    LIST_EACH(at, &d->sessions)
    {
        count++;
        if (str_equal(session_at(at)->user, user) && !own_count++) oldest_own = session_at(at);
    }
    if (own_count >= USER_SESSIONS_MAX)
        end(oldest_own);
    else if (count >= SESSIONS_MAX)
        end(session_at(list_first(&d->sessions)));
}

/* The TLS handshake is the only check that a certificate is still valid. */
static bool has_certificate_of(struct admin_client *c, str user)
{
    const char *shown = c->principal.certificate;

    return shown &&
           str_equal(access_user_of_certificate(node_access(c->door->node), str_of(shown)), user);
}

enum auth_reason page_session_login(struct admin_client *c, str key)
{
    struct access *access = node_access(c->door->node);
    struct page_session *s = find(c->door, key);

    if (s && (!s->needs_certificate || has_certificate_of(c, s->user))) {
        enum auth_reason reason = delegation_assume(access, &c->principal, s->delegation);
        if (reason == AUTH_PASSWORD_WRONG && !access_is_awaited(access)) end(s);
        return reason;
    }
    access_refused(access, &c->principal, NULL,
                   &(struct auth_verdict){.reason = AUTH_PASSWORD_WRONG});
    return AUTH_PASSWORD_WRONG;
}

void page_post_session(struct admin_request *r)
{
    struct admin_door *d = r->door;
    const struct principal *p = &r->client->principal;
    struct buf *out = &r->reply->body;
    bool first = true;

    if (!p->is_verified || r->client->login.is_by_session) { /* or a session would never end */
        admin_refuse(r->reply, 400, "INVALID", "a session needs a password, token or certificate");
        return;
    }
    make_room(d, p->name);
    struct page_session *s = mem_zalloc(sizeof *s);
    snprintf(s->key, sizeof s->key, "%016lx%016lx%016lx", env_random(d->env), env_random(d->env),
             env_random(d->env));
    s->until = d->self->now + LIFETIME;
    s->user = str_copy(p->name);
    s->delegation = delegation_new(node_access(d->node), p);
    s->needs_certificate = r->client->login.is_by_certificate;
    list_push(&d->sessions, &s->link);
    r->reply->type = "application/json";
    buf_append_u8(out, '{');
    json_put_text(out, &first, "user", s->user);
    json_put_text(out, &first, "key", str_of(s->key));
    buf_append_text(out, "}\n");
}

void page_post_session_end(struct admin_request *r)
{
    struct page_session *s = find(r->door, admin_param(r->params, "key"));

    if (s) end(s);
    r->reply->type = "application/json";
    buf_append_text(&r->reply->body, "{}\n");
}
