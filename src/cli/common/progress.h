/* How far a long command is, on standard error: a line that is drawn again on a terminal, one every
 * five seconds elsewhere. */
#pragma once

#include "base/types.h"

#include <pthread.h>

struct progress {
    const char *what;
    u64 all, done; /* bytes; all is a guess that may grow */
    nanos begun, shown_at;
    pthread_mutex_t lock; /* any thread may call progress_add */
    bool is_screen;
    int stop_fd; /* SIGINT and SIGTERM; 0: they end the process */
};

/* From now on who stops the command is heard by progress_add, and what was begun can be taken back. */
void progress_hold_signals(void);
int progress_signals(void); /* a descriptor that is readable once there was one */
bool progress_is_stopped(void);

void progress_begin(struct progress *p, const char *what, u64 all);
bool progress_add(struct progress *p, u64 bytes); /* false: stop */
void progress_end(struct progress *p);
