/* See problem.h. */
#include "base/problem.h"

#include <stdarg.h>
#include <stdio.h>

bool problem_set(struct problem *p, const char *format, ...)
{
    va_list args;

    if (problem_is_set(p)) return false;
    va_start(args, format);
    (void)vsnprintf(p->text, sizeof p->text, format, args);
    va_end(args);
    return false;
}

bool problem_set_code(struct problem *p, const char *code, const char *format, ...)
{
    va_list args;

    if (problem_is_set(p)) return false;
    (void)snprintf(p->code, sizeof p->code, "%s", code);
    va_start(args, format);
    (void)vsnprintf(p->text, sizeof p->text, format, args);
    va_end(args);
    return false;
}
