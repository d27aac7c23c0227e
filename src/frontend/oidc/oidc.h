/* Fetches the keys of --oidc-issuer (OpenID Connect Discovery 1.0): at the start, every five minutes,
 * and when a login waits for a new key (server/access/provider_keys.h). After a failure the previous
 * keys stay. */
#pragma once

#include "server/node/door.h"
#include "server/self/config.h"

extern const struct door_ops oidc_door_ops;

struct oidc_url {
    char host[NODE_HOST_MAX];
    u16 port;
    bool by_tls;
    str target; /* borrowed; may be empty */
};

/* Accepts https://, and http:// with a loopback host. */
MUST_USE bool oidc_url_parse(str text, struct oidc_url *out);
