/* The data that a replica's machine derives from its state (storage/store/derived.h). */
#pragma once

#include "base/err.h"
#include "base/types.h"

struct part;

MUST_USE err derived_turn(struct part *p, bool *more);
bool derived_wants_checkpoint(const struct part *p);
bool derived_holds_apply(const struct part *p);
bool derived_is_behind(const struct part *p);    /* a purge has to wait */
bool derived_awaits_space(const struct part *p); /* only the first reactor can measure the disk */
