/* Requests whose keys lie in several partitions: one transaction of the node's (server/txn), whose replies become the request's. It
 * begins when all that its connection asked before is answered, and nothing behind it is parsed before it is: a write that waits in
 * front of it for a key of another transaction, while it holds keys that this one waits for, would wait for ever. */
#pragma once

#include "frontend/redis/slot.h"

struct call;
struct entry;
struct entry_command;
struct lock_owner;
struct redis_command;
struct transaction;

/* The cluster is known to work at this format level, or a higher one. */
bool redis_has_level(const struct client *c, u32 level);
/* Not in an eventual keyspace, nor for a client that keeps copies of what it reads. */
bool redis_together_may(struct client *c);
/* This keyspace refuses every transaction, wherever its keys are: its partitions say why. */
bool redis_together_never(const struct client *c);
/* One whose own keys lie apart. False: it may not, and nothing was done. */
bool redis_together_submit(const struct call *call, const struct entry *header);
/* FLUSHDB or FLUSHALL of several partitions. False: it is neither or may not, and nothing was done. */
bool redis_together_flush(const struct call *call, const struct entry *header);
/* A BLMOVE or the like in a slot that is there: its reply, perhaps null, goes to `finish`. */
void redis_together_move(struct slot *s, const struct redis_command *cmd,
                         const struct entry_command *args);
/* An EXEC; the slot is new, and knows how its array becomes the reply. `records` are those of its
 * Q.TOPIC ADD commands (commands/topic.h). */
void redis_together_exec(struct slot *s, const struct transaction *t, str records);
/* The COMMAND or EXEC that the slot has sent to one partition, which did nothing of it. */
void redis_together_retry(struct slot *s, const struct entry *e, bool is_apart);
/* Runs an EXEC for its replies, and aborts it. */
void redis_together_trial(struct slot *s, const struct entry *e, struct lock_owner *owner);
/* Locks keys. The slot's `finish` gets an error, or their watches as txn_result has them. */
void redis_together_lock(struct slot *s, struct lock_owner *owner, const str *keys, u32 count);

/* The slot is the first of its connection's that is not answered. */
void redis_together_begin(struct slot *s);
/* Runs a transaction again that a feature has taken: retry_txn of extension.h. */
void redis_together_resume(struct slot *s);
/* Nobody wants its answer any more. It runs to its end all the same. */
void redis_together_leave(struct slot *s);
/* Resumes with an answer for the scripts (script_pubsub.h). False: the answer has no room. */
bool redis_together_resume_with(struct slot *s, str answer, size_t bytes_max);
