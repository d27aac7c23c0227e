/* The options in the definition of a consumer or an origin: `len:u32 | NAME=VALUE` for each. */
#pragma once

#include "base/options.h"

struct resp_writer;

void options_encode(const str *options, u32 count, struct buf *out);
void options_reply(struct resp_writer *w, str options); /* as an array */

/* False: *text does not begin with the prefix, and is unchanged. */
bool option_take_prefix(str *text, str prefix);
/* A whole number and one of ms, s, m, h and d; ten years at most. */
bool option_read_duration(str text, i64 *ms);
