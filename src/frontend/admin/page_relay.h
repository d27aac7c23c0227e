/* Carries requests from a client of the admin port to another listener of this node, on a connection of
 * their own. That listener sees the client's address and certificate, so it applies the same rights,
 * limits and audit rules as to a direct connection. The answer is what comes back, byte for byte. */
#pragma once

#include "frontend/admin/admin_internal.h"

#define PAGE_RELAY_REQUEST_BYTES_MAX (6 * MIB) /* holds the smallest part of a multipart upload */
/* A smaller request counts as this much, which limits their number. A smaller reply is always kept. */
#define PAGE_RELAY_SMALL_BYTES (1 * MIB)

struct page_protocol {
    const char *port_name;
    u32 patience_s;
    bool half_closes; /* no request of the protocol asks the server to close */
    const char *advice_if_large, *advice_if_slow;
    /* The server has closed the connection after `replies`. NULL: they are the answer. */
    void (*answer)(str replies, u32 greetings, struct admin_reply *out);
};

struct page_relay_request {
    const struct page_protocol *protocol;
    u16 port;
    bool delegates;      /* the connection is logged in as the client's user */
    u32 greetings;       /* for `answer` */
    struct buf requests; /* the relay takes it */
};

/* May the client hold this many bytes, beside the requests and unread replies of its user and of all? */
bool page_relay_has_room(const struct admin_client *c, size_t bytes);
void page_relay(struct admin_request *q, struct page_relay_request request);
void page_relay_on_event(struct admin_door *d, const struct env_event *ev);

void page_post_redis(struct admin_request *q); /* page_redis.c */
/* page_protocols.c */
void page_post_etcd(struct admin_request *q);
void page_post_kafka(struct admin_request *q);
void page_post_s3(struct admin_request *q);
void page_post_share(struct admin_request *q); /* page_share.c */
/* False: the request is refused, because the cluster has users and the client is none of them. */
bool page_has_user(struct admin_request *q);
