/* --oidc-issuer and the --jwt settings: whose tokens log in. */
#pragma once

#include "cli/common/settings.h"
#include "server/self/config.h"

struct env;

bool jwt_settings_from(const struct settings *s, struct node_config *c, char *problem, size_t size);

struct jwt_reload {
    const char *path;
    struct jwt *in_use;
    struct jwt *read; /* until it is applied; NULL: `problem` says why not */
    char problem[1024];
};

/* Keeps the keys of c->jwt in step with their file. `state` outlives the env. */
void jwt_settings_reload(const struct settings *s, const struct node_config *c, struct env *env,
                         struct jwt_reload *state);
