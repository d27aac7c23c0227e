#include "cli/sql/sandbox.h"

#include "base/testing/test.h"

#include <sqlite3.h>

/* Whether the statement can be prepared and run to its end. */
static bool runs(str text)
{
    struct problem error = {0};
    sqlite3 *db = sql_sandbox_open(&error);
    str missing = {0};
    int code = SQLITE_ERROR;

    CHECK(db);
    sqlite3_stmt *statement = sql_sandbox_prepare(db, text, &missing, &error);
    CHECK(statement || problem_is_set(&error) || missing.len);
    if (statement) code = SQLITE_ROW;
    while (code == SQLITE_ROW) code = sqlite3_step(statement);
    sqlite3_finalize(statement);
    CHECK_EQ(sqlite3_close(db), SQLITE_OK);
    return code == SQLITE_DONE;
}

TEST(sandbox, runs_every_form_of_select)
{
    static const char *const allowed[] = {
        "SELECT 1; ; -- a comment",
        "VALUES (1), (2)",
        "WITH RECURSIVE n(i) AS (SELECT 1 UNION SELECT i % 5 + 1 FROM n) SELECT i FROM n",
        "SELECT sum(value) OVER () FROM json_each('[1,2]')",
        "EXPLAIN QUERY PLAN SELECT 1",
    };

    for (size_t i = 0; i < ARRAY_LEN(allowed); i++)
        if (!runs(str_of(allowed[i]))) fail_msg("refused: %s", allowed[i]);
}

TEST(sandbox, refuses_everything_else)
{
    static const char *const refused[] = {
        "",
        "-- a comment",
        "ATTACH ':memory:' AS other",
        "PRAGMA query_only = OFF",
        "PRAGMA compile_options",
        "SELECT * FROM pragma_compile_options",
        "SELECT * FROM sqlite_stmt",
        "SELECT load_extension('absent')",
        "SELECT fts3_tokenizer('simple')",
        "CREATE TEMP TABLE t(a)",
        "CREATE VIEW v AS SELECT 1",
        "DELETE FROM sqlite_master RETURNING 1",
        "UPDATE sqlite_master SET name = 'a' RETURNING 1",
        "INSERT INTO sqlite_master(name) VALUES ('a') RETURNING 1",
        "VACUUM",
        "REINDEX",
        "ANALYZE",
        "BEGIN",
        "SELECT 1; SELECT 2",
        "SELECT 1; nonsense",
        "SELECT ?",
        "SELECT \"misspelled\"",
    };

    for (size_t i = 0; i < ARRAY_LEN(refused); i++)
        if (runs(str_of(refused[i]))) fail_msg("allowed: %s", refused[i]);
    CHECK(!runs(STR("SELECT 1\0 WHERE 0")));
}

TEST(sandbox, names_a_missing_table)
{
    struct problem error = {0};
    sqlite3 *db = sql_sandbox_open(&error);
    str missing = {0};

    CHECK(!sql_sandbox_prepare(db, STR("SELECT * FROM \"idx:a \"\"b\""), &missing, &error));
    CHECK_STR(missing, "idx:a \"b");
    CHECK(!problem_is_set(&error));
    sqlite3_close(db);
}

TEST_MAIN(RUN(sandbox, runs_every_form_of_select), RUN(sandbox, refuses_everything_else),
          RUN(sandbox, names_a_missing_table))
