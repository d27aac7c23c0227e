/* Why access_admits refuses the clients of other hosts, for the replies of all frontends. */
#pragma once

#include "server/access/access.h"

struct access_denial {
    bool is_temporary; /* the cluster may have users: the client should try again */
    const char *text;
};
struct access_denial access_denial(struct access *a);
