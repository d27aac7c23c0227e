/* See address.h. */
#include "server/self/address.h"

#include "base/bytes.h"

#include <stdio.h>

bool address_parse(str text, char host[NODE_HOST_MAX], u16 *port)
{
    size_t colon = text.len;
    i64 number;

    while (colon > 0 && text.at[colon - 1] != ':') colon--;
    if (colon < 2 || !str_to_i64(str_from(text.at + colon, text.len - colon), &number))
        return false;
    if (number < 1 || number > UINT16_MAX) return false;
    str name = str_from(text.at, colon - 1);
    if (name.len > 2 && name.at[0] == '[' && name.at[name.len - 1] == ']')
        name = str_from(name.at + 1, name.len - 2);
    if (name.len == 0 || name.len >= NODE_HOST_MAX) return false;
    mem_copy(host, name.at, name.len);
    host[name.len] = 0;
    *port = (u16)number;
    return true;
}

str address_print(char *out, size_t size, const char *host, u16 port)
{
    const char *form = strchr(host, ':') ? "[%s]:%u" : "%s:%u";
    int n = snprintf(out, size, form, host, port);
    return str_from(out, (size_t)n);
}

bool host_is_any(const char *host) { return host[0] && host[strspn(host, "0.:")] == 0; }

bool host_is_loopback(const char *host)
{
    return strcmp(host, "localhost") == 0 || strcmp(host, "::1") == 0 ||
           strncmp(host, "::ffff:127.", 11) == 0 ||
           (strncmp(host, "127.", 4) == 0 && host[strspn(host, "0123456789.")] == 0);
}

bool address_equal(const struct node_member *a, const struct node_member *b)
{
    return a->peer_port == b->peer_port && strcmp(a->host, b->host) == 0;
}

bool address_is_named(const struct node_config *c, node_id node)
{
    for (u32 i = 0; i < c->named_count; i++)
        if (c->named[i].id == node) return true;
    return false;
}

static bool host_is_numeric(const char *host)
{
    return strchr(host, ':') || !host[strspn(host, "0123456789.")];
}

void address_use_configured(const struct node_config *c, struct node_member *me)
{
    if (!c->host[0] || host_is_any(c->host)) return;
    if (host_is_numeric(me->host) || !host_is_numeric(c->host))
        mem_copy(me->host, c->host, sizeof me->host);
    me->peer_port = c->peer_port;
}

/* node_host: what the node advertises for its other listeners. */
static const char *advertised_host(const struct node_config *c, const char *bound,
                                   const char *node_host)
{
    bool is_announced = c->announce[0] && !c->announce_is_guess;

    return host_is_any(bound) || (is_announced && !host_is_loopback(bound)) ? node_host : bound;
}

static void add_etcd_listeners(const struct node_config *c, const char *node_host,
                               struct doors *out)
{
    for (out->etcd_count = 0; out->etcd_count < c->etcd_count; out->etcd_count++) {
        const struct node_etcd_listener *l = &c->etcd[out->etcd_count];
        u32 hash = listener_keyspace_hash(str_of(l->keyspace)), at = out->etcd_count;
        for (; at > 0 && out->etcd[at - 1].keyspace > hash; at--) out->etcd[at] = out->etcd[at - 1];
        out->etcd[at].keyspace = hash;
        address_print(out->etcd[at].address, DOOR_TEXT_MAX, advertised_host(c, l->host, node_host),
                      l->port);
    }
}

void doors_of(const struct node_config *c, const struct node_member *me, struct doors *out)
{
    bool lost = host_is_any(me->host),
         announced = c->announce[0] && (!c->announce_is_guess || lost);
    const char *host = announced ? c->announce : me->host;
    u16 peer_port = me->peer_port;
    const struct {
        u16 bound, announced;
    } ports[LISTENER_ETCD] = {
        [LISTENER_REDIS] = {c->redis_port, c->announce_redis_port},
        [LISTENER_ADMIN] = {c->admin_port, c->announce_admin_port},
    };

    if (announced && !address_is_named(c, c->self))
        peer_port = c->announce_peer_port ? c->announce_peer_port : c->peer_port;
    address_print(out->peer, sizeof out->peer, address_is_named(c, c->self) ? me->host : host,
                  peer_port);
    for (u32 protocol = LISTENER_REDIS; protocol < LISTENER_ETCD; protocol++) {
        u16 port = ports[protocol].announced ? ports[protocol].announced : ports[protocol].bound;
        address_print(out->listener[protocol], DOOR_TEXT_MAX, host, port);
    }
    add_etcd_listeners(c, host, out);
    out->kafka[0] = 0;
    if (c->kafka_port)
        address_print(out->kafka, DOOR_TEXT_MAX, advertised_host(c, c->kafka_host, host),
                      c->announce_kafka_port ? c->announce_kafka_port : c->kafka_port);
    out->s3[0] = 0;
    if (c->s3_port)
        address_print(out->s3, DOOR_TEXT_MAX, advertised_host(c, c->s3_host, host), c->s3_port);
}

struct listeners doors_listeners(const struct doors *d, u32 level)
{
    struct listeners all = {0};

    for (u8 protocol = LISTENER_REDIS; protocol < LISTENER_ETCD; protocol++)
        listeners_add(&all, (struct listener_address){protocol, 0, str_of(d->listener[protocol])});
    for (u32 i = 0; i < d->etcd_count; i++)
        listeners_add(&all, (struct listener_address){LISTENER_ETCD, d->etcd[i].keyspace,
                                                      str_of(d->etcd[i].address)});
    listeners_add(&all, (struct listener_address){LISTENER_KAFKA, 0, str_of(d->kafka)});
    listeners_add(&all, (struct listener_address){LISTENER_S3, 0, str_of(d->s3)});
    return listeners_at_level(&all, level);
}
