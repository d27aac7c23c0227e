/* Turns replies that are arrays of maps into a JSON document. False: a reply is malformed. */
#pragma once

#include "cli/client/redis.h"
#include "cli/common/table.h"

/* Appends the maps of c->reply as JSON objects. Unless `into` is NULL, each gets that member. */
bool listing_add(const struct cli_redis *c, const char *into, struct buf *out);
/* Leaves {"member":[rows]} in c->reply, and parsed in `out`. */
bool listing_end(struct cli_redis *c, const char *member, const struct buf *rows, struct json *out);
/* Both steps, for a listing of one reply. */
bool listing_take(struct cli_redis *c, const char *into, const char *member, struct json *out);

void listing_put_cell(struct table *t, str text); /* escaped */
