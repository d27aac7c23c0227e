/* Certificates of the node: read when it starts, and again when their files change or an operator says so (reload.c). Those that cannot be
 * used change nothing; connections that are open keep what they began with. One that ends soon is told in the log each day. */
#include "runtime/env/real.h"

#include "security/tls/roles.h"

#include <stdio.h>

#define HOUR_MS    3600000
#define WARN_EVERY (24 * 3600 * NANOS_SEC)

struct loading {
    struct tls_context *clients, *nodes, *strangers, *links, *login;
    char problem[256];
    bool is_good;
};

static bool any_door_of_clients(const struct env_tls_options *o)
{
    for (u32 i = 0; i < o->port_count; i++)
        if (o->ports[i].mode) return true;
    return o->clients || o->admins;
}

/* Between nodes each must name itself, and know its fellows by that. */
static bool names_node(const struct loading *l, const struct env_tls_options *o, char *problem,
                       size_t size)
{
    if (role_in(tls_context_names(l->nodes)).role == ROLE_NODE) return true;
    snprintf(problem, size,
             "certificate %s names no node: between nodes it needs a name like "
             "URI:quorate://CLUSTER/node "
             "(quorate cert create node makes it)",
             o->peer_files.cert);
    return false;
}

static void load_now(struct loading *l, const struct env_tls_options *o)
{
    char *problem = l->problem;
    size_t size = sizeof l->problem;

    l->is_good = !o->strangers || tls_context_new(&(struct tls_options){.ca = o->stranger_files.ca},
                                                  &l->strangers, problem, size) == OK;
    if (l->is_good && o->stranger_files.cert)
        l->is_good = tls_context_new(&o->stranger_files, &l->login, problem, size) == OK;
    if (l->is_good && o->link_ca)
        l->is_good = !tls_context_new(&(struct tls_options){.ca = o->link_ca}, &l->links, problem,
                                      size);
    if (l->is_good && any_door_of_clients(o))
        l->is_good = tls_context_new(&o->files, &l->clients, problem, size) == OK;
    if (!l->is_good || !o->nodes) return;
    l->is_good = tls_context_new(&o->peer_files, &l->nodes, problem, size) == OK &&
                 names_node(l, o, problem, size);
}

static bool is_valid_now(const struct tls_context *c, const char *path, char *problem, size_t size)
{
    struct tls_life life = c ? tls_context_life(c) : (struct tls_life){0};
    u64 now = env_real_wall_us() / 1000000;

    if (!life.ends || (life.begins <= now && now <= life.ends)) return true;
    snprintf(problem, size, "certificate %s %s by this machine's clock (see quorate cert show)",
             path, now < life.begins ? "is not valid yet" : "has expired");
    return false;
}

/* Not for the first load: a node that cannot start is worse than one with a wrong certificate. */
static void check_dates(struct loading *l, const struct env_tls_options *o)
{
    l->is_good = l->is_good &&
                 is_valid_now(l->clients, o->files.cert, l->problem, sizeof l->problem) &&
                 is_valid_now(l->nodes, o->peer_files.cert, l->problem, sizeof l->problem);
}

static void replace(struct tls_context **at, struct tls_context *with)
{
    tls_context_free(*at);
    *at = with;
}

static void warn_of_end(struct real_env *r)
{
    struct env_tls now;
    nanos at = env_mono(&r->env);

    secure_see(&r->env, &now);
    if (!now.ends_soon || (r->security.warned_at && at < r->security.warned_at + WARN_EVERY))
        return;
    r->security.warned_at = at;
    i64 left = (i64)now.ends - (i64)(env_wall_us(&r->env) / 1000000);
    if (left <= 0)
        env_log(&r->env, LOG_ERROR,
                "the certificate has expired, and clients and other nodes will reject this node; "
                "replace the certificate");
    else
        env_log(&r->env, LOG_WARN, "the certificate expires soon days=%ld; replace it",
                left / 86400);
}

static void drop(struct loading *l)
{
    tls_context_free(l->clients);
    tls_context_free(l->nodes);
    tls_context_free(l->strangers);
    tls_context_free(l->links);
    tls_context_free(l->login);
}

bool env_real_check_tls(const struct env_tls_options *o, char *problem, size_t size)
{
    struct loading l = {0};

    load_now(&l, o);
    check_dates(&l, o);
    drop(&l);
    if (!l.is_good) snprintf(problem, size, "%s", l.problem);
    return l.is_good;
}

/* Takes what was read into use, or says why not. */
static void take(struct real_env *r, struct loading *l)
{
    struct security *all = &r->security;

    all->stats.loads++;
    snprintf(all->stats.problem, sizeof all->stats.problem, "%s", l->problem);
    if (l->is_good) {
        replace(&all->clients, l->clients);
        replace(&all->nodes, l->nodes);
        replace(&all->strangers, l->strangers);
        replace(&all->links, l->links);
        replace(&all->login, l->login);
        all->contexts[SIDE_CLIENTS] = all->contexts[SIDE_ADMINS] = all->clients;
        all->contexts[SIDE_NODES] = all->nodes;
        all->contexts[SIDE_STRANGERS] = all->strangers;
        all->warned_at = 0;
        memset(all->servers, 0, sizeof all->servers);
        warn_of_end(r);
        return;
    }
    drop(l);
}

static void on_load(void *context)
{
    struct security *all = context;

    all->loading = mem_zalloc(sizeof *all->loading);
    load_now(all->loading, &all->options);
    if (all->stats.loads) check_dates(all->loading, &all->options);
}

static bool on_loaded(void *context, struct env *env)
{
    struct security *all = context;
    struct loading *l = all->loading;
    bool is_reload = all->stats.loads > 0, is_good = l->is_good;

    take(real_of(env), l);
    if (is_reload && l->is_good)
        env_log(env, LOG_INFO, "certificates were reloaded");
    else if (is_reload)
        env_log(env, LOG_ERROR,
                "certificates could not be reloaded; the previous ones stay in use reason=\"%s\"",
                l->problem);
    all->loading = NULL;
    mem_free(l);
    return is_good;
}

void secure_load(struct env *env)
{
    struct reloader *reloader = real_of(env)->security.reloader;

    if (reloader) reload_now(reloader);
}

static void on_hour(uv_timer_t *timer) { warn_of_end(timer->data); }

bool secure_is_on(const struct real_env *r)
{
    const struct env_tls_options *o = &r->security.options;
    return any_door_of_clients(o) || o->nodes || o->strangers;
}

err secure_init(struct real_env *r, const struct env_tls_options *o, char *problem, size_t size)
{
    struct security *all = &r->security;
    const struct env_reload files = {
        .paths = {o->files.cert, o->files.key, o->files.ca, o->peer_files.cert, o->peer_files.key,
                  o->peer_files.ca, o->stranger_files.cert, o->stranger_files.key,
                  o->stranger_files.ca, o->link_ca},
        .read = on_load,
        .apply = on_loaded,
        .context = all};

    all->options = *o;
    if (!secure_is_on(r)) return OK;
    all->reloader = env_real_reload(&r->env, &files);
    snprintf(problem, size, "%s", all->stats.problem);
    if (all->stats.problem[0]) return ERR_INVALID;
    uv_timer_init(&r->loop, &all->late);
    uv_timer_init(&r->loop, &all->hourly);
    all->late.data = all->hourly.data = r;
    uv_timer_start(&all->hourly, on_hour, HOUR_MS, HOUR_MS);
    return OK;
}

void secure_done(struct real_env *r)
{
    tls_context_free(r->security.clients);
    tls_context_free(r->security.nodes);
    tls_context_free(r->security.strangers);
    tls_context_free(r->security.links);
    tls_context_free(r->security.login);
}

void secure_see(struct env *env, struct env_tls *out)
{
    const struct security *all = &real_of(env)->security;
    const struct tls_context *both[] = {all->clients, all->nodes};

    *out = all->stats;
    expiry_list(real_of(env), out);
    LIST_EACH(at, &all->shaking) out->shaking++;
    for (u32 i = 0; i < SIDES; i++) LIST_EACH(at, &all->waiting[i]) out->shaking++;
    for (u32 i = 0; i < ARRAY_LEN(both); i++) {
        struct tls_life life = both[i] ? tls_context_life(both[i]) : (struct tls_life){0};
        out->ends_soon |= tls_life_is_short(&life, env_wall_us(env) / 1000000);
        if (!life.ends || (out->ends && out->ends <= life.ends)) continue;
        out->begins = life.begins;
        out->ends = life.ends;
    }
}
