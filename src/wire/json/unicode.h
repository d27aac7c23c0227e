/* JSON from and to other programs, whose strings are Unicode text and not bytes. */
#pragma once

#include "wire/json/json.h"

/* As json_parse, but every \u escape becomes UTF-8, and `depth_max` replaces JSON_DEPTH_MAX. */
MUST_USE err json_parse_unicode(struct json *j, str text, u32 depth_max);

/* A string in quotes. A byte that is not part of valid UTF-8 becomes U+FFFD. */
void json_put_unicode(struct buf *out, str text);
