/* A line of a parties file:
 *
 *     redis[s]://HOST:PORT[,HOST:PORT...][/KEYSPACE] [user=NAME password-file=FILE] [ca=FILE] [cert=FILE key=FILE] */
#pragma once

#include "cli/client/loader.h"

#define PARTY_BLANKS " \t\r"

/* The TLS files come first. */
enum party_option {
    PARTY_CA,
    PARTY_CERT,
    PARTY_KEY,
    PARTY_USER,
    PARTY_PASSWORD_FILE,
    PARTY_OPTIONS
};

struct party_line { /* a text is NULL if the line lacks it */
    struct http_place places[LOADER_PLACES_MAX];
    u32 place_count;
    const char *keyspace;
    const char *options[PARTY_OPTIONS];
};

/* Returns the problem, or NULL. `text` is cut into words, and `out` borrows these. Reads no file. */
const char *party_line_parse(char *text, struct party_line *out);
