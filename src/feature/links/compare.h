/* What a switch compares between the mirror and the source: the values while clients still write, and the
 * number of keys once both sides are read-only. Both checks together show equal keyspaces. A source of an
 * earlier release has no digests, and passes. */
#pragma once

#include "feature/links/links.h"

struct comparison;

/* ---- compare.c ---- */

/* Follows the source until each key of the mirror has the source's digest, or was changed by the source.
 * Meanwhile the cursor's error reports the number of different keys. */
bool compare_values(struct link_runner *r);
void compare_note_change(struct comparison *c, str key); /* `c` may be NULL */
/* After the drain. A difference fails as link_feed_lose does. */
bool compare_key_counts(struct link_runner *r);

/* At the source. The reply has 8 bytes for each key; without keys, the reply is the key count. */
void compare_serve_digests(struct call *call, const str *keys, u32 count);

/* ---- compare_names.c: the function libraries, indexes and users of a keyspace ---- */

bool compare_serve_names(struct catalogue_request *r); /* at the source */
/* Replies with each name in `of_source` that is missing from `keyspace`. */
bool compare_reply_missing(struct catalogue_request *r, u32 keyspace, str of_source);
