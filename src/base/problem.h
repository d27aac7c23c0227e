/* Why an operation failed, in words for the user. The first problem is kept, because later ones
 * follow from it. Both setters return false, so a check reads:
 *
 *     return count <= max || problem_set(problem, "a list has at most %u items", max); */
#pragma once

#include "base/types.h"

struct problem {   /* zero: none */
    char code[32]; /* for programs, like NOQUORUM; may be empty */
    char text[900];
};

static inline bool problem_is_set(const struct problem *p) { return p->code[0] || p->text[0]; }
static inline void problem_clear(struct problem *p) { p->code[0] = p->text[0] = 0; }

bool problem_set(struct problem *p, const char *format, ...) PRINTF_LIKE(2, 3);
bool problem_set_code(struct problem *p, const char *code, const char *format, ...)
    PRINTF_LIKE(3, 4);

/* For "%.*s": a user's word, cut to fit into a message. */
#define SHOWN(word) (int)size_min((word).len, 64), (const char *)(word).at
