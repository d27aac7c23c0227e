/* See bearer.h. */
#include "server/access/bearer.h"

#include "base/mutant.h"
#include "security/auth/acl.h"
#include "security/jwt/jwt.h"
#include "server/access/access_internal.h"
#include "server/access/authorize.h"
#include "server/access/provider_keys.h"

u64 bearer_expiry_us(const struct principal *p) { return p->bearer ? p->bearer->expires_us : 0; }
bool bearer_is_expired(const struct principal *p) { return p->bearer && p->bearer->is_expired; }
bool bearer_is_renewal(const struct principal *p) { return p->bearer && p->bearer->is_renewal; }

str bearer_subject(const struct principal *p)
{
    const size_t skipped = strlen(BEARER_USER_PREFIX);

    if (!p->bearer || !p->bearer->has_role_claim) return p->name;
    return str_from(p->name.at + skipped, p->name.len - skipped);
}

void bearer_free(struct bearer *b)
{
    if (!b) return;
    list_remove(&b->link);
    str_free(&b->roles);
    mem_free(b);
}

/* ---- the user of a role claim ---- */

/* The stored role that a value of the claim selects, or NULL. A provider's group `admin` may be meant
 * for another service, so the name of a built-in role selects the stored role `jwt:NAME`. */
static const struct core_user *role_of_value(const struct core *map, str value)
{
    struct buf name = {0};

    if (str_equal(value, STR(AUTH_EVERYONE))) return NULL;
    if (auth_role_named(value)) buf_append_text(&name, BEARER_USER_PREFIX);
    buf_append_str(&name, value);
    const struct core_user *role = core_user_named(map, true, buf_str(&name));
    buf_done(&name);
    return role;
}

/* The first keyspace that one of the roles names. Empty: there is none. */
static str find_home(const struct core *map, str roles)
{
    const str prefix = STR("keyspace=");

    while (roles.len) {
        const struct core_user *role = role_of_value(map, str_next_word(&roles));
        for (str rules = role ? role->rules : STR(""); rules.len;) {
            str word = auth_rules_next_word(&rules);
            if (!str_begins(word, prefix)) continue;
            str name = str_from(word.at + prefix.len, word.len - prefix.len);
            const struct core_keyspace *k = core_keyspace_named(map, name);
            if (k && core_keyspace_model(k)->serves_redis) return name;
        }
    }
    return (str){0};
}

/* NULL: there is neither a role nor a stored user. */
static struct user_here *user_with_roles(struct access *a, str name, str roles)
{
    const struct core *map = map_newest(a->map);
    const struct core_user *row = core_user_named(map, false, name);
    struct buf rules = {0};

    if ((!row && !roles.len) || name.len > CORE_TEXT_BYTES_MAX) return NULL;
    buf_append_str(&rules, row ? row->rules : STR("on"));
    str home = find_home(map, roles);
    struct auth_rules *stored = auth_rules_parse(buf_str(&rules));
    bool names_keyspace = !stored || stored->home.len;
    for (u32 i = 0; stored && i < stored->sets[0]->count; i++)
        names_keyspace |= stored->sets[0]->words[i].kind == AUTH_KEYSPACE;
    auth_rules_free(stored);
    if (home.len && !names_keyspace) buf_printf(&rules, " home=%.*s keyspace=*", STR_ARG(home));
    while (roles.len) {
        const struct core_user *role = role_of_value(map, str_next_word(&roles));
        if (role) buf_printf(&rules, " role=%.*s", STR_ARG(core_str(&role->name)));
    }
    struct user_here *u = access_user_new(a, name, buf_str(&rules), row);
    buf_done(&rules);
    return u;
}

static void keep_existing_roles(const struct core *map, str names, struct buf *out)
{
    for (str name; (name = str_next_word(&names)).len;)
        if (role_of_value(map, name)) buf_printf(out, "%s%.*s", out->len ? " " : "", STR_ARG(name));
}

/* ---- the end of a login ---- */

static void watch_expiry(struct access *a, u64 at_us)
{
    if (!a->bearers.next_expiry_us || at_us < a->bearers.next_expiry_us)
        a->bearers.next_expiry_us = at_us;
}

/* Tokens expire at whole seconds, so the list is read at most once a second. */
void bearers_expire(struct access *a)
{
    u64 now_us = env_wall_us(a->self->env);

    if (now_us < a->bearers.next_expiry_us || MUTANT(access_token_never_expires)) return;
    a->bearers.next_expiry_us = 0;
    LIST_EACH_SAFE(at, &a->bearers.all)
    {
        struct bearer *b = CONTAINER_OF(at, struct bearer, link);
        b->is_expired = now_us >= b->expires_us;
        if (b->is_expired) {
            list_remove(at);
            a->version++;
        } else {
            watch_expiry(a, b->expires_us);
        }
    }
}

void bearer_update(struct access *a, struct principal *p)
{
    struct bearer *b = p->bearer;

    if (b->has_role_claim && b->users_epoch != a->epoch && !p->is_gone) {
        b->users_epoch = a->epoch;
        access_user_release(p->user);
        p->user = user_with_roles(a, p->name, b->roles);
        p->is_gone = !p->user || !p->user->is_on;
    }
    p->is_gone |= b->is_expired;
    if (p->is_gone) p->is_known = false;
}

/* ---- a login ---- */

static enum auth_reason enter(struct access *a, struct principal *p, const struct bearer_claims *c)
{
    if (!c->has_role_claim || a->is_open || a->is_awaited)
        return access_assume_subject(a, p, c->user);
    struct user_here *u = user_with_roles(a, c->user, c->roles);
    enum auth_reason reason = access_enter_as(a, p, c->user, u, true);

    access_user_release(u);
    return reason;
}

enum auth_reason access_assume_claims(struct access *a, struct principal *p,
                                      const struct bearer_claims *claims)
{
    bool is_renewal = p->bearer && str_equal(p->name, claims->user);

    access_look(a);
    enum auth_reason reason = enter(a, p, claims);
    if (reason) return reason;
    p->bearer = mem_zalloc(sizeof *p->bearer);
    *p->bearer = (struct bearer){.expires_us = claims->expires_us,
                                 .signer = claims->signer,
                                 .users_epoch = a->epoch,
                                 .roles = str_copy(claims->roles),
                                 .has_role_claim = claims->has_role_claim,
                                 .is_renewal = is_renewal};
    list_init(&p->bearer->link);
    list_push(&a->bearers.all, &p->bearer->link);
    watch_expiry(a, claims->expires_us);
    return AUTH_OK;
}

static void accept_token(struct access *a, struct access_login *l, str token, const char *subject,
                         u64 signer)
{
    struct buf name = {0}, named = {0}, roles = {0};
    bool has_role_claim = jwt_roles(a->self->config.jwt, token, &named);

    buf_printf(&name, "%s%s", has_role_claim ? BEARER_USER_PREFIX : "", subject);
    if (!access_is_open(a) && !access_is_awaited(a))
        keep_existing_roles(map_newest(a->map), buf_str(&named), &roles);
    l->reason = access_assume_claims(a, l->principal,
                                     &(struct bearer_claims){buf_str(&name), buf_str(&roles),
                                                             has_role_claim, jwt_expiry_us(token),
                                                             signer});
    if (l->reason == AUTH_PASSWORD_WRONG && has_role_claim)
        l->why = "the token names no role of this cluster, or its user is off";
    buf_done(&name);
    buf_done(&named);
    buf_done(&roles);
}

void access_check_token(struct access *a, struct access_login *l, str token)
{
    const struct jwt *j = a->self->config.jwt;
    char subject[JWT_USER_BYTES];
    u64 now_us = env_wall_us(a->self->env), signer = 0;
    enum jwt_fault fault = j ? jwt_check_signer(j, token, now_us, subject, &signer) : JWT_FORGED;

    if (fault == JWT_GOOD) {
        accept_token(a, l, token, subject, signer);
        return;
    }
    l->reason = AUTH_PASSWORD_WRONG;
    l->why = j ? jwt_fault_text(fault)
               : "this node does not accept tokens: start it with --jwt-key-file";
    if (j && !a->provider.is_current && jwt_needs_new_keys(j, token)) {
        l->reason = AUTH_NO_MAP;
        l->why = "this node lacks the current keys of the identity provider; try again";
    }
    a->refused[l->reason]++;
    access_tell_event(a, &(struct access_event){.principal = l->principal,
                                                .verdict = {.reason = l->reason},
                                                .token_fault = l->why});
}

bool access_login_by_token(struct access *a, struct access_login *l, struct principal *p, str token)
{
    *l = (struct access_login){.done = l->done, .principal = p};
    if (provider_keys_await(a, l, token)) return false;
    access_check_token(a, l, token);
    return true;
}

/* A stored password may have the form of a token. */
bool bearer_is_token(struct access *a, const struct user_here *named, str password)
{
    const struct jwt *j = a->self->config.jwt;
    char subject[JWT_USER_BYTES];

    if (!j || a->is_open || !jwt_has_token_form(password)) return false;
    if (!named || !named->is_on || auth_user_rules(named->rules)->nopass) return true;
    return password.len > AUTH_PASSWORD_BYTES_MAX || jwt_needs_new_keys(j, password) ||
           jwt_check(j, password, env_wall_us(a->self->env), subject) == JWT_GOOD;
}
