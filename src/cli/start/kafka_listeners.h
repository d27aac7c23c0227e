/* The named Kafka listeners: --kafka-listener, and the NAME=VALUE settings that refer to them. */
#pragma once

#include "cli/common/settings.h"
#include "runtime/env/env_real.h"
#include "server/self/config.h"

struct kafka_listeners {
    u32 count;
    struct node_kafka_listener at[NODE_KAFKA_NAMED_MAX];
    enum env_tls_mode tls[NODE_KAFKA_NAMED_MAX];
};

/* False: `problem` says which item is wrong. The caller checks that the ports are distinct. */
bool kafka_listeners_from(const struct settings *s, enum env_tls_mode default_tls,
                          struct kafka_listeners *out, char *problem, size_t size);
