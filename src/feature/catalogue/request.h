/* A command that defines, lists or drops a definition. A job answers it, so the code can wait for the
 * map and for partitions. No later request of the connection is parsed until the reply. */
#pragma once

#include "frontend/redis/jobs.h"
#include "model/core/definitions.h"

struct call;

struct catalogue_request {
    struct job job;
    /* Runs when the node has a map. False: job.error is the reply. If it writes nothing to `w`, the
     * reply is OK. */
    bool (*serve)(struct catalogue_request *r);
    u64 client;
    u32 keyspace;
    str name, user;  /* owned; the name is the argument after the subcommand, or empty */
    struct buf text; /* what else the handler passes to `serve`, such as a definition */
    struct buf reply;
    struct resp_writer w;
};

/* `serve` begins after the handler has returned. The request is freed after its reply. */
struct catalogue_request *catalogue_request_start(struct call *call,
                                                  bool (*serve)(struct catalogue_request *r));

/* An array of the stored options (base/options.h). */
void catalogue_reply_options(struct resp_writer *w, str options);

/* ---- Checks for a handler. False: the error is written ---- */

/* Only a linearizable Redis keyspace with a leader passes. `who_needs` is like "an origin needs". */
bool catalogue_check_keyspace(struct call *call, const char *who_needs);
bool catalogue_check_size(struct call *call, const char *what); /* like "a definition" */
