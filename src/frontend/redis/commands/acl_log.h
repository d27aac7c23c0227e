/* ACL LOG: the latest refusals at this node's Redis door. The same again within a minute is counted, as in Redis. */
#pragma once

#include "security/auth/auth.h"
#include "base/list.h"

struct call;
struct client;
struct redis_door;

struct acl_log {         /* of the door */
    struct list entries; /* the newest first */
    u64 next_id;
    u32 count, max; /* CONFIG SET acllog-max-len */
};

void acl_log_init(struct acl_log *l);
void acl_log_reset(struct acl_log *l);
void acl_log_limit(struct acl_log *l, u32 max);
void acl_log_add(const struct call *call, const struct auth_request *r,
                 const struct auth_verdict *v);
/* A call of a script that `command` ran. `reason` is an enum auth_reason. */
void acl_log_add_script(struct client *c, const char *command, u8 reason, str object);
void acl_log_add_topic(struct client *c, str topic);
/* A login that failed: AUTH or HELLO, with this name. */
void acl_log_add_login(struct client *c, const char *command, str name);
