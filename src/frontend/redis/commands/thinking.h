/* Q.TXN: a transaction whose client reads, thinks and writes (docs/design/transactions.md). Reads are answered at once, and what they saw is
 * watched; writes are queued. COMMIT is an EXEC of both. Meanwhile its keys are claimed at their leaders (kv/redis/claims.h), so that others who think learn early
 * that one of them would do so in vain. */
#pragma once

#include "base/buf.h"

struct call;
struct client;
struct entry_command;
struct redis_command;
struct slot;

struct thinker {
    char name[64];
    u64 started_us, until_us; /* by the cluster's time: its age, and how long claims last */
    nanos until;
    u32 keys;           /* claimed */
    struct buf rereads; /* the steps at which COMMIT repeats a read and checks it: u32, ascending */
    struct buf over;    /* why nothing of it will be done, as a reply; empty: it goes on */
    struct buf parts;   /* where: part:u64 | len:u32 | one of its keys */
};

void thinker_free(struct thinker *t); /* NULL is accepted */

/* What its client asks between BEGIN and COMMIT. False: it is done as always. */
bool redis_thinking_takes(struct call *call);

/* ---- for locking.c ---- */

/* The versions of the keys that this read names do not tell whether its reply is still the same. */
bool redis_reads_other_keys(const struct redis_command *cmd, const str *argv, u32 argc);
/* COMMIT will run the slot's read again, and fail unless the reply is `answer`. */
void redis_thinking_repeat_read(struct slot *s, const struct entry_command *read, str answer);
/* Answers with the error, or with the timeout if that has passed. The transaction cannot commit. */
void redis_thinking_fail(struct slot *s, str error);
