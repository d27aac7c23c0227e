/* Removes user data from the documents of a support bundle. Numbers and booleans are kept. A string
 * is kept only if an allow-list names it, and any other becomes a salted hash. */
#pragma once

#include "wire/json/json.h"

struct redactor {
    u8 salt[32]; /* never stored, so nobody can test a guess against a hash */
};

void redactor_init(struct redactor *r);
/* `document` selects the allow-list: the name of its file, such as "groups". */
void redact_document(const struct redactor *r, const char *document, const struct json *j,
                     struct buf *out);

/* How many bytes at the start of a log line or event are known to be free of user data. */
size_t redact_safe_bytes(str message);
