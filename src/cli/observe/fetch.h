/* Reads the documents of one node. */
#pragma once

#include "cli/common/ask.h"

struct fetch_source {
    const struct http_place *named; /* by --node */
    const struct json *nodes;       /* NULL: the source is the named node */
    u32 item;                       /* in `nodes` */
};

/* `out` is zero or holds an earlier document. False: `a` says why. */
bool fetch_document(const struct fetch_source *from, const char *path, struct json *out,
                    struct http_answer *a);
/* All pages of GET /v1/history?QUERY as one document. */
bool fetch_history(const struct fetch_source *from, const char *query, struct json *out,
                   struct http_answer *a);

struct since_flags {
    const char *since;
    bool follow;
};

#define FLAG_SINCE                                                                                 \
    FLAG_TEXT("--since", "DURATION", struct since_flags, since,                                    \
              "how far to look back, such as 90s, 10m or 7d")

/* The value of --since in whole seconds, or `usual`. False: it is invalid, and that is said. */
bool fetch_since(const struct verb_call *call, u64 usual, u64 *seconds);
/* A number of a document; NAN for null or a missing item. */
double fetch_number(const struct json *j, u32 item);
