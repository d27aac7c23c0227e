#include "cli/client/profile.h"

#include "cli/client/who.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { ADMIN_PORT = 8379, CONNECT_MS = 1000 };

static struct profile loaded;

bool profile_load(void)
{
    const char *path = getenv("QUORATE_PROFILE");
    struct problem problem = {0};

    if (!path || !*path || profile_read(path, &loaded, &problem)) return true;
    (void)fprintf(stderr, "quorate: QUORATE_PROFILE=%s: %s\n", path, problem.text);
    profile_unload();
    return false;
}

void profile_unload(void) { profile_done(&loaded); }

bool profile_is_loaded(void) { return loaded.node_count; }

const char *profile_value(enum profile_field field)
{
    bool is_login = field > PROFILE_TLS_CA;
    bool is_exposed = dial_tls_is_off() && loaded.values[PROFILE_TLS_CA];

    return is_login && (who_is_given() || is_exposed) ? NULL : loaded.values[field];
}

struct http_place profile_node(void)
{
    struct http_place chosen = loaded.nodes[0];
    char problem[256];

    if (!profile_is_loaded()) return (struct http_place){.host = "127.0.0.1", .port = ADMIN_PORT};
    for (u32 i = 0; i < loaded.node_count && loaded.node_count > 1; i++) {
        const struct http_place *node = &loaded.nodes[i];
        int fd = dial_to(node->host, node->port, CONNECT_MS, problem, sizeof problem);
        if (fd < 0) continue;
        close(fd);
        chosen = *node;
        break;
    }
    place_sets_others(&chosen);
    return chosen;
}
