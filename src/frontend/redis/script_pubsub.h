/* PUBSUB in scripts. No replica knows the subscribers, so the script stops with its question and is
 * rolled back. This node asks all nodes, and sends the request again with the answer in the context
 * of its scripts (kv/redis/context.h). */
#pragma once

#include "frontend/redis/slot.h"

/* Holds the connection's later requests back if a script of the entry may call PUBSUB. Takes the
 * entry, and returns the entry to send, which probes the scripts that are new to the connection. */
struct rcbuf *redis_script_prepare(struct slot *s, struct rcbuf *entry);

/* For each error. If the error is a question, this takes over the slot and returns true. */
bool redis_script_answer_entry(struct slot *s, str reply);
/* The reply of the slot's transaction is a question. redis_together_resume_with follows. */
void redis_script_answer_txn(struct slot *s, str reply);

/* Copies the next command, and adds the encoded answer to its context. False: the command has no
 * use for the answer, or no room. */
bool redis_script_copy_command(struct reader *commands, str answer, struct buf *out);
