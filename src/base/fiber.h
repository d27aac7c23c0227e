/* A function that can rest in the middle: it runs on a stack of its own, and whoever resumes it gets
 * the thread back when it pauses or ends. For work that is too long for one turn and has its state
 * in many frames. A switch costs about half a microsecond. */
#pragma once

#include "base/types.h"

struct fiber;

#define FIBER_STACK ((size_t)256 << 10) /* enough for code without large frames */
struct fiber *fiber_new(size_t stack_bytes);
void fiber_free(
    struct fiber *f); /* not between a pause and the end: what its frames own would stay */

void fiber_begin(struct fiber *f, void (*run)(void *context), void *context);
bool fiber_resume(struct fiber *f); /* false: it has ended */
void fiber_pause(struct fiber *f);  /* by what runs on it, or on a fiber that it has resumed */
