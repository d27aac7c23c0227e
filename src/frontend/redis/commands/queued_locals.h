/* The queued commands of a transaction that the frontend serves itself, such as SELECT or PUBLISH.
 * They run when the EXEC's entry is answered, and their replies go to their places in its array. */
#pragma once

struct call;
struct slot;
struct transaction;

void redis_locals_add(struct transaction *t, const struct call *call);
/* Runs the commands when the slot's entry has been applied. */
void redis_locals_follow(struct slot *s, const struct transaction *t);
/* Answers an EXEC that needs no entry. */
void redis_locals_exec(struct call *call, const struct transaction *t);
