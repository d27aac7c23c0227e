/* What the postgres*.c files share. A function that returns false has set the
 * connection's error. */
#pragma once

#include "cli/origin/postgres.h"

#include <postgresql/libpq-fe.h>

#define INVALID_VALUE "22" /* classes of SQLSTATE */
#define CONSTRAINT    "23"
#define DUPLICATE     "23505"
#define BEYOND_LIMIT  "54"
#define ROLLED_BACK   "40"
#define PLPGSQL       "P0"
#define CONFLICT      "QCONF" /* not PostgreSQL's */

/* A true condition that sets the cache's formats, for the transaction or for the session. */
#define CACHE_FORMATS(is_local)                                                                    \
    "(SELECT count(set_config(name, value, " #is_local ")) > 0 FROM (VALUES "                      \
    "('datestyle', 'ISO'), ('timezone', 'UTC'), ('bytea_output', 'hex'), "                         \
    "('extra_float_digits', '3')) formats(name, value))"
#define SET_CACHE_FORMATS "SELECT " CACHE_FORMATS(true)

/* These timeouts free the row locks of a frozen adapter. */
#define SET_TIMEOUTS(scope)                                                                        \
    "SET " scope " statement_timeout = '60s'; "                                                    \
    "SET " scope " idle_in_transaction_session_timeout = '30s'; "

struct postgres {
    PGconn *conn;
    PGresult *result; /* of the latest statement */
    char error[POSTGRES_ERROR_BYTES], sqlstate[6];
    bool needs_no_relay; /* the server allows no prepared transactions */
};

bool pg_fail(struct postgres *pg, const char *sqlstate, const char *format, ...) PRINTF_LIKE(3, 4);
bool pg_ensure_connected(struct postgres *pg, const struct postgres_table *t);
bool pg_run(struct postgres *pg, const char *sql, int count, const char *const *values);
bool pg_run_built(struct postgres *pg, struct buf *sql, int count, const char *const *values);
bool pg_run_on_row(struct postgres *pg, const struct postgres_table *t, const char *verb,
                   const char *key);
const char *pg_cell(const struct postgres *pg, int row, int column);
void pg_put_row(const struct postgres *pg, const struct postgres_table *t, const char *key,
                struct buf *out);
bool pg_is_impossible_key(struct postgres *pg, const struct postgres_table *t, const char *key);

/* Waits until the table has its trigger. */
bool pg_install(struct postgres *pg, const struct postgres_table *t);

/* The caller rolls back a transaction that stays open. */
bool pg_write_row(struct postgres *pg, const struct postgres_table *t,
                  const struct postgres_request *r, struct postgres_response *out);
/* Stores the version of a refused write, so that no late copy of the write is applied. If a copy came
 * first, `out` gets the answer to an old version. */
bool pg_retire_version(struct postgres *pg, const struct postgres_table *t,
                       const struct postgres_request *r, struct postgres_response *out);
