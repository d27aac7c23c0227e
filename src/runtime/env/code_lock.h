/* Keeps the code of the program and of its libraries in memory. Under memory pressure the kernel
 * evicts code that runs rarely, and the event loop then waits for a read from a busy disk. */
#pragma once

/* A page is locked at its first use, so resident memory does not grow. If RLIMIT_MEMLOCK is too low
 * for all code, nothing is locked, which leaves the limit to the encryption keys; the result is
 * then false. */
bool code_lock(void);
