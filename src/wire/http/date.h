/* HTTP dates, in the three forms of RFC 9110, section 5.6.7. */
#pragma once

#include "base/str.h"

bool http_parse_date(str text, i64 *out); /* `out` is in seconds since 1970 */
