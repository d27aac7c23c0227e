/* What a client knows of one trigger, view or processor. No consumer may stop, and after the faults
 * each must catch up. */
#pragma once

#include "verify/sim/resp_client.h"

struct consumer_watch {
    const char *name; /* for messages */
    bool is_running;  /* the client may rely on it */
    u64 due;          /* what the client had written when a read last showed all that was due */
    nanos stalled_at; /* of the first read since then that did not, after the faults; 0: none */
};

/* Takes the reply of Q.CONSUMER LIST name. False: there is no such consumer. */
bool consumer_watch_list(struct client *c, struct consumer_watch *watch, const struct reply *r);
/* A read has shown `seen` of the `written` changes. */
void consumer_watch_progress(struct client *c, struct consumer_watch *watch, u64 seen, u64 written);
/* A request has found that the consumer is behind, or has failed. */
void consumer_watch_stall(struct client *c, struct consumer_watch *watch);
