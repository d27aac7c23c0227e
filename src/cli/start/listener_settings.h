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
