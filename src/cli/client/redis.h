/* Single requests to a Redis port, with whole replies and typed errors. Pipelines use `loader`.
 *
 *     cli_redis_open(&c, &(struct loader_target){.places = &node, .keyspace = STR("orders")});
 *     if (!cli_redis_ask(&c, MAY_REPEAT, WORDS(STR("GET"), key))) ... c.error, c.problem
 *     cli_redis_close(&c);
 *
 * A request without a reply drops the connection, and the next request tries the next node. */
#pragma once

#include "cli/client/loader.h"

enum cli_repeat {
    /* The request is sent once, and has five seconds for its reply. */
    AT_MOST_ONCE,
    /* The request is idempotent. It is sent again after a transient error or a lost connection, and
     * to the node that an ELSEWHERE names. */
    MAY_REPEAT,
};

struct cli_redis { /* zero: closed */
    struct loader loader;
    struct buf reply; /* of the latest request; empty: there is none */

    /* Of the latest failure: */
    enum resp_error_code code; /* of the reply, or of a refused login */
    const char *error;         /* REFUSED, UNREACHABLE or NOSUCH */
    char problem[2048];        /* the text of the reply, or why there is none */
};

/* `c` is closed or open. The first request connects. */
void cli_redis_open(struct cli_redis *c, const struct loader_target *target);
void cli_redis_close(struct cli_redis *c);
static inline bool cli_redis_is_open(const struct cli_redis *c) { return c->loader.ring; }

/* One attempt to log in, unless the client has a connection. */
bool cli_redis_connect(struct cli_redis *c);
/* True: the reply is no error. `words` may point into the previous reply. */
bool cli_redis_ask(struct cli_redis *c, enum cli_repeat repeat, const str *words, u32 count);
/* Records why a function of `loader` has failed, and drops the connection. Returns false. */
bool cli_redis_fail(struct cli_redis *c);

/* Whether the reply is an error that begins with a text of wire/resp/error_texts.h. */
bool cli_redis_error_is(const struct cli_redis *c, const char *text);
