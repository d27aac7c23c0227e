/* From settings to a node's configuration. */
#pragma once

#include "base/ip.h"
#include "cli/common/settings.h"
#include "server/node/node.h"

/* false: problem is a sentence with the remedy. open_kvs is the caller's. */
bool node_config_from(const struct settings *s, struct node_config *out, char *problem,
                      size_t problem_size);
bool trusted_proxies_from(const struct settings *s, struct ip_networks *out, char *problem,
                          size_t size);

const char *node_dir(const struct settings *s);
/* Is the file directly in the data directory, which need not exist? */
bool node_dir_holds(const struct settings *s, const char *path);
