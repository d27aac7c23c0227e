/* Why a statement failed. */
#pragma once

#include "base/types.h"

struct sql_error { /* zero: no error */
    char name[32]; /* the first word of a node's error, or one of docs/how-to/sql.md */
    char reason[900];
};

static inline bool sql_has_failed(const struct sql_error *e) { return e->name[0] != 0; }

/* Keeps the first error, which is the cause of any later one. Returns false. */
bool sql_fail(struct sql_error *e, const char *name, const char *format, ...) PRINTF_LIKE(3, 4);
