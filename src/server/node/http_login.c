#include "server/node/http_login.h"

#include "security/auth/basic.h"
#include "security/jwt/jwt.h"
#include "server/access/authorize.h"
#include "server/node/audit.h"
#include "server/node/node.h"

#define PEER_NAME_BYTES 128

static enum auth_reason log_in_by_token(struct node *n, struct stream *from, str token,
                                        struct principal *p, const char **why)
{
    const struct self *self = node_self(n);
    const struct jwt *j = self->config.jwt;
    char user[JWT_USER_BYTES], address[PEER_NAME_BYTES];

    enum jwt_fault f = j ? jwt_check(j, token, env_wall_us(self->env), user) : JWT_FORGED;
    if (f == JWT_GOOD) return access_assume_subject(node_access(n), p, str_of(user));
    *why = j ? jwt_fault_text(f) : "this node does not accept tokens: start it with --jwt-key-file";
    env_peer_name(self->env, from, address, sizeof address);
    audit_tell(node_audit(n), &(struct audit_event){.event = "refused",
                                                    .from = str_of(address),
                                                    .what = STR("token"),
                                                    .reason = *why});
    return AUTH_PASSWORD_WRONG;
}

bool node_http_login(struct node *n, struct stream *from, str authorization,
                     struct access_login *login, struct principal *p, const char **why)
{
    char room[AUTH_BASIC_BYTES_MAX];
    str name, password;

    if (auth_scheme_is(&authorization, "bearer")) {
        login->reason = log_in_by_token(n, from, authorization, p, why);
        return true;
    }
    login->reason = AUTH_PASSWORD_WRONG;
    bool is_known = !auth_basic_read(authorization, room, &name, &password) ||
                    access_login(node_access(n), login, p, name, password);
    auth_wipe(room, sizeof room);
    return is_known;
}
