/* See tokens.h. */
#include "server/access/tokens.h"

#include "base/hash.h"
#include "security/auth/token.h"
#include "server/access/access_internal.h"

_Static_assert(SECRET_BYTES == AUTH_TOKEN_KEY_BYTES, "the cluster secret signs tokens");
_Static_assert(SECRET_ID_BYTES == AUTH_TOKEN_KEY_ID_BYTES, "a token names its secret");
_Static_assert(CORE_TEXT_BYTES_MAX <= AUTH_TOKEN_NAME_BYTES_MAX, "a token holds any user name");

/* Signs until all members share a secret. The MAC then rests on the user's password hashes alone,
 * which such a cluster would hand to any node that joins. */
static const struct secret no_secret;

static const struct secret *verifying_secret(const struct access *a, const u8 *id)
{
    static const u8 none[SECRET_ID_BYTES];

    if (!a->self->secrets.agreed.generation && mem_equal(id, none, sizeof none)) return &no_secret;
    return secrets_find(&a->self->secrets, id);
}

/* The user's row, if the user is on. Appends its password hashes. */
static const struct core_user *find_enabled(struct access *a, str name, struct buf *hashes)
{
    access_look(a);
    const struct user_here *u = access_find(a, name);

    if (!u || !u->is_on) return NULL;
    auth_rules_hashes(auth_user_rules(u->rules), hashes);
    return core_user_named(map_newest(a->map), false, name);
}

bool access_token_issue(struct access *a, str name, struct buf *out)
{
    /* During a rotation only the agreed secret is known to every node. */
    const struct secret *secret = a->self->secrets.agreed.generation ? &a->self->secrets.agreed
                                                                     : &no_secret;
    struct buf hashes = {0};
    const struct core_user *row = find_enabled(a, name, &hashes);
    bool has_password = row && hashes.len;

    if (has_password) {
        struct auth_token t = {.user_changed = row->changed,
                               .expires_us = env_wall_us(a->self->env) + ACCESS_TOKEN_LIFETIME_US,
                               .name_bytes = (u8)name.len};
        struct secret_name secret_name = secret_name_of(secret);
        mem_copy(t.key_id, secret_name.id, sizeof t.key_id);
        mem_copy(t.name, name.at, name.len);
        auth_token_sign(&t, secret->key, buf_str(&hashes));
        auth_token_print(&t, out);
    }
    buf_done(&hashes);
    return has_password;
}

static bool is_valid(struct access *a, const struct auth_token *t, bool is_renewal)
{
    const struct secret *secret = verifying_secret(a, t->key_id);
    struct buf hashes = {0};
    const struct core_user *row = find_enabled(a, str_from(t->name, t->name_bytes), &hashes);
    bool valid = secret && row && hashes.len && row->changed == t->user_changed &&
                 (is_renewal || env_wall_us(a->self->env) < t->expires_us) &&
                 auth_token_verify(t, secret->key, buf_str(&hashes));

    buf_done(&hashes);
    return valid;
}

enum access_token_result access_token_login(struct access *a, struct principal *p, str token,
                                            bool is_renewal)
{
    struct auth_token t = {0};
    bool valid = auth_token_parse(token, &t) && is_valid(a, &t, is_renewal);
    str name = str_from(t.name, t.name_bytes);

    if (valid) return access_assume(a, p, name) ? ACCESS_TOKEN_FORBIDDEN : ACCESS_TOKEN_OK;
    access_tell_login(a, &(struct access_login){.principal = p, .reason = AUTH_PASSWORD_WRONG},
                      name);
    return ACCESS_TOKEN_INVALID;
}

u64 access_credentials_id(struct access *a, str name)
{
    struct buf bytes = {0};
    const struct core_user *row = find_enabled(a, name, &bytes);

    if (row) buf_append_u64(&bytes, row->made);
    u64 id = row ? hash64(buf_bytes(&bytes), bytes.len) | 1 : 0;
    buf_done(&bytes);
    return id;
}
