#include "cli/sql/sandbox.h"

#include <limits.h>
#include <sqlite3.h>

static const char only_select[] = "only SELECT is allowed";

static int authorize(void *context, int action, const char *first, const char *second,
                     const char *database, const char *view)
{
    (void)context, (void)database, (void)view;
    switch (action) {
    case SQLITE_SELECT:
    case SQLITE_READ:
    case SQLITE_RECURSIVE: return SQLITE_OK;
    case SQLITE_FUNCTION: /* fts3_tokenizer takes and returns pointers */
        return sqlite3_stricmp(second, "load_extension") &&
                       sqlite3_stricmp(second, "fts3_tokenizer")
                   ? SQLITE_OK
                   : SQLITE_DENY;
    case SQLITE_INSERT:
    case SQLITE_UPDATE:
        /* To declare a virtual table, SQLite 3.40 compiles these and never runs them. A statement
         * that does the same is not read-only, and problem_of refuses it. */
        return strcmp(first, "sqlite_master") == 0 ? SQLITE_OK : SQLITE_DENY;
    default: return SQLITE_DENY;
    }
}

static bool restrict_database(sqlite3 *db)
{
    static const struct {
        int option, value;
    } settings[] = {
        {SQLITE_DBCONFIG_DEFENSIVE, 1},
        {SQLITE_DBCONFIG_ENABLE_LOAD_EXTENSION, 0},
        {SQLITE_DBCONFIG_ENABLE_FTS3_TOKENIZER, 0},
        {SQLITE_DBCONFIG_DQS_DML, 0}, /* or a misspelled "column" would be a string */
    };
    const char *kept_modules[] = {"json_each", "json_tree", NULL};

    for (size_t i = 0; i < ARRAY_LEN(settings); i++)
        if (sqlite3_db_config(db, settings[i].option, settings[i].value, NULL) != SQLITE_OK)
            return false;
    sqlite3_limit(db, SQLITE_LIMIT_ATTACHED, 0);
    return sqlite3_drop_modules(db, kept_modules) == SQLITE_OK &&
           sqlite3_exec(db, "PRAGMA temp_store = FILE; PRAGMA query_only = ON", NULL, NULL, NULL) ==
               SQLITE_OK &&
           sqlite3_set_authorizer(db, authorize, NULL) == SQLITE_OK;
}

sqlite3 *sql_sandbox_open(struct problem *error)
{
    sqlite3 *db = NULL;
    int code = sqlite3_open_v2(":memory:", &db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX, NULL);

    if (code == SQLITE_OK && restrict_database(db)) return db;
    sql_sandbox_fail(db, error);
    sqlite3_close(db);
    return NULL;
}

bool sql_sandbox_fail(sqlite3 *db, struct problem *error)
{
    switch (sqlite3_errcode(db)) {
    case SQLITE_AUTH: return problem_set_code(error, "SQL", "%s", only_select);
    case SQLITE_NOMEM:
        return problem_set_code(error, "TOOBIG", "the statement needs too much memory");
    case SQLITE_TOOBIG: return problem_set_code(error, "TOOBIG", "%s", sqlite3_errmsg(db));
    case SQLITE_FULL:
    case SQLITE_IOERR:
    case SQLITE_CANTOPEN:
        return problem_set_code(error, "FAILED", "a temporary file of SQLite: %s",
                                sqlite3_errmsg(db));
    default: return problem_set_code(error, "SQL", "%s", sqlite3_errmsg(db));
    }
}

/* Only white space, comments and semicolons. */
static bool is_blank(sqlite3 *db, const char *text, const char *end)
{
    sqlite3_stmt *statement = NULL;
    bool is_valid = text == end ||
                    sqlite3_prepare_v2(db, text, (int)(end - text), &statement, NULL) == SQLITE_OK;
    bool is_statement = statement != NULL;

    sqlite3_finalize(statement);
    return is_valid && !is_statement;
}

/* The authorizer does not see every statement: VACUUM, for one, has no action code. */
static const char *problem_of(sqlite3_stmt *statement)
{
    if (!statement) return "the statement is empty";
    if (!sqlite3_stmt_readonly(statement) || !sqlite3_column_count(statement)) return only_select;
    return sqlite3_bind_parameter_count(statement) ? "a statement cannot have parameters" : NULL;
}

sqlite3_stmt *sql_sandbox_prepare(sqlite3 *db, str text, str *missing, struct problem *error)
{
    const str no_table = STR("no such table: ");
    const char *begin = text.len ? (const char *)text.at : "", *tail = NULL;
    sqlite3_stmt *statement = NULL;

    if (text.len > INT_MAX || memchr(begin, 0, text.len)) {
        problem_set_code(error, "SQL", "the statement is too long or contains a NUL byte");
        return NULL;
    }
    if (sqlite3_prepare_v2(db, begin, (int)text.len, &statement, &tail) != SQLITE_OK) {
        str message = str_of(sqlite3_errmsg(db));
        if (str_begins(message, no_table))
            *missing = str_from(message.at + no_table.len, message.len - no_table.len);
        else
            sql_sandbox_fail(db, error);
        return NULL;
    }
    const char *problem = problem_of(statement);
    if (!problem && !is_blank(db, tail, begin + text.len))
        problem = "only one statement is allowed";
    if (!problem) return statement;
    problem_set_code(error, "SQL", "%s", problem);
    sqlite3_finalize(statement);
    return NULL;
}

void sql_sandbox_limit_memory(u64 bytes) { sqlite3_hard_heap_limit64((sqlite3_int64)bytes); }
