/* The operations of the workload, and the history that all clients share.
 *
 * Each of the four partitions has a register, a counter and two accounts. A register or an account
 * never gets the same value twice, so the checkers know which write a read saw. An account's value
 * is `BALANCE:WRITER.NUMBER`; a missing account has the balance 0, and all balances sum to 0. */
#pragma once

#include "base/prng.h"
#include "base/problem.h"
#include "cli/client/redis.h"
#include "verify/check/findings.h"
#include "verify/check/history.h"

#include <pthread.h>

enum { CHAOS_PARTITIONS = 4 };

enum chaos_operation {
    CHAOS_SET,
    CHAOS_INCREMENT,
    CHAOS_READ,
    CHAOS_TRANSFER,
    CHAOS_AUDIT,
    CHAOS_OPERATIONS,
};

struct chaos_log {
    pthread_mutex_t mutex; /* guards all else while clients run */
    struct history history;
    struct findings findings; /* audits with a wrong sum */
    u64 successes[CHAOS_OPERATIONS];
    u64 outcomes[HISTORY_UNKNOWN + 1]; /* a transaction counts once */
    u32 processes;
};

struct chaos_actor { /* one client */
    struct cli_redis redis;
    bool is_denied;         /* the node refused the login or a command, for lack of rights */
    struct problem problem; /* the latest */
    struct chaos_log *log;
    struct prng prng;
    bool reads_locally; /* and records the reads as linearizable, for --self-test */
    u32 number;         /* unique */
    u32 process;        /* in the history; 0: the next operation takes a new one */
    u64 sequence;
};

void chaos_log_init(struct chaos_log *log);
void chaos_log_done(struct chaos_log *log);

/* Each connects if necessary, runs one operation and records it. True: it has succeeded. */
bool chaos_write(struct chaos_actor *a, u32 partition, bool is_counter);
bool chaos_read(struct chaos_actor *a, u32 partition, bool is_counter);
bool chaos_transfer(struct chaos_actor *a);
bool chaos_audit(struct chaos_actor *a);

/* The longest time between `from` and `to` in which some partition acknowledged no write to its
 * register or counter. The history is in the order of the replies, as it was recorded. */
nanos chaos_longest_outage(const struct history *h, nanos from, nanos to);
