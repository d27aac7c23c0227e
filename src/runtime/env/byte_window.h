/* Bounds the bytes on their way to one disk or one node, and divides them among owners by weight.
 *
 * A queue behind the window serves all owners in order, so it must stay short. The window is twice
 * the measured rate times the least delay (base/window.h), and shrinks when the rate falls. A sender
 * has a claim. If the window is full, the claim waits in a fair queue. Anything may pass while the
 * window has room, so a large entry passes alone and puts its owner back in the queue. An owner with
 * only a few bytes under way never waits.
 *
 * A window applies only while tenants contend. At other times its senders do not count at all. */
#pragma once

#include "base/window.h"
#include "runtime/env/owners.h"

#define BYTE_WINDOW_DISK       0u   /* the log's disk; any other window has the id of its node */
#define BYTE_WINDOW_GROWTH_MAX 256u /* times the least window */
/* Bytes that stay unacknowledged for so long stop counting: their receiver may be gone. */
#define BYTE_WINDOW_HOLD_MAX NANOS_SEC

struct byte_window {
    struct byte_window *next;
    struct env *env;
    u32 id;
    bool is_contended, has_high; /* as its node has reported */
    u64 held, clock;
    u64 granted; /* the part of `held` that woken claims have not taken yet */
    u64 waits;   /* times that a claim had to wait */
    struct fair_queue waiting;
    struct list holders; /* claims, the longest unchanged first */
    struct window estimate;
    struct delay delay;
};

struct byte_claim { /* embedded in its sender, and never moved */
    struct byte_lane *lane;
    void (*wake)(void *context); /* the wait is over. Must not call into the window */
    void *context;
    bool is_untimed;  /* its delays say nothing of the window's */
    bool found_empty; /* the window, at `timed_from` */
    struct fair_item item;
    struct list link;
    u64 held, wanted, granted;
    nanos changed_at, timed_from;
};

struct byte_window *byte_window_of(struct env *env, u32 id); /* it lives as long as any owner */
u64 byte_window_bytes(const struct byte_window *w, nanos now);
bool byte_window_applies(const struct byte_window *w, nanos now);
void byte_windows_turn(struct env *env, nanos now); /* several times a second */

/* False: no window applies. */
static inline bool byte_windows_may_apply(const struct env *env, nanos now)
{
    return env->owners->windows.any_contended || owners_contend(env, now);
}

void byte_claim_init(struct byte_claim *c, struct byte_window *w, struct owner *o,
                     void (*wake)(void *context), void *context);
/* Wakes no other claim, so it is safe while a node is freed. */
void byte_claim_done(struct byte_claim *c);
/* True: the bytes may go, and count. False: `wake` follows, and the next call then succeeds. */
bool byte_claim_take(struct byte_claim *c, u64 bytes, nanos now);
/* At most so many of its bytes are still under way. */
void byte_claim_lower(struct byte_claim *c, u64 bytes, nanos now);
/* The same for bytes that were never sent. A woken claim also gives up its turn. */
void byte_claim_return(struct byte_claim *c, u64 bytes, nanos now);

/* For owners.c. */
void byte_lanes_free(struct owner *o);
void byte_windows_free(struct owners *all);
