/* application/x-www-form-urlencoded (WHATWG URL, section 5): a query, or the body of a POST. */
#pragma once

#include "wire/http/message.h"

enum http_form_step { HTTP_FORM_END, HTTP_FORM_PAIR, HTTP_FORM_BROKEN };

/* Takes the next pair from `encoded` and decodes it into `*room`, which moves on. A decoded pair is
 * never longer than its text. A name without '=' has an empty value. */
enum http_form_step http_form_next(str *encoded, char **room, struct http_field *out);
