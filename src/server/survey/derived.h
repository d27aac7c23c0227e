/* Consumers, indexes, origins, links, data sets, rounds of sums and full subscriptions, as the nodes
 * of a survey report them. */
#pragma once

#include "server/survey/survey.h"

struct derived_row { /* its strings are borrowed from the survey; an absent one is empty */
    str keyspace, name;
    str state;          /* of an index: the worst state of any replica */
    str type, error;    /* of a consumer or a link */
    str consumer, into; /* of a subscription: the consumer that reads it, and its keyspace */
};

/* One row for each keyspace and name in this member of /v1/local, in that order.
 * The caller frees the result. */
struct derived_row *survey_derived(const struct survey *s, const char *member, u32 *count);
/* One sentence that names the indexes that are being built. False: there are none. */
bool survey_say_index_builds(const struct survey *s, struct buf *out);
