/* The clients of a run. Each node has a writer, a reader and a teller, each on a thread of its own.
 * A client stays with its node, so an isolated or deposed node keeps getting requests. */
#pragma once

#include "cli/chaos/control.h"
#include "cli/chaos/operations.h"

struct chaos_workload;

/* `c` and `log` outlive the workload. */
struct chaos_workload *chaos_workload_start(const struct chaos_control *c,
                                            const struct chaos_options *o, struct chaos_log *log);
/* Waits for the requests in flight. NULL is accepted. */
void chaos_workload_stop(struct chaos_workload *w);

/* Has each kind of operation succeeded so many times? */
bool chaos_workload_has_done(struct chaos_workload *w, u64 count);
/* Copies the clients' latest error. True: a client lacks a right, and the error says which. */
bool chaos_workload_is_denied(struct chaos_workload *w, char *problem, size_t size);

/* Reads every key once, so that the history shows a write that the last fault has lost. */
bool chaos_read_all_keys(const struct chaos_control *c, u32 node, struct chaos_log *log);
