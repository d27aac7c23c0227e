/* An HTTP response, parsed by llhttp. Interim responses (1xx) are skipped. */
#pragma once

#include "base/buf.h"

struct answer {
    u32 status;    /* 0: its head is not whole */
    bool is_whole; /* nothing of the body is missing */
    struct buf body;
    struct buf retry_after, date; /* values of these headers */
};

/* All that came; `has_ended`: the other side has no more to say. */
void answer_read(str bytes, bool has_ended, struct answer *out);
void answer_done(struct answer *a);

/* Do the bytes hold a whole response, although the connection is still open? */
bool answer_is_complete(str bytes);

/* How long Retry-After asks the client to wait (RFC 9110, 10.2.3), at most `max`; 0: it does not.
 * A date counts from the response's Date, or without one from `wall_us`. */
nanos answer_retry_after(const struct answer *a, u64 wall_us, nanos max);
