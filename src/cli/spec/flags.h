/* The flags of `quorate diff` and `apply`. */
#pragma once

#include "cli/common/verbs.h"

struct spec_flags {
    bool prune, wait, watch;
    const char *file, *timeout, *interval;
    const char *losses[VERB_WORDS_MAX];
    u32 loss_count;
};

extern const struct flag_table diff_flags, apply_flags;
