/* Quotas, as rules. Each holds on every node.
 *
 *     quota=requests:500             per second, on all protocols together
 *     quota=connections:20
 *
 * Kafka's quotas are in bytes per second:
 *
 *     quota=produce:10mb             all clients of the user together
 *     quota=fetch:1mb:reports        its clients with this client id
 *     quota=fetch:1mb:*              each of its other client ids
 *     clientquota=fetch:1mb:reports  this client id, or with `*` each, for all users together
 *     quota=fetch:none:reports       removes the rule; resetquotas removes all
 *
 * On the role `*`, quota= is the default for each user. clientquota= belongs only there. */
#pragma once

#include "security/auth/rules.h"

#define AUTH_QUOTA_RATE_MAX         ((u64)1 << 53) /* Kafka sends a rate as a double */
#define AUTH_QUOTA_CLIENT_BYTES_MAX 1024

enum auth_quota_direction {
    AUTH_QUOTA_PRODUCE,
    AUTH_QUOTA_FETCH,
    AUTH_QUOTA_DIRECTIONS, /* of Kafka */
    AUTH_QUOTA_REQUESTS = AUTH_QUOTA_DIRECTIONS,
    AUTH_QUOTA_CONNECTIONS,
    AUTH_QUOTA_KINDS,
};

/* In the order of precedence. */
enum auth_quota_client { AUTH_CLIENT_NAMED, AUTH_CLIENT_EACH, AUTH_CLIENT_ALL };

/* `text` follows the '='. The word borrows from `client`, which is overwritten. A rate of 0 means
 * "none". */
MUST_USE bool auth_quota_parse(str text, bool ignores_user, struct buf *client,
                               struct auth_word *out);
void auth_quota_print(const struct auth_word *w, struct buf *out); /* the whole word */
/* Is `w` a quota that differs from `quota` at most in its rate? */
bool auth_quota_is_same(const struct auth_word *w, const struct auth_word *quota);

/* The rule that limits a client, in Kafka's order of precedence; NULL: there is none. `own` has the
 * rules of its user and `everyone` those of the role `*`. Either may be NULL. */
const struct auth_word *auth_quota_find(const struct auth_rules *own,
                                        const struct auth_rules *everyone,
                                        enum auth_quota_direction direction, str client_id);
