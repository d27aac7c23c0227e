/* Keyspaces that always take writes (--eventual): both sides of a cut change counters, texts, sets and hashes, and in the end all replicas
 * are the same and hold what they must.
 *
 * What that is nobody joins here. Of each change it is remembered under which dots it was made, and what its replica had heard of by then.
 * So by definition a value is there if none that removed it had heard of it, and each increment counts once unless a SET or DEL had. */
#pragma once

#include "verify/sim/client.h"
#include "verify/sim/world.h"

struct core;
struct sides;

struct sides *sides_new(struct world *w);
void sides_free(struct sides *s);

/* Replicas of this host that came or went, as of its latest turn or start. */
void sides_look(struct world *w, struct host *h);
void sides_end_of_life(struct world *w, struct host *h);

/* sides_refill.c: the host's disk is empty now; it has finished a turn. */
void sides_wiped(struct world *w, const struct host *h);
void sides_check_refill(struct world *w, const struct host *h);

/* An acknowledged write is on no other disk of a node that runs. */
bool sides_need(const struct world *w, const struct host *h);

/* A client asks for a write, whose last word ends with the number that this returns; and hears of it. Without answer it stays open. */
u32 sides_ask(struct world *w, u32 keyspace);
void sides_answered(struct world *w, u32 number, enum history_outcome outcome);

u32 sides_acknowledged(const struct world *w); /* so many writes */

/* One counter of a keyspace only counts, and the numbers in one of its sets (SIDES_SET with the keyspace) only come: that write adds its own. A read
 * of either shows all that was acknowledged before it began, if as many replicas agree on reads and have writes that one of them has to do both. */
#define SIDES_SET ((u32)1 << 31)
void sides_adds(struct world *w, u32 number, u32 keyspace);
u32 sides_added_to(const struct world *w, u32 number); /* 0: to neither */
/* A read begins; its number. In a causal keyspace it shows `seen` at least. A bounded read, at `follower` or `stale:MS`,
 * meets the writes whatever the setting `read` is. */
u32 sides_look_at(struct world *w, u32 keyspace, i64 seen, bool is_bounded);
/* What either had come to for whoever made this write: nobody sees the write and less than that. */
i64 sides_causes_of(const struct world *w, u32 number, u32 keyspace);
void sides_saw(struct world *w, u32 read, i64 sum);

/* Keys that begin like this have TTLs: sets that get SADD, PEXPIRE and PERSIST, and counters that get INCRBY and PEXPIRE. Their writes have no
 * number of sides_ask. */
#define SIDES_SESSION "session:"
#define SIDES_LIMITER "limiter:"

/* At rest: each replica of the map runs, has what the others have, and remembers no change any more. Else false, and why. */
bool sides_rest(const struct world *w, const struct core *map, char *why, size_t size);
bool sides_are_equal(const struct world *w); /* their clocks, as far as they run */
void sides_check_answers(struct world *w,
                         nanos since); /* those asked from then on were done, and soon */
void sides_final(struct world *w);
