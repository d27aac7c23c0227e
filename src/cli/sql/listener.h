/* `quorate sql --listen`: an HTTP server that runs each statement on a worker thread, with a
 * connection and a login of its own. */
#pragma once

#include "cli/sql/statement.h"

struct sql_listener_options {
    struct http_place address;
    struct sql_request defaults; /* without a statement and a login */
    nanos timeout;               /* of a statement, with its wait for a worker */
};

/* Serves until SIGINT or SIGTERM. False: the listener could not start, and *error says why. */
bool sql_listen(const struct sql_listener_options *options, struct problem *error);
