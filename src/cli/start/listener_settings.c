#include "cli/start/listener_settings.h"

#include "cli/start/kafka_listeners.h"
#include "cli/start/tls_settings.h"
#include "model/core/core.h"
#include "server/self/address.h"
#include "storage/chunks/root.h"

#include <stdio.h>
#include <string.h>

_Static_assert(NODE_KEYSPACE_NAME_BYTES == CORE_NAME_BYTES_MAX + 1, "any keyspace can be served");
_Static_assert(NODE_ETCD_LISTENERS_MAX == 8, "the help and the message below name the limit");

bool listener_host_is_valid(const char *host)
{
    for (const char *at = host; *at; at++)
        if (*at <= ' ' || *at >= 127 || strchr("/[]", *at)) return false;
    return true;
}

static bool hosts_overlap(const char *a, const char *b)
{
    return strcmp(a, b) == 0 || host_is_any(a) || host_is_any(b);
}

static bool is_address_taken(const struct node_config *c, const char *host, u16 port)
{
    for (u32 i = 0; i < c->etcd_count; i++)
        if (c->etcd[i].port == port && hosts_overlap(c->etcd[i].host, host)) return true;
    for (u32 i = 0; i < c->kafka_named_count; i++)
        if (c->kafka_named[i].port == port) return true;
    return hosts_overlap(c->host, host) && (port == c->redis_port || port == c->peer_port ||
                                            port == c->admin_port || port == c->sentinel_port);
}

/* Adds [KEYSPACE=]HOST:PORT to `c`. Returns NULL, or the reason for refusing it. */
static const char *add_listener(struct node_config *c, str item)
{
    const u8 *equals = memchr(item.at, '=', item.len);
    str name = equals ? str_from(item.at, (size_t)(equals - item.at)) : STR("etcd");
    str address = equals ? str_from(equals + 1, item.len - name.len - 1) : item;
    struct node_etcd_listener l = {0};

    if (!address_parse(address, l.host, &l.port) || !listener_host_is_valid(l.host))
        return "give [KEYSPACE=]HOST:PORT, like 127.0.0.1:2379 or events=127.0.0.1:2479";
    if (!core_keyspace_name_is_valid(name))
        return "a keyspace name has 1 to 249 letters, digits, dots, dashes and underscores";
    if (str_equal(name, STR("default")) || str_equal(name, STR("core")))
        return "a built-in keyspace cannot hold etcd data; choose another name";
    for (u32 i = 0; i < c->etcd_count; i++) {
        str other = str_of(c->etcd[i].keyspace);
        if (str_equal(other, name)) return "this keyspace already has a listener";
        if (listener_keyspace_hash(other) == listener_keyspace_hash(name))
            return "the name has the same checksum as that of another listener; choose another";
    }
    if (is_address_taken(c, l.host, l.port)) return "another listener of this node has this port";
    if (c->etcd_count == NODE_ETCD_LISTENERS_MAX) return "a node has at most 8 etcd listeners";
    snprintf(l.keyspace, sizeof l.keyspace, "%.*s", STR_ARG(name));
    c->etcd[c->etcd_count++] = l;
    return NULL;
}

bool etcd_settings_from(const struct settings *s, struct node_config *c, char *problem, size_t size)
{
    for (const char *at = settings_text(s, SET_ETCD); at;) {
        str item = str_from(at, strcspn(at, ","));
        const char *why = add_listener(c, item);
        if (why) {
            snprintf(problem, size, "--etcd %.*s: %s", (int)size_min(item.len, 128), at, why);
            return false;
        }
        at = at[item.len] ? at + item.len + 1 : NULL;
    }
    c->etcd_progress_interval = settings_duration(s, SET_ETCD_PROGRESS_INTERVAL);
    size_t asked = settings_bytes(s, SET_ETCD_REQUEST_MAX);
    c->etcd_request_bytes_max = size_min(asked, c->value_bytes_max);
    if (asked <= c->value_bytes_max || !settings_is_set(s, SET_ETCD_REQUEST_MAX)) return true;
    snprintf(problem, size, "--etcd-request-max %s is above --value-max; raise both",
             settings_text(s, SET_ETCD_REQUEST_MAX));
    return false;
}

/* The port alone selects the TLS mode, so no listener on another host may share that port. */
static bool add_named_kafka_listeners(const struct settings *s, struct node_config *c,
                                      char *problem, size_t size)
{
    struct kafka_listeners all;

    if (!kafka_listeners_from(s, tls_mode_of_clients(s), &all, problem, size)) return false;
    for (u32 i = 0; i < all.count; i++) {
        struct node_kafka_listener *l = &all.at[i];
        if (l->port == c->kafka_port || is_address_taken(c, "0.0.0.0", l->port)) {
            snprintf(problem, size,
                     "--kafka-listener %s: another listener of this node has this port", l->name);
            return false;
        }
        l->requires_tls = all.tls[i] == ENV_TLS_ON;
        c->kafka_named[c->kafka_named_count++] = *l;
    }
    return true;
}

bool kafka_settings_from(const struct settings *s, struct node_config *c, char *problem,
                         size_t size)
{
    const char *address = settings_text(s, SET_KAFKA), *why = NULL;

    c->kafka_idle_timeout = settings_duration(s, SET_KAFKA_IDLE_TIMEOUT);
    c->kafka_requires_tls = tls_mode_of_clients(s) == ENV_TLS_ON;
    if (!address) return add_named_kafka_listeners(s, c, problem, size); /* refuses any */
    if (!address_parse(str_of(address), c->kafka_host, &c->kafka_port) ||
        !listener_host_is_valid(c->kafka_host))
        why = "give HOST:PORT, like 127.0.0.1:9092";
    else if (is_address_taken(c, c->kafka_host, c->kafka_port))
        why = "another listener of this node has this port";
    if (why) snprintf(problem, size, "--kafka %.128s: %s", address, why);
    return !why && add_named_kafka_listeners(s, c, problem, size);
}

static bool copy_text(const char *text, char *out, size_t size)
{
    return (size_t)snprintf(out, size, "%s", text ? text : "") < size;
}

bool s3_settings_from(const struct settings *s, struct node_config *c, char *problem, size_t size)
{
    const char *address = settings_text(s, SET_S3), *why = NULL;

    if (!copy_text(settings_text(s, SET_CHUNK_DIR), c->chunk_dir, sizeof c->chunk_dir) ||
        !chunk_roots_parse(c->chunk_dir, &(struct chunk_roots){0}))
        why = "--chunk-dir must be an absolute path of at most 255 bytes; a node takes up to 32 "
              "different paths, of 2 KB in all";
    else if (!copy_text(settings_text(s, SET_S3_DOMAIN), c->s3_domain, sizeof c->s3_domain) ||
             !listener_host_is_valid(c->s3_domain) || strchr(c->s3_domain, ':'))
        why = "--s3-domain must be a host name without a port, like s3.example.com";
    else if (address && (!address_parse(str_of(address), c->s3_host, &c->s3_port) ||
                         !listener_host_is_valid(c->s3_host)))
        why = "--s3: give HOST:PORT, like 127.0.0.1:9379";
    else if (address && (is_address_taken(c, c->s3_host, c->s3_port) ||
                         (c->s3_port == c->kafka_port && hosts_overlap(c->s3_host, c->kafka_host))))
        why = "--s3: another listener of this node has this port";
    if (why) snprintf(problem, size, "%s", why);
    return !why;
}

u32 node_ports(const struct node_config *c, struct node_port out[NODE_PORTS_MAX])
{
    u32 count = 0;

    out[count++] = (struct node_port){c->host, "--redis-port", c->redis_port};
    out[count++] = (struct node_port){c->host, "--peer-port", c->peer_port};
    out[count++] = (struct node_port){c->host, "--admin-port", c->admin_port};
    for (u32 i = 0; i < c->etcd_count; i++)
        out[count++] = (struct node_port){c->etcd[i].host, "--etcd", c->etcd[i].port};
    if (c->kafka_port) out[count++] = (struct node_port){c->kafka_host, "--kafka", c->kafka_port};
    for (u32 i = 0; i < c->kafka_named_count; i++)
        out[count++] = (struct node_port){c->kafka_named[i].host, "--kafka-listener",
                                          c->kafka_named[i].port};
    if (c->s3_port) out[count++] = (struct node_port){c->s3_host, "--s3", c->s3_port};
    if (c->sentinel_port)
        out[count++] = (struct node_port){c->host, "--sentinel-port", c->sentinel_port};
    return count;
}
