/* What the parts of the Auth service share: auth.c, users.c and roles.c.
 *
 * A change keeps its arguments and a `plan`. The plan checks them against the newest cluster map
 * and proposes one command. It runs again if another change came first. */
#pragma once

#include "frontend/etcd/calls.h"
#include "server/access/access.h"

#define ETCD_ROOT       "root"  /* etcd's name of the administrator and of its role */
#define ETCD_ADMIN_ROLE "admin" /* Quorate's name of that role */

struct etcd_change;
typedef void (*etcd_plan_fn)(struct etcd_change *change, const struct core *map);

struct etcd_change {
    struct etcd_call call;
    str name;            /* owned; of the user or role */
    struct buf argument; /* the plan's: a password hash, a role's name or a rule */
    etcd_plan_fn plan;
    bool has_more; /* the plan runs again after its command has succeeded */
    bool is_proposed;
    bool is_by_tenant; /* tenant.h */
    struct wish wish;
    struct etcd_hash_job *hashing;
};

/* False: the client may not manage users, and the call has failed. */
bool etcd_change_begin(struct etcd_call *call, str name, etcd_plan_fn plan);
void etcd_change_plan(struct etcd_change *change);
/* Puts the hash of a password into `argument`, off the event loop, and then plans. */
void etcd_change_hash(struct etcd_change *change, str password);
/* Applies rules, with blanks between them, to the user or role of `wish`. */
void etcd_change_propose(struct etcd_change *change, struct access_wish wish, str rules);
void etcd_change_submit(struct etcd_change *change, const struct core_command *cmd);
void etcd_change_succeed(struct etcd_change *change);
void etcd_change_close(struct etcd_call *call);

const struct core *etcd_auth_map(const struct etcd_call *call);
/* NULL: there is no such user or role, or a newer program wrote its rules. Free the result. */
struct auth_rules *etcd_rules_of(const struct core *map, bool is_role, str name);
bool etcd_rules_have_role(const struct auth_rules *rules, str role);
/* Proposes the user's rules without the role. */
void etcd_propose_without_role(struct etcd_change *change, str user, const struct auth_rules *rules,
                               str role);

/* Roles are stored under their etcd names, with these exceptions: `root` is the built-in `admin`,
 * and an etcd role with the name of a built-in role, such as `reader`, is stored as `etcd:reader`.
 * etcd clients see the built-in `reader` as `quorate:reader`. Both results borrow from `name`. */
str etcd_role_stored(str name);
str etcd_role_shown(str name);

/* A list for a response. Zero is empty. */
struct etcd_names {
    char **names;
    u32 count, cap;
};
void etcd_names_add(struct etcd_names *list, str name);
void etcd_names_sort(struct etcd_names *list);
void etcd_names_done(struct etcd_names *list);

#define ETCD_CHANGE_METHOD(name, json, type, handler)                                              \
    {                                                                                              \
        .grpc = ETCD_UNARY("Auth/" name, "/v3/auth/" json, type##_request, type##_response),       \
        .call_bytes = sizeof(struct etcd_change), .on_message = (handler),                         \
        .on_close = etcd_change_close                                                              \
    }
#define ETCD_QUERY_METHOD(name, json, type, handler)                                               \
    {                                                                                              \
        .grpc = ETCD_UNARY("Auth/" name, "/v3/auth/" json, type##_request, type##_response),       \
        .on_message = (handler)                                                                    \
    }
