/* The length of a random test. */
#pragma once

#include <stdlib.h>

#include "base/types.h"

/* A fifth of `all` rounds fits the time of `make test`. LONG=1 and mutant builds run all. */
static inline u64 test_rounds(u64 all)
{
#ifdef QUORATE_MUTANTS
    return all;
#else
    const char *is_long = getenv("LONG");
    return is_long && *is_long ? all : (all + 4) / 5;
#endif
}
