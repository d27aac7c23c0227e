/* The expiry of each certificate that the node depends on: those in its files, and those of the
 * servers that it has dialled. */
#include "runtime/env/real.h"

#include <stdio.h>

#define SERVER_KEPT (NANOS_SEC * 24 * 3600) /* a connection can outlast the server's renewal */

void expiry_note_server(struct real_env *r, const char *host, u16 port, struct tls_life life)
{
    struct dialled_server *all = r->security.servers, *slot = all;
    struct dialled_server seen = {.life = life, .kept_until = env_mono(&r->env) + SERVER_KEPT};

    (void)snprintf(seen.address, sizeof seen.address, "%s:%u", host, port);
    for (struct dialled_server *s = all; s < all + ARRAY_LEN(r->security.servers); s++) {
        bool is_same = strcmp(s->address, seen.address) == 0;
        if (is_same || s->kept_until < slot->kept_until) slot = s;
        if (is_same) break;
    }
    *slot = seen;
}

static void add(struct env *env, const char *kind, const char *name, struct tls_life life,
                struct env_tls *out)
{
    if (!life.ends) return;
    for (const struct env_expiry *e = out->expiries; e < out->expiries + out->expiry_count; e++)
        if (strcmp(e->kind, kind) == 0 && strcmp(e->name, name) == 0) return;
    assert(out->expiry_count < ENV_EXPIRIES_MAX);
    out->expiries[out->expiry_count++] = (struct env_expiry){
        kind, name, life.ends, tls_life_is_short(&life, env_wall_us(env) / 1000000)};
}

void expiry_list(struct real_env *r, struct env_tls *out)
{
    const struct security *all = &r->security;
    const struct {
        const struct tls_context *context;
        struct tls_options files;
    } uses[] = {{all->clients, all->options.files},
                {all->nodes, all->options.peer_files},
                {all->login, all->options.stranger_files},
                {all->strangers, all->options.stranger_files},
                {all->links, {.ca = all->options.link_ca}}};
    _Static_assert(3 * ARRAY_LEN(uses) + ARRAY_LEN(all->servers) <= ENV_EXPIRIES_MAX, "all fit");

    for (u32 i = 0; i < ARRAY_LEN(uses); i++) {
        const struct tls_context *c = uses[i].context;
        if (!c) continue;
        add(&r->env, "certificate", uses[i].files.cert, tls_context_life(c), out);
        add(&r->env, "authority", uses[i].files.ca, tls_context_authority_life(c), out);
        add(&r->env, "intermediate", uses[i].files.cert, tls_context_chain_life(c), out);
    }
    for (u32 i = 0; i < ARRAY_LEN(all->servers); i++)
        if (env_mono(&r->env) < all->servers[i].kept_until)
            add(&r->env, "server", all->servers[i].address, all->servers[i].life, out);
}
