/* A login by the Authorization header of an HTTP request: Basic, or Bearer with a JSON Web Token. */
#pragma once

#include "server/access/access.h"

struct node;

/* True: login->reason is set. False: login->done is called in a later iteration, unless the caller
 * uses access_cancel. */
bool node_http_login(struct node *n, str authorization, struct access_login *login,
                     struct principal *p);
