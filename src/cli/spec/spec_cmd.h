/* `quorate spec`, `diff` and `apply`. */
#pragma once

#include "cli/common/verbs.h"

extern const struct noun spec_noun, diff_noun, apply_noun;
