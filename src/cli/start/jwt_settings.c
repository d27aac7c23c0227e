#include "cli/start/jwt_settings.h"

#include "cli/common/read_file.h"
#include "frontend/oidc/oidc.h"
#include "runtime/env/env_real.h"
#include "security/jwt/jwt.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>

#define KEY_FILE_MAX MIB

/* A download that failed leaves text that others know, such as a proxy's error, in such a file. */
static bool is_named_as_public(const char *path)
{
    static const char *const endings[] = {".json", ".jwks", ".pem", ".pub", ".crt"};
    const char *ending = strrchr(path, '.');

    for (size_t i = 0; ending && i < ARRAY_LEN(endings); i++)
        if (strcasecmp(ending, endings[i]) == 0) return true;
    return false;
}

static struct jwt *read_keys(const char *path, const struct jwt_claims *claims, char *problem,
                             size_t size)
{
    struct buf text = {0};
    struct jwt *j = NULL;
    char why[256];

    if (!read_file(path, KEY_FILE_MAX, &text))
        snprintf(problem, size, "--jwt-key-file %s cannot be read: %m", path);
    else if (!(j = jwt_new(buf_str(&text), claims, why, sizeof why)))
        snprintf(problem, size, "--jwt-key-file %s: %s", path, why);
    u8 *bytes = buf_bytes(&text);
    if (bytes) explicit_bzero(bytes, text.len);
    buf_done(&text);
    if (!j || !jwt_keys(j).is_raw_secret || !is_named_as_public(path)) return j;
    snprintf(problem, size,
             "--jwt-key-file %s is neither a JWKS nor a public key, and a file named *%s is never "
             "used as a plain secret; if it holds a secret, rename it",
             path, strrchr(path, '.'));
    jwt_free(j);
    return NULL;
}

static const char *use_provider(const struct settings *s, struct jwt_claims claims,
                                struct node_config *c)
{
    struct oidc_url url;

    if (settings_text(s, SET_JWT_KEY_FILE) || claims.issuer)
        return "--oidc-issuer replaces --jwt-key-file and --jwt-issuer: remove them";
    claims.issuer = settings_text(s, SET_OIDC_ISSUER);
    if (!oidc_url_parse(str_of(claims.issuer), &url) || strpbrk(claims.issuer, "?#"))
        return "--oidc-issuer must be https://HOST[:PORT][/PATH]; http:// is only for loopback";
    /* A provider also signs tokens for other services. */
    if (!claims.audience || !claims.audience[0]) claims.audience = JWT_AUDIENCE_DEFAULT;
    c->jwt = jwt_new_for_provider(&claims);
    return NULL;
}

bool jwt_settings_from(const struct settings *s, struct node_config *c, char *problem, size_t size)
{
    const char *path = settings_text(s, SET_JWT_KEY_FILE);
    const struct jwt_claims claims = {.audience = settings_text(s, SET_JWT_AUDIENCE),
                                      .issuer = settings_text(s, SET_JWT_ISSUER),
                                      .user = settings_text(s, SET_JWT_USER_CLAIM),
                                      .roles = settings_text(s, SET_JWT_ROLE_CLAIM)};
    const char *why = NULL;

    if (settings_text(s, SET_OIDC_ISSUER))
        why = use_provider(s, claims, c);
    else if (claims.roles && !path)
        why = "--jwt-role-claim needs --oidc-issuer or --jwt-key-file";
    if (why) (void)snprintf(problem, size, "%s", why);
    if (why || !path) return !why;
    c->jwt = read_keys(path, &claims, problem, size);
    return c->jwt != NULL;
}

static void on_read(void *context)
{
    struct jwt_reload *r = context;

    r->read = read_keys(r->path, &(struct jwt_claims){0}, r->problem, sizeof r->problem);
}

static void log_keys(struct env *env, const struct jwt *j)
{
    struct jwt_keys keys = jwt_keys(j);
    const char *kind = keys.are_secrets ? "jwk-secret" : "public";

    env_log(env, LOG_INFO, "token keys loaded kind=%s keys=%u unsupported=%u",
            keys.is_raw_secret ? "plain-secret" : kind, keys.count, keys.skipped);
}

static bool on_apply(void *context, struct env *env)
{
    struct jwt_reload *r = context;
    bool is_taken = r->read && jwt_take_keys(r->in_use, r->read);

    if (is_taken)
        log_keys(env, r->in_use);
    else
        env_log(env, LOG_ERROR, "token keys not reloaded, the previous ones stay reason=\"%s\"",
                r->read ? "--jwt-key-file is no longer a JWKS or a public key; only a restart can "
                          "switch to a secret"
                        : r->problem);
    jwt_free(r->read);
    r->read = NULL;
    return is_taken;
}

void jwt_settings_reload(const struct settings *s, const struct node_config *c, struct env *env,
                         struct jwt_reload *state)
{
    const char *path = settings_text(s, SET_JWT_KEY_FILE);
    struct stat st;

    if (!path) return;
    if (stat(path, &st) == 0 && !S_ISREG(st.st_mode)) { /* a pipe is read once */
        log_keys(env, c->jwt);
        return;
    }
    *state = (struct jwt_reload){.path = path, .in_use = c->jwt};
    env_real_reload(env,
                    &(struct env_reload){
                        .paths = {path}, .read = on_read, .apply = on_apply, .context = state});
}
