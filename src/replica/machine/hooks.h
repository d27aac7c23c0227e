/* The hooks of a state machine (machine.h), by subject. Each hook is independent of the others and
 * may be NULL. A NULL hook does nothing, or answers false or 0, unless its comment differs. */
#pragma once

#include "replica/machine/entry.h"

struct machine;

typedef void (*machine_key_fn)(void *context, str key);

/* About a request. None of these hooks changes the state. */
struct machine_request_hooks {
    /* Does the write need a newer program? Then a name for the operator is appended. */
    bool (*newer)(const struct machine *m, const struct entry *e, struct buf *name);
    /* The request's keys, as events name them. `read`: only the keys whose values the client got,
     * asked right after the request ran. */
    void (*keys)(const struct machine *m, const struct entry *e, bool read, machine_key_fn fn,
                 void *context);
    /* A hint for the processor's cache: the entry will be applied soon. */
    void (*prefetch)(struct machine *m, const struct entry *e);
    /* The same for rows on disk, also of a read. Returns the greatest ticket of store_fetch. */
    u64 (*fetch)(struct machine *m, const struct entry *e);
};

/* About the reply that the session table keeps for a repeated request. */
struct machine_session_hooks {
    /* The latest entry had no effect, and may run again under the same id. */
    bool (*put_off)(const struct machine *m);
    /* The latest entry has purged erased data, so the kept replies must go too. */
    bool (*has_purged)(const struct machine *m);
    /* The limit in bytes for a reply with the only copy of what the entry removed; 0: as usual. */
    u64 (*keeps)(const struct machine *m, const struct entry *e);
};

struct machine_read_hooks {
    /* Runs a read that is short and needs neither the disk nor a TICK. False: `e` is no such read,
     * and nothing was appended. */
    bool (*direct)(struct machine *m, const struct entry *e, u64 now_us, u64 seed, struct buf *out);
    /* The read asks to wait for a later state. Any replica holds such a read of level `local` for a
     * while, and then runs the read unchanged. */
    bool (*waits)(const struct machine *m, const struct entry *e);
    /* The latest entry whose effect the latest read saw. NULL: the latest applied entry. */
    u64 (*saw)(const struct machine *m);
    /* Appends exists:u8 ver:u64 for each key in a COMMAND's arguments. NULL: ERR_UNSUPPORTED. */
    err (*versions)(struct machine *m, const struct entry *e, u64 now_us, struct buf *out);
};

struct machine_loss_hooks {
    /* Some rows are lost: recomputes the state's totals from the remaining rows. */
    err (*recount)(struct machine *m);
    /* After `recount`, perhaps of an earlier start: the replica must apply its whole log at boot, and
     * then call `end_replay`. NULL: never. */
    bool (*awaits_replay)(const struct machine *m);
    err (*end_replay)(struct machine *m);
    /* This replica has lost acknowledged writes that others have. `life` is new each time. A machine
     * whose replicas have a log each needs this hook. */
    void (*lost)(struct machine *m, u64 life);
    /* An operator has accepted the loss of committed entries from before `term`. Appends the body of
     * a TICK that precedes all further writes and linearizable reads; empty: the state knows of this
     * loss. */
    void (*note)(const struct machine *m, u64 term, struct buf *tick_body);
    /* The same for a loss that writes have already followed: the TICK only records the term. A state
     * that begins to care about losses later must not take an old loss for new at an election. */
    void (*note_past)(const struct machine *m, u64 term, struct buf *tick_body);
};
