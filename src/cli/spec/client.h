/* Requests of `quorate spec`, `diff` and `apply` to the admin port and the Redis port. A failure is
 * kept in the client and not printed, because the caller may do without the answer. */
#pragma once

#include "cli/client/backoff.h"
#include "cli/common/verb_redis.h"
#include "cli/spec/spec.h"

enum spec_outcome {
    SPEC_OK,
    SPEC_FORBIDDEN,   /* the user lacks the right */
    SPEC_MISSING,     /* there is no such object */
    SPEC_UNAVAILABLE, /* a POST had no effect, and may succeed later */
    SPEC_FAILED,
};

struct spec_client {
    struct verb_call *call;
    struct json answer; /* of the latest admin request */
    bool was_answered;
    const char *error;  /* the name of the latest failure; NULL: it is printed already */
    char problem[2048]; /* and its description */
};

void spec_client_done(struct spec_client *c);
/* Returns false. */
bool spec_client_fail(struct spec_client *c, const char *error, const char *format, ...)
    PRINTF_LIKE(3, 4);

/* Waits through an election, once the cluster has answered. */
enum spec_outcome spec_get(struct spec_client *c, const char *path);
enum spec_outcome spec_post(struct spec_client *c, const char *path, str body);
/* Leaves the reply in the call. The command may be repeated. */
enum spec_outcome spec_command(struct spec_client *c, str keyspace, const str *words, u32 count);

/* Whether the cluster accepts the login: SPEC_OK or SPEC_FORBIDDEN. Else it is not known. */
enum spec_outcome spec_try_login(struct spec_client *c, str user, str password);

#define SPEC_BACKOFF ((struct backoff){.pause_ms = 250, .pauses_max = 120})
