/* Kafka's ACL bindings, as rules of users and roles. The user or role is the binding's principal.
 *
 *     allow=read,write:topic:orders      one resource
 *     allow=read:group:billing-*         the names with this prefix
 *     deny=all:topic:*:10.0.0.0/8        every topic, for clients with such an address
 *     allow=describe:cluster             the cluster has no name
 *     noallow=...  nodeny=...  resetacls remove operations, or all bindings
 *
 * %XX stands for any byte of a name. Format: docs/formats/auth.md.
 *
 * A matching deny= refuses. Otherwise a matching allow= permits, and so do the command rules of a
 * user who may use all keyspaces. The bindings of the role `*` apply to every user. */
#pragma once

#include "security/auth/auth.h"

#define AUTH_EVERYONE           "*" /* the name of that role */
#define AUTH_ACL_NAME_BYTES_MAX 1024

/* The operations that command rules see for a request to read or write topics and groups. */
#define AUTH_KAFKA_READ  "kafka.read"
#define AUTH_KAFKA_WRITE "kafka.write"

/* Both enums have the numbers of Kafka's protocol. */
enum kafka_operation {
    KAFKA_OP_ANY = 1, /* only in filters */
    KAFKA_OP_ALL,     /* only in bindings */
    KAFKA_OP_READ,
    KAFKA_OP_WRITE,
    KAFKA_OP_CREATE,
    KAFKA_OP_DELETE,
    KAFKA_OP_ALTER,
    KAFKA_OP_DESCRIBE,
    KAFKA_OP_CLUSTER_ACTION,
    KAFKA_OP_DESCRIBE_CONFIGS,
    KAFKA_OP_ALTER_CONFIGS,
    KAFKA_OP_IDEMPOTENT_WRITE,
    KAFKA_OP_END
};

enum kafka_resource {
    KAFKA_ON_ANY = 1, /* only in filters */
    KAFKA_ON_TOPIC,
    KAFKA_ON_GROUP,
    KAFKA_ON_CLUSTER,
    KAFKA_ON_TRANSACTIONAL_ID,
    KAFKA_ON_END
};

#define KAFKA_CLUSTER_NAME STR("kafka-cluster") /* of the one resource of its type */

const char *auth_operation_name(enum kafka_operation op);   /* "describe-configs" */
const char *auth_resource_name(enum kafka_resource type);   /* "topic" */
enum kafka_operation auth_operation_named(str name);        /* 0: there is none */
enum kafka_resource auth_resource_named(str name);          /* likewise */
u32 auth_resource_operations(enum kafka_resource resource); /* a bit for each that applies to it */

/* ---- the text of a rule, after "allow=" or "deny=" ---- */

struct auth_acl {
    u32 operations; /* a bit for each enum kafka_operation */
    enum kafka_resource resource;
    bool is_prefix;
    str name; /* not empty; without is_prefix, "*" matches every name */
    str host; /* an address or a network; empty: any */
};

/* False: the text is malformed. The host is borrowed from `text`, and only its characters are
 * checked. `name` is overwritten with the name. */
MUST_USE bool auth_acl_parse(str text, struct buf *name, struct auth_acl *out);
void auth_acl_print(const struct auth_acl *acl, struct buf *out); /* the canonical text */
struct auth_acl auth_acl_of(const struct auth_word *w); /* AUTH_ALLOW or AUTH_DENY; borrows */
bool auth_acl_matches_name(const struct auth_acl *acl, str name);

/* ---- decisions: acl_decide.c ---- */

struct auth_acl_question {
    enum kafka_operation operation;
    enum kafka_resource resource;
    str name;
    bool is_any_name;    /* in place of `name`: is the operation allowed on some resource? */
    bool is_about_users; /* command rules must allow admin.users */
};

/* `everyone`: the rules of the role `*`, or NULL. */
bool auth_acl_allows(const struct auth_user *u, const struct auth_rules *everyone,
                     const struct auth_acl_question *q, const struct auth_place *place,
                     struct auth_verdict *out);

/* Do the command rules allow reading and writing all topics and groups? Bindings do not count. */
bool auth_may_use_all_topics(const struct auth_user *u, const struct auth_place *place);

/* ---- decide.c ---- */

/* The rules outside selectors: at index 0 the user's own, then those of each role. NULL: the end. */
const struct auth_set *auth_user_set(const struct auth_user *u, u32 index, str *role);
bool auth_conditions_hold(const struct auth_set *s, const struct auth_place *place);
bool auth_is_in_network(const struct auth_word *w, const struct auth_place *p);
