#include "cli/client/profile.h"

#include "cli/client/who.h"
#include "security/tls/tls.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { ADMIN_PORT = 8379, CONNECT_MS = 1000 };

static struct profile own_profile;

bool profile_load(void)
{
    const char *path = getenv("QUORATE_PROFILE");
    struct problem problem = {0};

    if (!path || !*path || profile_read(path, &own_profile, &problem)) return true;
    (void)fprintf(stderr, "quorate: QUORATE_PROFILE=%s: %s\n", path, problem.text);
    profile_unload();
    return false;
}

void profile_unload(void) { profile_done(&own_profile); }

bool profile_is_loaded(void) { return own_profile.node_count; }

const char *profile_value(enum profile_field field)
{
    return field > PROFILE_TLS_CA && who_is_given() ? NULL : own_profile.values[field];
}

static bool lists(const struct http_place *target)
{
    for (const struct http_place *n = own_profile.nodes;
         n < own_profile.nodes + own_profile.node_count; n++)
        if (!strcmp(n->host, target->host) && n->port == target->port) return true;
    return false;
}

static bool is_same_file(const char *a, const char *b)
{
    struct stat x, y;

    return a == b ||
           (a && !stat(a, &x) && !stat(b, &y) && x.st_dev == y.st_dev && x.st_ino == y.st_ino);
}

void profile_check_target(const struct http_place *target)
{
    const char *ca = own_profile.values[PROFILE_TLS_CA];
    bool needs_tls = ca || own_profile.values[PROFILE_TLS_CERT] ||
                     own_profile.nodes[0].tls == PLACE_TLS_ALWAYS;
    struct tls_options tls;
    bool has_tls = place_wants_tls(target, &tls);
    bool is_verified = has_tls && ca && is_same_file(tls.ca, ca);

    if (!is_verified && !(lists(target) && (has_tls || !needs_tls))) profile_unload();
}

struct http_place profile_node(void)
{
    struct http_place chosen = own_profile.nodes[0];
    char problem[256];

    if (!profile_is_loaded()) return (struct http_place){.host = "127.0.0.1", .port = ADMIN_PORT};
    for (u32 i = 0; i < own_profile.node_count && own_profile.node_count > 1; i++) {
        const struct http_place *node = &own_profile.nodes[i];
        int fd = dial_to(node->host, node->port, CONNECT_MS, problem, sizeof problem);
        if (fd < 0) continue;
        close(fd);
        chosen = *node;
        break;
    }
    place_sets_others(&chosen);
    profile_check_target(&chosen);
    return chosen;
}
