#include "wire/resp/errors.h"

static const struct {
    const char *name;
    enum { APPLIED_NO, APPLIED_MAYBE } applied;
    u32 retry;
} rows[] = {
    [RESP_ERROR_NONE] = {"", APPLIED_MAYBE, RESP_RETRY_NEVER},
    [RESP_ERROR_OTHER] = {"", APPLIED_MAYBE, RESP_RETRY_NEVER},
#define X(name, applied, retry) {#name, APPLIED_##applied, RESP_RETRY_##retry},
#include "wire/resp/errors.def"
#undef X
};

enum resp_error_code resp_error_of_text(str text)
{
    str word = str_from(text.at, 0);

    while (word.len < text.len && text.at[word.len] > ' ') word.len++;
    for (u32 code = RESP_ERROR_OTHER + 1; code < ARRAY_LEN(rows); code++)
        if (str_equal(word, str_of(rows[code].name))) return code;
    return RESP_ERROR_OTHER;
}

enum resp_error_code resp_error_of(str reply)
{
    if (!str_begins(reply, STR("-"))) return RESP_ERROR_NONE;
    return resp_error_of_text(str_from(reply.at + 1, reply.len - 1));
}

const char *resp_error_name(enum resp_error_code code) { return rows[code].name; }

bool resp_error_may_be_applied(enum resp_error_code code)
{
    return rows[code].applied == APPLIED_MAYBE;
}

bool resp_error_is_transient(enum resp_error_code code, u32 also)
{
    return rows[code].retry & (RESP_RETRY_ALWAYS | also);
}

bool resp_is_transient(str reply, u32 also)
{
    return resp_error_is_transient(resp_error_of(reply), also);
}
