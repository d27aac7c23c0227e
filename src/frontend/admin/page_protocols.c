/* POST /v1/etcd, /v1/kafka and /v1/s3: the body goes to that listener of this node (page_relay.h). */
#include "frontend/admin/page_relay.h"

#define PATIENCE_S 30

/* Without a user, the connection could be that of a listener's anonymous user, whom the listener's own
 * address may be meant to protect. */
bool page_has_user(struct admin_request *q)
{
    if (q->client->principal.is_verified || access_is_open(node_access(q->door->node))) return true;
    admin_refuse(q->reply, 403, "NOPERM",
                 "this needs a login with a password, token or certificate");
    return false;
}

static void relay_body(struct admin_request *q, const struct page_protocol *protocol, u16 port)
{
    struct buf *body = &q->client->upload;

    if (!page_has_user(q)) return;
    if (!port) {
        admin_refuse(q->reply, 404, "NOSUCH", "this node has no %s listener for that; ask another",
                     protocol->port_name);
    } else if (!body->len) {
        admin_refuse(q->reply, 400, "INVALID", "the body must hold a request for the %s port",
                     protocol->port_name);
    } else {
        page_relay(q, (struct page_relay_request){protocol, port, true, .requests = *body});
        *body = (struct buf){0};
    }
}

/* 0: none. A relay finds a listener by its port alone, so a port on two addresses does not count. */
static u16 etcd_port(const struct node_config *config, str keyspace)
{
    u32 sharing = 0;
    u16 port = 0;

    for (u32 i = 0; i < config->etcd_count; i++)
        if (str_equal(str_of(config->etcd[i].keyspace), keyspace)) port = config->etcd[i].port;
    for (u32 i = 0; i < config->etcd_count; i++) sharing += config->etcd[i].port == port;
    return sharing == 1 ? port : 0;
}

void page_post_etcd(struct admin_request *q)
{
    static const struct page_protocol etcd = {"etcd", PATIENCE_S, false, " (limit, keys_only)",
                                              "",     NULL};

    relay_body(q, &etcd, etcd_port(&q->door->self->config, admin_param(q->params, "keyspace")));
}

void page_post_kafka(struct admin_request *q)
{
    static const struct page_protocol kafka = {"Kafka", PATIENCE_S, true, "", "", NULL};

    relay_body(q, &kafka, q->door->self->config.kafka_port);
}

void page_post_s3(struct admin_request *q)
{
    static const struct page_protocol s3 = {"S3", PATIENCE_S, false, " (Range)", "", NULL};

    relay_body(q, &s3, q->door->self->config.s3_port);
}
