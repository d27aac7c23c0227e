#include "wire/http/date.h"

#include <stdio.h>
#include <time.h>

bool http_parse_date(str text, i64 *out)
{
    static const char *const forms[] = {"%a, %d %b %Y %H:%M:%S GMT", "%a, %d-%b-%y %H:%M:%S GMT",
                                        "%a %b %d %H:%M:%S %Y"};
    char copy[64];

    if (!text.len || text.len >= sizeof copy) return false;
    snprintf(copy, sizeof copy, "%.*s", STR_ARG(text));
    for (size_t i = 0; i < ARRAY_LEN(forms); i++) {
        struct tm parts = {0};
        const char *end = strptime(copy, forms[i], &parts);
        if (!end || *end) continue;
        *out = timegm(&parts);
        return true;
    }
    return false;
}
