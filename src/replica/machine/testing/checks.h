/* For tests only: a fixture checks its machine's invariants after entries. A check reads the whole
 * state, so the gaps between checks grow with the number of entries. */
#pragma once

#include "replica/machine/machine.h"

#define CHECKED_ENTRIES 64 /* each of the first so many entries gets a check */

struct machine_checks {
    u64 entries, next;
    bool is_off; /* the test breaks an assumption of the invariants, or counts the store's work */
};

static inline void machine_check_entry(struct machine *m, struct machine_checks *checks)
{
    if (checks->is_off || ++checks->entries < checks->next) return;
    if (checks->entries >= CHECKED_ENTRIES) checks->next = checks->entries + checks->entries / 8;
    err e = m->ops->check(m);
    assert(!e);
}
