/* The options of `quorate chaos`, checked before a node is asked. */
#pragma once

#include "cli/common/verbs.h"
#include "model/core/core.h"

#define CHAOS_INVARIANTS_MAX 16

extern const struct flag_table chaos_flag_table;

struct chaos_invariant {
    char keyspace[CORE_NAME_BYTES_MAX + 1];
    const char *statement;
};

struct chaos_options { /* texts are borrowed from the command line */
    u64 seconds, fault_seconds, seed;
    u32 kinds; /* BIT(enum chaos_kind) */
    bool allows_majority, is_self_test;
    const char *directory; /* NULL: named after the run */
    struct chaos_invariant invariants[CHAOS_INVARIANTS_MAX];
    u32 invariant_count;
};

/* Returns NULL, or a sentence that names the wrong option. */
const char *chaos_options_from(const struct verb_call *call, struct chaos_options *out);
