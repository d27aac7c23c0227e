/* Why a keyspace is not available, in sentences: `quorate why-unavailable` prints them, the page shows them. */
#pragma once

#include "server/survey/look.h"

enum why_part {
    WHY_HEADLINE, /* first, once */
    WHY_GROUPS, /* of whom the following is said, and what is wrong: once for all that are alike */
    WHY_MEMBER, /* one that is missing there */
    WHY_WORKS,  /* what works there nevertheless */
    WHY_REMEDY, /* last, for all of them */
};

/* `text` may have line breaks, for terminals: each with the spaces that the next line begins with. */
typedef void (*why_fn)(void *context, enum why_part part, const char *text);

struct why_counts { /* groups */
    u32 serving, full, weak, unavailable;
};
struct why_counts why_count(const struct look *l);

bool why_is_unavailable(const struct look *l, str keyspace); /* for some kind of request */

/* Nothing but a headline is said where nothing is wrong. */
void why_say(struct look *l, str keyspace, why_fn say, void *context);
