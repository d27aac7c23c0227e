/* A PostgreSQL table as an origin. A row is a JSON object of the texts of its columns, without those
 * that are NULL. All functions block, and a connection serves one thread at a time. libpq takes the
 * server and the login from its PG* variables. */
#pragma once

#include "base/buf.h"

#define POSTGRES_ERROR_BYTES 300

struct postgres; /* a connection; it connects when it is used, and again after a failure */

struct postgres_table {      /* the texts are owned */
    char *name, *key_column; /* quoted for SQL */
    char *key_name;          /* as it is */
    char *channel;           /* of its notifications; also names its trigger and its versions */
    const char *keyspace;    /* borrowed: of the cache */
    bool installs;           /* the adapter may create and change objects */
    bool is_pooled;          /* by transaction: the application gets the same sessions */
};

enum postgres_method { POSTGRES_GET, POSTGRES_PATCH, POSTGRES_DELETE };

struct postgres_request {
    enum postgres_method method;
    const char *key, *version; /* a GET has no version */

    /* Of a PATCH. */
    const char *series;
    bool has_base;
    str base; /* empty: the row was absent */
    str value;
    str set_fields; /* as in Quorate-Set */
};

struct postgres_response {
    u32 status;       /* of HTTP */
    struct buf body;  /* a row, or the text of an error */
    char version[24]; /* the table's, if the request's is not higher */
};

struct postgres *postgres_new(void);
void postgres_free(struct postgres *pg);
const char *postgres_error(const struct postgres *pg); /* of the latest call that returned false */

/* Checks that the column alone is a unique key. With `installs`, creates the adapter's tables and
 * the trigger that notifies. postgres_table_done in any case. */
bool postgres_open_table(struct postgres *pg, const char *name, const char *key,
                         const char *keyspace, bool installs, struct postgres_table *out);
void postgres_table_done(struct postgres_table *t);

/* Extends the trigger to child tables and to replicated changes, and undoes the start of an adapter of
 * an earlier release. A dropped or disabled trigger stays so. False: some changes are not reported. */
bool postgres_complete_triggers(struct postgres *pg, const struct postgres_table *t);

/* Appends a digest that changes with TRUNCATE and with DDL, which change rows without the trigger. */
bool postgres_fingerprint(struct postgres *pg, const struct postgres_table *t, struct buf *out);

/* `out` is zero. A write and the check of its version are one transaction. */
void postgres_serve(struct postgres *pg, const struct postgres_table *t,
                    const struct postgres_request *request, struct postgres_response *out);

/* Turns the outbox into notifications. `pg` must not listen: libpq would buffer them without a limit. */
bool postgres_relay(struct postgres *pg, const struct postgres_table *t);
bool postgres_listen(struct postgres *pg, const struct postgres_table *t);
bool postgres_has_input(const struct postgres *pg, int wait_ms);
/* Does not wait. Calls `fn` with the key of each row that another writer has changed.
 * False: the connection is lost, and postgres_listen has to follow. */
bool postgres_take_changes(struct postgres *pg, const struct postgres_table *t,
                           void (*fn)(void *context, str key), void *context);
