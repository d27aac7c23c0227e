/* Requests of `quorate spec`, `diff` and `apply` to the admin port and the Redis port. A failure is
 * kept in the client and not printed, because the caller may do without the answer. */
#pragma once

#include "cli/admin/verb_session.h"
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
    struct json answer;   /* of the latest admin request */
    struct session redis; /* `reply` is that of the latest command */
    bool has_redis, was_answered;
    const char *error;  /* the name of the latest failure; NULL: it is printed already */
    char problem[2048]; /* and its description */
};

void spec_client_done(struct spec_client *c);
void spec_client_reconnect(struct spec_client *c); /* the next command logs in again */
/* Returns false. */
bool spec_client_fail(struct spec_client *c, const char *error, const char *format, ...)
    PRINTF_LIKE(3, 4);

/* Waits through an election, once the cluster has answered. */
enum spec_outcome spec_get(struct spec_client *c, const char *path);
enum spec_outcome spec_post(struct spec_client *c, const char *path, str body);
enum spec_outcome spec_command(struct spec_client *c, str keyspace, const str *words, u32 count);
#define SPEC_WORDS(...) (const str[]){__VA_ARGS__}, sizeof((const str[]){__VA_ARGS__}) / sizeof(str)

/* Whether the cluster accepts the login: SPEC_OK or SPEC_FORBIDDEN. Else it is not known. */
enum spec_outcome spec_try_login(struct spec_client *c, str user, str password);

/* Sleeps before another attempt. False: the attempts, which *count counts from 0, are used up. */
bool spec_pause(u32 *count);
