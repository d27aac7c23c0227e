#include "server/node/http_login.h"

#include "security/auth/basic.h"
#include "server/access/bearer.h"
#include "server/node/node.h"

bool node_http_login(struct node *n, str authorization, struct access_login *login,
                     struct principal *p)
{
    char room[AUTH_BASIC_BYTES_MAX];
    str name, password;

    if (auth_scheme_is(&authorization, "bearer"))
        return access_login_by_token(node_access(n), login, p, authorization);
    login->reason = AUTH_PASSWORD_WRONG;
    login->why = NULL;
    bool is_known = !auth_basic_read(authorization, room, &name, &password) ||
                    access_login(node_access(n), login, p, name, password);
    auth_wipe(room, sizeof room);
    return is_known;
}
