/* A keyspace of registers (consistency=linearizable leader=none): each key is agreed on by itself (src/algorithms/paxos), so no leader has to be there.
 *
 * The machine is what one replica promised and accepted, in a log of its own. It knows no command of clients but what a proposer asks:
 *
 *     register KEY ASK [STATE]     a write: PREPARE and ACCEPT. A read: READ
 *     register.reads READS         a read: the READs of several keys
 *
 * The runner is the proposer's: it runs clients' commands on the state of one register. */
#pragma once

#include "replica/machine/machine.h"
#include "algorithms/paxos/state.h"
#include "storage/store/store.h"

/* ---- machine.c ---- */

struct register_options {
    u32 keyspace_first; /* of the store, which is by key */
};
struct machine *registers_machine_new(struct store *store, const struct register_options *options);

struct register_stats {
    u64 rows;
    u64 passing; /* of these are deleted, end by themselves, or are a promise and no more */
    u64 floor;
    u64 epoch; /* of its members, as it was told; 0: it takes part in nothing yet */
    u64 lacks; /* not 0: it lost promises (replica/machine/salvage.h) */
};
bool registers_machine_stats(const struct machine *m,
                             struct register_stats *out); /* false: m is of another kind */

/* Registers whose time has come, in the next so many rows. `fn` only borrows each. */
enum register_past {
    REGISTER_ENDED = 1, /* its members have to agree that it is gone */
    REGISTER_GONE, /* no request that made it so may come again: they may forget it, all of them */
    REGISTER_BLANK /* somebody was promised a ballot, and never came: each may forget that by itself */
};
struct register_found {
    enum register_past is;
    str key;
    struct ballot ballot; /* that was accepted */
    u64 floor;            /* of a FORGET */
};
struct register_look {
    u64 now_us;
    u32 rows;
    void (*fn)(void *context, const struct register_found *found);
    void *context;
};
MUST_USE err registers_machine_find_past(struct machine *m, const struct register_look *wanted);

/* ---- ask.c: bytes between proposers and members, docs/formats/registers.md ---- */

struct rcbuf *register_entry(str key, const struct paxos_ask *ask); /* a reference */
MUST_USE err register_ask_decode(str bytes, struct paxos_ask *out); /* its state is apart */
/* Several READs in one request (level 3). The reply has len:u32 and `said` for at least the first
 * READ, and ends before it would exceed REGISTER_READS_REPLY_BYTES. */
#define REGISTER_READS             "register.reads"
#define REGISTER_READS_REPLY_BYTES (512 * KIB)
void register_reads_add(struct buf *reads, str key, struct ballot have);
struct rcbuf *register_reads_entry(u64 epoch, str reads); /* a reference */
struct register_reads {
    struct reader in;
    str key;
    struct paxos_ask ask;
};
struct register_reads register_reads_of(str argument);
bool register_reads_next(struct register_reads *r); /* false: at the end, or at a malformed READ */
void register_said_encode(const struct paxos_said *said, struct buf *out);
MUST_USE err register_said_decode(str bytes, struct paxos_said *out); /* borrowed */

/* ---- run.c ---- */

#define REGISTER_BYTES_MAX MIB /* of a text: each write carries all of it */

/* The one register that a request is about. False: there is none, and the refusal is replied. */
bool register_of(const struct entry *e, struct buf *key, struct buf *refusal);

struct redis_command;
bool register_offers(const struct redis_command *cmd); /* when it names one key */

struct runner;
struct runner *runner_new(void);
void runner_free(struct runner *r);
/* A new runner has the newest apply rules, as no other node repeats what a proposer runs. */
void runner_use_rules(struct runner *r, u8 apply_ver);

/* A COMMAND that register_of took, on the register's state. The reply is appended. True: it has changed the state, whose text is the
 * runner's until the next call. It runs now, and not at the state's own time: that never goes back, so locks would not end for as long as
 * clocks were once ahead. A key that has ended is a change, so nobody sees it again whose clock is behind. */
bool runner_run(struct runner *r, struct register_state *s, u64 now_us, const struct entry *e,
                struct buf *reply);
