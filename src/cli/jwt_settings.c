#include "cli/jwt_settings.h"

#include "cli/read_file.h"
#include "env/env_real.h"
#include "jwt/jwt.h"

#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#define KEY_FILE_MAX MIB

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
    if (text.len) explicit_bzero(buf_bytes(&text), text.len);
    buf_done(&text);
    return j;
}

bool jwt_settings_from(const struct settings *s, struct node_config *c, char *problem, size_t size)
{
    const char *path = settings_text(s, SET_JWT_KEY_FILE);
    const struct jwt_claims claims = {.audience = settings_text(s, SET_JWT_AUDIENCE),
                                      .issuer = settings_text(s, SET_JWT_ISSUER),
                                      .user = settings_text(s, SET_JWT_USER_CLAIM)};

    if (!path) return true;
    c->jwt = read_keys(path, &claims, problem, size);
    return c->jwt != NULL;
}

static void on_read(void *context)
{
    struct jwt_reload *r = context;

    r->read = read_keys(r->path, &(struct jwt_claims){0}, r->problem, sizeof r->problem);
}

static void on_apply(void *context, struct env *env)
{
    struct jwt_reload *r = context;
    bool is_taken = r->read && jwt_take_keys(r->in_use, r->read);
    struct jwt_keys keys = jwt_keys(r->in_use);

    if (is_taken)
        env_log(env, LOG_INFO, "token keys loaded kind=%s keys=%u unsupported=%u",
                keys.are_secrets ? "secret" : "public", keys.count, keys.skipped);
    else
        env_log(env, LOG_ERROR, "token keys not reloaded, the previous ones stay reason=\"%s\"",
                r->read ? "--jwt-key-file is no JWKS and no public key any more; only a restart "
                          "changes to a secret"
                        : r->problem);
    jwt_free(r->read);
    r->read = NULL;
}

void jwt_settings_reload(const struct settings *s, const struct node_config *c, struct env *env,
                         struct jwt_reload *state)
{
    const char *path = settings_text(s, SET_JWT_KEY_FILE);
    struct stat st;

    if (!path || (stat(path, &st) == 0 && !S_ISREG(st.st_mode))) return; /* a pipe is read once */
    /* jwt_settings_from made the object; it is constant only to the node. */
    *state = (struct jwt_reload){.path = path, .in_use = (struct jwt *)(uintptr_t)c->jwt};
    env_real_reload(env,
                    &(struct env_reload){
                        .paths = {path}, .read = on_read, .apply = on_apply, .context = state});
}
