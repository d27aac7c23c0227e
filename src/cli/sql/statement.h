/* Runs one statement, from the login to the formatted result. It blocks, and it shares no state
 * with statements on other threads. */
#pragma once

#include "cli/sql/client.h"
#include "cli/sql/format.h"

struct sql_request {
    str text;
    enum sql_format format;
    int value_bytes_max; /* of a string, or of a row that is sorted; 0: SQLite's default */
    struct sql_client_options client;
};

/* True: the sealed spool has the complete result. False sets *error, and the spool's contents mean
 * nothing. The caller frees the spool in both cases. */
bool sql_run(const struct sql_request *request, struct sql_spool *out, struct problem *error);
