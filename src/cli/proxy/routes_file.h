/* The file of --routes: one route on each line, as in `http :80=web,prefix=/api`. */
#pragma once

#include "cli/proxy/options.h"
#include "frontend/proxy/proxy.h"

struct routes_file {
    const char *path;
    const struct proxy_config *config; /* with the routes of the flags, which come first */
    struct route_defaults defaults;
    struct proxy *proxy; /* NULL: the proxy has ended */

    struct route routes[PROXY_ROUTES_MAX];
    u32 count;
    char problem[1024]; /* of the latest load; empty: none */
};

/* Gives the proxy its routes now, and whenever the file changes. `f` must outlive the env. */
void routes_file_follow(struct routes_file *f, struct env *env);
