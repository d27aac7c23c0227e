/* The options in the definition of a consumer or an origin: `len:u32 | NAME=VALUE` for each. */
#pragma once

#include "base/options.h"

struct resp_writer;

void options_reply(struct resp_writer *w, str options); /* as an array */
