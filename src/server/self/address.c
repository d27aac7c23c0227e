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

_Static_assert(NODE_ETCD_LISTENERS_MAX + NODE_KAFKA_NAMED_MAX + 4 <= NODE_LISTENERS_MAX,
               "the list also holds the Redis, admin, Kafka and S3 listeners");

static void insert_named(struct named_address *all, u32 count, const char *name, const char *host,
                         u16 port)
{
    u32 hash = listener_keyspace_hash(str_of(name)), at = count;

    for (; at > 0 && all[at - 1].name > hash; at--) all[at] = all[at - 1];
    all[at].name = hash;
    address_print(all[at].address, DOOR_TEXT_MAX, host, port);
}

static void add_named_listeners(const struct node_config *c, const char *node_host,
                                struct doors *out)
{
    out->etcd_count = c->etcd_count;
    for (u32 i = 0; i < c->etcd_count; i++) {
        const struct node_etcd_listener *l = &c->etcd[i];
        insert_named(out->etcd, i, l->keyspace, advertised_host(c, l->host, node_host), l->port);
    }
    out->kafka_named_count = c->kafka_named_count;
    for (u32 i = 0; i < c->kafka_named_count; i++) {
        const struct node_kafka_listener *l = &c->kafka_named[i];
        if (l->announce_port)
            insert_named(out->kafka_named, i, l->name, l->announce_host, l->announce_port);
        else
            insert_named(out->kafka_named, i, l->name, advertised_host(c, l->host, node_host),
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
    add_named_listeners(c, host, out);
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
        listeners_add(&all, (struct listener_address){LISTENER_ETCD, d->etcd[i].name,
                                                      str_of(d->etcd[i].address)});
    listeners_add(&all, (struct listener_address){LISTENER_KAFKA, 0, str_of(d->kafka)});
    listeners_add(&all, (struct listener_address){LISTENER_S3, 0, str_of(d->s3)});
    for (u32 i = 0; i < d->kafka_named_count; i++)
        listeners_add(&all, (struct listener_address){LISTENER_KAFKA_NAMED, d->kafka_named[i].name,
                                                      str_of(d->kafka_named[i].address)});
    return listeners_at_level(&all, level);
}
