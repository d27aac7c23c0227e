#include "verify/sim/datagrams.h"

#include "base/mem.h"
#include "verify/sim/host.h"
#include "verify/sim/net.h"

#include <stdio.h>

struct packet { /* on its way */
    struct host *from, *to;
    u32 bytes;
    u8 data[DATAGRAM_BYTES_MAX];
};

static struct host *host_of(struct env *env) { return CONTAINER_OF(env, struct host, env); }

static err op_open(struct env *env, const char *name, u16 port, struct datagrams *d)
{
    struct host *h = host_of(env);

    (void)name;
    h->datagrams = d;
    h->datagrams_port = port;
    d->impl = h;
    return OK;
}

static void op_close(struct env *env, struct datagrams *d)
{
    struct host *h = host_of(env);

    if (h->datagrams == d) h->datagrams = NULL;
    d->impl = NULL;
}

static void fire_arrival(struct world *w, void *context, u64 arg)
{
    struct packet *p = context;
    char from[32];

    (void)arg;
    if (p->to->up && p->to->datagrams && !net_is_cut(w->net, p->from->id, p->to->id)) {
        struct datagrams *d = p->to->datagrams;
        bool is_first = d->in.len == 0;
        int n = snprintf(from, sizeof from, "10.0.0.%u:%u", p->from->id, p->from->datagrams_port);
        env_datagram_put(d, str_from(from, (size_t)n), str_from(p->data, p->bytes));
        if (is_first) host_push(p->to, &(struct env_event){.kind = ENV_DATAGRAMS, .datagrams = d});
    }
    mem_free(p);
}

static struct host *host_at(struct world *w, u16 port)
{
    for (u32 i = 0; i < w->host_count; i++)
        if (w->hosts[i]->datagrams_port == port) return w->hosts[i];
    return NULL;
}

static void op_send(struct env *env, struct datagrams *d, const char *name, u16 port, str bytes)
{
    struct host *h = host_of(env), *to = host_at(h->world, port);
    const struct net_character *c = net_character(h->world->net);
    struct prng *chance = world_chance(h->world, CHANCE_DATAGRAMS);

    (void)name, (void)d;
    host_call(h);
    h->world->traffic[0].messages++;
    h->world->traffic[0].bytes += bytes.len;
    if (!to || prng_chance(chance, c->datagram_loss_ppm)) return;
    for (u32 copies = prng_chance(chance, c->datagram_dup_ppm) ? 2 : 1; copies; copies--) {
        struct packet *p = mem_zalloc(sizeof *p);
        nanos late = c->latency_base + chance_exponential(chance, c->latency_jitter);
        *p = (struct packet){.from = h, .to = to, .bytes = (u32)bytes.len};
        mem_copy(p->data, bytes.at, bytes.len);
        world_trace_bytes(h->world, bytes.at, bytes.len);
        world_at(h->world, host_now(h) + late, EVENT_DATAGRAM, h->id, fire_arrival, p, 0);
    }
}

void datagrams_ops_fill(struct env_ops *ops)
{
    ops->datagrams_open = op_open;
    ops->datagrams_close = op_close;
    ops->datagram_send = op_send;
}
