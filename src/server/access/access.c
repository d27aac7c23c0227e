/* See access.h. Users are read from the map when somebody asks for them, and forgotten when any has changed. */
#include "server/access/access_internal.h"

#include "base/hash.h"
#include "base/mutant.h"
#include "security/auth/quota.h"
#include "server/access/authorize.h"
#include "server/access/bindings.h"
#include "server/self/guard.h"
#include "server/self/metric.h"

/* ---- who asks ---- */

void access_user_release(struct user_here *u)
{
    if (!u || --u->refs) return;
    auth_user_free(u->rules);
    str_free(&u->name);
    mem_free(u);
}

void principal_init(const struct access *a, struct principal *p, const char *address,
                    struct env_proof certificate)
{
    *p = (struct principal){.is_local = address && guard_is_near(a->self, address)};
    p->has_address = address && auth_address_parse(str_of(address), p->address);
    const char *colon = p->has_address ? strrchr(address, ':') : NULL;
    i64 port;
    if (colon && str_to_i64(str_of(colon + 1), &port)) p->port = (u16)port;
    principal_show(p, certificate);
}

/* The name and the units share one pointer, because every connection embeds a principal. */
void principal_show(struct principal *p, struct env_proof certificate)
{
    str name = certificate.user, units = certificate.units;

    if (certificate.delegation.len && !p->delegation) {
        p->delegation = mem_zalloc(certificate.delegation.len + 1);
        mem_copy(p->delegation, certificate.delegation.at, certificate.delegation.len);
    }
    if (!name.len || p->certificate) return;
    p->certificate = mem_zalloc(name.len + 1 + units.len + 1);
    mem_copy(p->certificate, name.at, name.len);
    mem_copy(p->certificate + name.len + 1, units.at, units.len);
}

void principal_forget(struct principal *p)
{
    access_user_release(p->user);
    str_free(&p->name);
    bearer_free(p->bearer);
    p->bearer = NULL;
    p->user = NULL;
    p->is_known = p->is_gone = p->is_verified = false;
}

void principal_done(struct principal *p)
{
    principal_forget(p);
    mem_free(p->certificate);
    mem_free(p->delegation);
    p->certificate = p->delegation = NULL;
}

str principal_name(const struct principal *p)
{
    if (p->name.len) return p->name;
    return p->anonymous_user ? str_of(p->anonymous_user) : STR("default");
}

struct auth_place principal_place(const struct access *a, const struct principal *p)
{
    struct auth_place place = {.has_address = p->has_address, .now_us = env_wall_us(a->self->env)};

    memcpy(place.address, p->address, sizeof place.address);
    if (p->certificate) {
        place.certificate = str_of(p->certificate);
        place.units = str_of(p->certificate + place.certificate.len + 1);
    }
    return place;
}

/* ---- the users ---- */

static void forget_users(struct access *a)
{
    for (u32 i = 0; i < a->users.cap; i++) {
        for (struct hash_link *l = a->users.buckets[i], *next; l; l = next) {
            struct user_here *u = CONTAINER_OF(l, struct user_here, link);
            next = l->next;
            u->is_old = true;
            access_user_release(u);
        }
    }
    hash_table_done(&a->users);
    a->users = (struct hash_table){0};
}

/* The map holds for a turn. */
void access_look(struct access *a)
{
    if (LIKELY(a->looked_at == a->self->now)) return;
    a->looked_at = a->self->now;
    if (UNLIKELY(a->bearers.next_expiry_us)) bearers_expire(a);
    const struct core *map = a->map ? map_newest(a->map) : NULL;
    u64 epoch = map ? core_users_epoch(map) : 0;
    const struct core_cluster *cluster = map ? core_cluster(map) : NULL;
    bool is_awaited = map && (!cluster || a->self->users_may_be_old);
    bool is_required_new = cluster && cluster->epoch != a->required.map_epoch &&
                           required_update(a, map);
    bool serves_anonymous = anonymous_is_served(a, map);
    if (LIKELY(epoch == a->epoch && is_awaited == a->is_awaited &&
               serves_anonymous == a->serves_anonymous && a->version && !is_required_new))
        return;
    a->serves_anonymous = serves_anonymous;
    a->has_anonymous_user = map && anonymous_user_exists(map);
    a->is_awaited = is_awaited;
    a->epoch = epoch;
    a->version++;
    a->is_open = !a->is_awaited && (!map || !core_has_users(map));
    forget_users(a);
}

static u64 find_quota(struct access *a, const struct auth_user *u, enum auth_quota_direction kind)
{
    const struct auth_word *rule = auth_quota_find(u ? auth_user_rules(u) : NULL,
                                                   access_everyone(a), kind, STR(""));

    return rule ? rule->quota.rate : 0;
}

struct user_here *access_user_new(struct access *a, str name, str rules,
                                  const struct core_user *row)
{
    const struct core *map = map_newest(a->map);
    struct user_here *u = mem_zalloc(sizeof *u);

    u->refs = 1;
    u->made = row ? row->made : 0;
    u->name = str_copy(name);
    u->rules = access_read_rules(map, name, rules);
    u->is_on = u->rules && auth_user_rules(u->rules)->on;
    u->is_automatic = row && anonymous_is_automatic(map, row);
    u->quota = (struct quota){find_quota(a, u->rules, AUTH_QUOTA_REQUESTS),
                              find_quota(a, u->rules, AUTH_QUOTA_CONNECTIONS)};
    if (!u->rules)
        env_log(
            a->self->env, LOG_WARN,
            "access: this node cannot parse the rules of user %.*s and treats the user as disabled",
            STR_ARG(name));
    return u;
}

static struct user_here *read_user(struct access *a, str name)
{
    const struct core_user *row = core_user_named(map_newest(a->map), false, name);

    if (!row) return NULL;
    struct user_here *u = access_user_new(a, name, row->rules, row);
    hash_table_add(&a->users, &u->link, hash64(name.at, name.len));
    return u;
}

struct user_here *access_find(struct access *a, str name)
{
    if (!a->map || a->is_awaited) return NULL;
    for (struct hash_link *l = hash_table_find(&a->users, hash64(name.at, name.len)); l;
         l = hash_table_next(l)) {
        struct user_here *u = CONTAINER_OF(l, struct user_here, link);
        if (str_equal(u->name, name)) return u;
    }
    return read_user(a, name);
}

void access_become(struct access *a, struct principal *p, str name, struct user_here *u)
{
    str copy = str_copy(name); /* it may be the principal's own */

    (void)a;
    if (u) u->refs++;
    principal_forget(p);
    p->name = copy;
    p->user = u;
    p->is_known = u != NULL;
}

static struct user_here *user_of(const struct principal *p)
{
    return p->is_known && p->user->rules ? p->user : NULL;
}

/* A user with cert= or ou= needs no password: every request is checked against the certificate. */
static bool has_enough_proof(const struct access *a, const struct principal *p,
                             const struct user_here *u)
{
    struct auth_place place = principal_place(a, p);
    struct auth_verdict v;

    if (p->is_local || a->serves_anonymous) return true;
    return p->certificate && u->is_on && auth_user_rules(u->rules)->nopass &&
           !auth_is_anonymous(auth_user_rules(u->rules)) && auth_may_come(u->rules, &place, &v);
}

/* The principal's user by the newest map; NULL: it has to say who it is. Everybody is `default` without a word, and who
 * came while there were no users is whom it said, if that one needs no password. As in Redis, who was let in stays when
 * its user is turned off, and not when it is dropped. */
static struct user_here *resolve(struct access *a, struct principal *p)
{
    access_look(a);
    if (UNLIKELY(p->delegation && !p->name.len)) return NULL; /* its own user, or nobody */
    if (UNLIKELY(p->bearer != NULL)) bearer_update(a, p);
    if (LIKELY(p->user && !p->user->is_old)) return user_of(p);
    struct user_here *u = access_find(a, principal_name(p));
    bool is_same = u && (!p->user || p->user->made == u->made);
    bool is_mapped = p->anonymous_user && !p->name.len;
    if (is_mapped) {
        p->is_known = u && (u->is_on || MUTANT(access_mapped_user_ignores_off));
    } else if (p->is_known && !is_same) {
        p->is_gone = p->name.len > 0;
        p->is_known = false;
    } else if (!p->is_known && !p->is_gone && is_same) {
        p->is_known = u->is_on && auth_user_rules(u->rules)->nopass;
    }
    if (p->is_known && !p->is_verified && !is_mapped) p->is_known = has_enough_proof(a, p, u);
    if (u) u->refs++;
    access_user_release(p->user);
    p->user = u;
    return user_of(p);
}

/* ---- questions ---- */

bool access_is_open(struct access *a)
{
    access_look(a);
    return a->is_open;
}

bool access_is_awaited(struct access *a)
{
    access_look(a);
    return a->is_awaited;
}

u64 access_version(struct access *a)
{
    access_look(a);
    return a->version;
}

bool access_wants_login(struct access *a, struct principal *p)
{
    return !access_is_open(a) && !resolve(a, p);
}

const struct auth_user *access_user(struct access *a, struct principal *p)
{
    struct user_here *u = access_is_open(a) ? NULL : resolve(a, p);
    return u ? u->rules : NULL;
}

struct quota access_quota(struct access *a, struct principal *p)
{
    const struct user_here *u = access_is_open(a) ? NULL : resolve(a, p);

    return u ? u->quota : (struct quota){0};
}

bool access_may(struct access *a, struct principal *p, const struct auth_request *r,
                struct auth_verdict *out)
{
    *out = (struct auth_verdict){0};
    if (LIKELY(access_is_open(a))) return true;
    struct user_here *u = resolve(a, p);
    struct auth_place place = principal_place(a, p);
    if (u && UNLIKELY(required_refuses(a, p, r))) u = NULL;
    if (u && (auth_may_all(u->rules) || auth_may(u->rules, r, &place, out))) return true;
    if (!u) out->reason = a->is_awaited ? AUTH_NO_MAP : AUTH_NO_USER;
    access_refused(a, p, r, out);
    return false;
}

void access_tell_event(struct access *a, const struct access_event *e)
{
    for (u32 i = 0; i < a->listener_count; i++) a->listeners[i].fn(a->listeners[i].context, e);
}

void access_refused(struct access *a, const struct principal *p, const struct auth_request *r,
                    const struct auth_verdict *v)
{
    a->refused[v->reason]++;
    access_tell_event(a,
                      &(struct access_event){
                          .name = principal_name(p), .principal = p, .request = r, .verdict = *v});
}

void access_tell_login(struct access *a, const struct access_login *l, str name)
{
    *(l->reason ? &a->refused[l->reason] : &a->logins) += 1;
    access_tell_event(a, &(struct access_event){.name = name,
                                                .principal = l->principal,
                                                .verdict = {.reason = l->reason}});
}

void access_tell(struct access *a, access_told_fn fn, void *context)
{
    assert(a->listener_count < LISTENERS_MAX);
    a->listeners[a->listener_count].fn = fn;
    a->listeners[a->listener_count++].context = context;
}

/* ---- who is it, by what others have verified ---- */

enum auth_reason access_enter_as(struct access *a, struct principal *p, str name,
                                 struct user_here *u, bool is_verified)
{
    struct access_login l = {.principal = p};
    struct auth_verdict v = {0};

    struct auth_place place = principal_place(a, p);
    if (!u || !u->is_on)
        l.reason = a->is_awaited ? AUTH_NO_MAP : AUTH_PASSWORD_WRONG;
    else if (!auth_may_come(u->rules, &place, &v))
        l.reason = v.reason;
    else if (!is_verified && !has_enough_proof(a, p, u))
        l.reason = AUTH_NOT_LOCAL;
    else
        access_become(a, p, name, u);
    if (!l.reason) p->is_verified = is_verified;
    access_tell_login(a, &l, name);
    return l.reason;
}

enum auth_reason access_enter(struct access *a, struct principal *p, str name, bool is_verified)
{
    if (!access_is_open(a)) return access_enter_as(a, p, name, access_find(a, name), is_verified);
    access_become(a, p, name, NULL);
    return AUTH_OK;
}

enum auth_reason access_assume(struct access *a, struct principal *p, str name)
{
    return access_enter(a, p, name, true);
}

/* An automatic user stands for clients without credentials, so no issuer can vouch for it. */
static bool is_automatic(struct access *a, str name)
{
    access_look(a);
    const struct user_here *u = access_find(a, name);

    return u && u->is_automatic;
}

enum auth_reason access_assume_subject(struct access *a, struct principal *p, str name)
{
    if (!is_automatic(a, name) || MUTANT(access_token_names_automatic_user))
        return access_assume(a, p, name);
    access_tell_login(a, &(struct access_login){.principal = p, .reason = AUTH_PASSWORD_WRONG},
                      name);
    return AUTH_PASSWORD_WRONG;
}

static bool has_word(str text, const char *prefix, str value)
{
    size_t len = strlen(prefix);

    while (text.len) {
        str word = str_next_word(&text);
        if (word.len == len + value.len && memcmp(word.at, prefix, len) == 0 &&
            mem_equal(word.at + len, value.at, value.len))
            return true;
    }
    return false;
}

str access_user_of_certificate(struct access *a, str certificate)
{
    const struct core *map = a->map ? map_newest(a->map) : NULL;
    u32 count = 0;
    const struct core_user *const *users = map ? core_users(map, &count) : NULL;

    for (u32 i = 0; i < count; i++)
        if (!users[i]->is_role && has_word(users[i]->rules, "cert=", certificate))
            return core_str(&users[i]->name);
    const struct core_user *same = map ? core_user_named(map, false, certificate) : NULL;
    return same && !is_automatic(a, certificate) ? core_str(&same->name) : (str){0};
}

/* ---- the object ---- */

struct access *access_new(const struct self *self, const struct map *map)
{
    struct access *a = mem_zalloc(sizeof *a);

    a->self = self;
    a->map = map;
    a->looked_at = NANOS_NEVER;
    list_init(&a->bearers.all);
    list_init(&a->provider.for_next);
    list_init(&a->provider.for_current);
    passwords_init(a);
    return a;
}

void access_free(struct access *a)
{
    if (!a) return;
    forget_users(a);
    passwords_done(a);
    auth_rules_free(a->everyone.rules);
    for (size_t i = 0; i < ARRAY_LEN(a->decoys.models); i++) buf_done(&a->decoys.models[i]);
    mem_free(a);
}

void access_metrics(struct access *a, struct buf *out)
{
    metric_head(out, "access_refused_total", "counter",
                "Requests and logins that were refused, by reason.");
    for (u32 i = AUTH_OK + 1; i < AUTH_REASONS; i++)
        buf_printf(out, "quorate_access_refused_total{reason=\"%s\"} %llu\n",
                   auth_reason_name((enum auth_reason)i), (unsigned long long)a->refused[i]);
    metric_counter(out, "access_logins_total", "Logins that succeeded.", a->logins);
    metric_gauge(out, "access_open",
                 "1 while the cluster has no users, so that local clients have full access.",
                 access_is_open(a));
    metric_gauge(out, "access_anonymous_remote",
                 "1 while other hosts are served without credentials. To end that, run `quorate "
                 "settings anonymous=local` and drop --insecure.",
                 access_is_exposed(a));
}
