/* Paths into documents: JSONPath, which begins with `$`, and RedisJSON's older dotted form.
 *
 *     struct doc_path *p = doc_path_new(STR("$.items[?(@.price < 10)].name"), &problem);
 *     e = doc_select(p, document, &meter, &matches);
 *
 * Source: RFC 9535, without functions and nested filters, and with `=~`. As in RedisJSON, a
 * comparison is false unless each side has exactly one value. */
#pragma once

#include "model/document/document.h"

#define DOC_PATH_BYTES_MAX (64 * KIB)
#define DOC_MATCHES_MAX    (1u << 20)

struct doc_path;

struct doc_path *doc_path_new(str text, struct doc_problem *problem); /* NULL sets *problem */
void doc_path_free(struct doc_path *p);                               /* NULL is accepted */

/* A command answers an older path with one value, and JSONPath with an array. */
bool doc_path_is_legacy(str text);
bool doc_path_is_root(const struct doc_path *p);
/* Each step is one name or one index, so there is one match at most. */
bool doc_path_is_static(const struct doc_path *p);
/* The last step is one member name, and no `..` precedes it. The name is canonical. */
bool doc_path_last_name(const struct doc_path *p, str *name);

struct doc_match { /* offsets in the document */
    u32 at, len;
    u32 item_at; /* of its member name; in an array or at the root, `at` */
    u32 depth;   /* containers around it */
};
struct doc_matches {
    struct doc_match *at;
    u32 count, cap;
};
static inline str doc_match_value(str document, const struct doc_match *m)
{
    return str_from(document.at + m->at, m->len);
}
void doc_matches_done(struct doc_matches *m);

/* Replaces the contents of `out`. ERR_TOO_BIG: too many matches, or the meter has stopped. */
MUST_USE err doc_select(const struct doc_path *p, str document, struct doc_meter *m,
                        struct doc_matches *out);
/* The same without the last step. The path is not the root. */
MUST_USE err doc_select_parents(const struct doc_path *p, str document, struct doc_meter *m,
                                struct doc_matches *out);
