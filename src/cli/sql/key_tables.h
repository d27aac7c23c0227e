/* The tables that every keyspace has: `keys`, and one for each type of value. */
#pragma once

#include "cli/sql/table.h"

/* NULL after the last one. */
const struct sql_table *sql_key_table(u32 index);
