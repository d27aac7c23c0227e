#include "cli/sql/error.h"

#include <stdarg.h>
#include <stdio.h>

bool sql_fail(struct sql_error *e, const char *name, const char *format, ...)
{
    va_list args;

    if (sql_has_failed(e)) return false;
    snprintf(e->name, sizeof e->name, "%s", name);
    va_start(args, format);
    vsnprintf(e->reason, sizeof e->reason, format, args);
    va_end(args);
    return false;
}
