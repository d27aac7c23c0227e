#include "model/core/conflict.h"

#define LETTERS 38 /* and 0: no more */

static const char letters[LETTERS + 1] = "\0abcdefghijklmnopqrstuvwxyz0123456789_";

bool core_conflict_of_function(str name, u64 *out)
{
    u64 number = 0;

    if (name.len == 0 || name.len > CORE_CONFLICT_FUNCTION_MAX) return false;
    for (size_t i = name.len; i > 0; i--) {
        u8 c = name.at[i - 1];
        if (c >= 'A' && c <= 'Z') c |= 0x20; /* functions have the same name in either case */
        const char *at = c ? memchr(letters + 1, c, LETTERS - 1) : NULL;
        if (!at) return false;
        number = number * LETTERS + (u64)(at - letters);
    }
    *out = number << 8 | CORE_CONFLICT_FUNCTION;
    return true;
}

str core_conflict_function(u64 conflict, char room[CORE_CONFLICT_FUNCTION_MAX])
{
    size_t len = 0;

    if ((conflict & 0xff) != CORE_CONFLICT_FUNCTION) return (str){0};
    for (u64 n = conflict >> 8; n && len < CORE_CONFLICT_FUNCTION_MAX; n /= LETTERS)
        room[len++] = letters[n % LETTERS];
    return str_from(room, len);
}
