/* Q.TXN BEGIN LOCKING (docs/design/locking.md). Each command first locks its keys, and records their
 * versions. A write is then queued, and a read sees the queued writes. thinking.c has BEGIN, COMMIT
 * and the time limit. */
#pragma once

struct call;
struct client;

/* Why this connection cannot begin a locking transaction, as an error; NULL: it can. */
const char *redis_locking_refusal(struct client *c);
/* Takes a command with keys, and replies now or later. */
void redis_locking_run(struct call *call);
