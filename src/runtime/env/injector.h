/* Faults that a running node injects into itself, for `quorate chaos`. The injector replaces some
 * operations of the first reactor's real env, so a node without an injector pays nothing.
 *
 *     struct injector *i = injector_new(env, peer_kinds);    before other reactors and the node
 *     ... node_turn(node); injector_after_turn(i) ...
 *     injector_free(i);                                      after them, before the env
 *
 * One fault is active at a time. It ends at its deadline, or at injector_end. No fault
 * changes or reorders the bytes of a connection or of a file. */
#pragma once

#include "runtime/env/env.h"

#define CHAOS_FAULT_MS_MAX 30000 /* the duration of a fault */
#define CHAOS_DELAY_MS_MAX 5000
#define CHAOS_SKEW_MS_MAX  60000

enum chaos_kind {
    CHAOS_CRASH,     /* the process starts anew without cleanup, and boots at the deadline */
    CHAOS_PAUSE,     /* the first reactor sleeps */
    CHAOS_PARTITION, /* peer streams stall in both directions, and datagrams are dropped */
    CHAOS_DELAY,     /* peer streams are late by up to `amount_ms` in each direction */
    CHAOS_CLOCK,     /* the wall clock is off by `amount_ms`, which may be negative */
    CHAOS_SLOW_DISK, /* each durable write begins `amount_ms` late */
    CHAOS_KINDS,
};

struct chaos_fault {
    enum chaos_kind kind;
    i64 amount_ms;
    nanos until; /* by env_mono */
};

const char *chaos_kind_name(enum chaos_kind kind);
bool chaos_kind_parse(str name, enum chaos_kind *out);

struct injector;

/* peer_kinds: BIT(stream.kind) of the streams between nodes. */
struct injector *injector_new(struct env *env, u32 peer_kinds);
void injector_free(struct injector *i); /* NULL is accepted */

/* The fault takes effect when this turn has ended, so the turn's replies still leave. */
void injector_begin(struct injector *i, const struct chaos_fault *fault);
void injector_end(struct injector *i);

/* Blocks during a pause. Returns the deadline of a crash, which the caller carries out, or 0. */
nanos injector_after_turn(struct injector *i);

/* How many pauses, sends, receives, writes and clock readings the faults have changed so far. */
u64 injector_effects(const struct injector *i);
