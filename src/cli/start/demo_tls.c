#include "cli/start/demo_tls.h"

#include "cli/common/commands.h"
#include "cli/common/verbs.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static bool is_on(const struct settings *s)
{
    const char *mode = settings_text(s, SET_TLS);
    return mode ? strcmp(mode, "off") != 0 : settings_text(s, SET_TLS_CERT) != NULL;
}

static bool make(const char *dir, const char *cert)
{
    char place[600], cluster[] = "cluster=demo", create[] = "create", kind[] = "node",
                     name[] = "demo", noun[] = "cert";
    char *words[] = {noun, create, kind, name, place, cluster, NULL};

    if (access(cert, F_OK) == 0) return true;
    snprintf(place, sizeof place, "dir=%s/certs", dir);
    return noun_main(&cert_noun, ARRAY_LEN(words) - 1, words) == 0;
}

bool demo_tls_begin(const struct settings *s, const char *dir)
{
    static const struct {
        const char *variable, *file;
        enum setting_id id;
    } files[] = {{"QUORATE_TLS_CERT", "node-demo.crt", SET_TLS_CERT},
                 {"QUORATE_TLS_KEY", "node-demo.key", SET_TLS_KEY},
                 {"QUORATE_TLS_CA", "ca.crt", SET_TLS_CA}};
    bool makes = !settings_text(s, SET_TLS_CERT);
    char path[600];

    if (!is_on(s)) return true;
    for (size_t i = 0; i < ARRAY_LEN(files); i++) {
        const char *given = settings_text(s, files[i].id);
        snprintf(path, sizeof path, "%s/certs/%s", dir, files[i].file);
        if (makes && i == 0 && !make(dir, path)) return false;
        if (makes || given) setenv(files[i].variable, makes ? path : given, 1);
    }
    return true;
}

const char *demo_tls_authority(void)
{
    const char *mode = getenv("QUORATE_TLS"), *ca = getenv("QUORATE_TLS_CA");
    return mode && strcmp(mode, "off") == 0 ? NULL : ca;
}
