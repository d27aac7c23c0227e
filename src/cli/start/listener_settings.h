/* The etcd, Kafka and S3 listeners and their limits: from the settings into a node's configuration. */
#pragma once

#include "cli/common/settings.h"
#include "server/self/config.h"

bool listener_host_is_valid(const char *host);

/* The other addresses and the value limit must be set in `c`. False: `problem` says why not. */
bool etcd_settings_from(const struct settings *s, struct node_config *c, char *problem,
                        size_t size);
/* The same for Kafka. Call it after etcd_settings_from. */
bool kafka_settings_from(const struct settings *s, struct node_config *c, char *problem,
                         size_t size);
/* The same for S3, after Kafka. */
bool s3_settings_from(const struct settings *s, struct node_config *c, char *problem, size_t size);

struct node_port {
    const char *host, *flag;
    u16 port;
};
enum { NODE_PORTS_MAX = 6 + NODE_ETCD_LISTENERS_MAX + NODE_KAFKA_NAMED_MAX };

/* The TCP ports on which the node listens. Returns their number. */
u32 node_ports(const struct node_config *c, struct node_port out[NODE_PORTS_MAX]);
