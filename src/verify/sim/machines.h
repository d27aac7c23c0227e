/* Runs the `check` hook of state machines. A broken invariant fails an assertion. */
#pragma once

struct machine;
struct store;

/* The first scan of a table changes the store's memory, and so the course of the run. A replica is
 * therefore checked only right after a digest, which has scanned the same tables. */
void machines_check(struct machine *m, struct store *store);
