/* The table of routes: the handlers of each path, and the right that the path needs. dispatch.c
 * takes a request through its route. */
#pragma once

#include "frontend/admin/commands.h"

struct admin_route {
    const char *path; /* `*` is one segment, the request's name */
    enum admin_right right;
    bool has_data;       /* it returns or stores keys, records or objects: audit_data.h */
    u32 also;            /* BIT(right) of others that suffice, except for a command of the core */
    bool is_of_keyspace; /* the one named there */
    void (*get)(struct admin_request *r);
    admin_make_fn make; /* POST: the command */
    const char *what;
    void (*post)(struct admin_request *r); /* POST: what is no command of the core */
    enum admin_upload upload;              /* the body of a POST is data, not parameters */
    bool is_routine;                       /* an agent posts each second, so that is not audited */
    bool has_dry_run;                      /* `post` honours dry-run=1, as all commands do */
    bool told;                             /* to other nodes as well: page_peers.c */
};

/* The route of r->path, or NULL. Sets r->name. */
const struct admin_route *admin_route_find(struct admin_request *r);
void admin_answer_not_found(struct admin_reply *out); /* 404, with the list of routes */
