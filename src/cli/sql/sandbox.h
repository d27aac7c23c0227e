/* An empty SQLite database in which only a single SELECT can be prepared. Such a statement opens no
 * file but SQLite's temporary ones, and loads no code. */
#pragma once

#include "base/problem.h"
#include "base/str.h"

struct sqlite3;
struct sqlite3_stmt;

/* NULL sets *error. The caller closes the database with sqlite3_close. */
struct sqlite3 *sql_sandbox_open(struct problem *error);

/* NULL sets *error, or else *missing: the name of a table that the database lacks. That name is
 * valid until the next call of SQLite. */
struct sqlite3_stmt *sql_sandbox_prepare(struct sqlite3 *db, str text, str *missing,
                                         struct problem *error);

/* Sets *error from the latest call of SQLite. Returns false. */
bool sql_sandbox_fail(struct sqlite3 *db, struct problem *error);

/* Limits the memory of all databases of the process together. */
void sql_sandbox_limit_memory(u64 bytes);
