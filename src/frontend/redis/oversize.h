/* A value, or a whole request, over the limit is refused by name, and its bytes are dropped as they
 * come, so the connection and what is pipelined behind it go on. */
#pragma once

#include "server/admission/admission.h"

struct client;
struct redis_command;

/* After RESP_BAD: true if only the whole was too large; the reply is given and skipping has begun.
 */
bool redis_oversize_begin(struct client *c);
/* Half a request is refused, and the rest skipped. false: it cannot, as nobody knows where it ends.
 */
bool redis_oversize_give_up(struct client *c, struct admission_refusal why);
/* Drop the next input of the request being skipped. false: the rest has not come yet. */
bool redis_oversize_skip(struct client *c);

enum { OVERSIZE_ERROR_BYTES = 256 };

/* true: an argument is over the keyspace's value-bytes-max, and `error` has the refusal. */
bool redis_oversize_value(struct client *c, const struct redis_command *cmd, const str *argv,
                          u32 argc, char error[OVERSIZE_ERROR_BYTES]);
