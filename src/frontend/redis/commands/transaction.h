/* The transaction of a connection: commands gathered between MULTI and EXEC, and keys that are
 * watched. */
#pragma once

#include "base/buf.h"
#include "replica/machine/entry.h"
#include "wire/resp/resp.h"

struct call;
struct client;
struct lock_owner;
struct redis_command;
struct redis_door;
struct thinker;

enum { STEP_DATA = 'd', STEP_LOCAL = 'l', STEP_QUERY = 'q', STEP_RECORD = 'r' /* Q.TOPIC ADD */ };

struct transaction {
    bool open;  /* between MULTI and EXEC; otherwise only keys are watched */
    bool dirty; /* a command was refused: EXEC will be refused */
    bool writes, has_scripts, has_evalsha;
    bool publishes;        /* or subscribes */
    bool administers;      /* changes the node */
    u64 local_work;        /* queued_locals.c */
    u64 users_version;     /* access.h, when its first command was queued */
    u8 db;                 /* of the next queued command: SELECT may be queued */
    u32 admitted_keyspace; /* quotas.c: its quota refuses no further command of the transaction */
    struct buf admitted_topics; /* likewise: the keyspace of each topic that has a quota, u32 */
    u32 home; /* the connection's keyspace, while it queues commands for another one; 0: it never did */
    struct buf keyspaces; /* then: that of each command for one, u32 */
    u32 watch_count, command_count, local_count, record_count, query_count;
    struct buf watches;  /* watch.c: as in docs/formats/entry.md */
    struct buf commands; /* likewise */
    struct buf steps;    /* per queued command a STEP_ byte */
    struct buf locals; /* the door's own among them, queries and records, in the form of commands */
    struct buf numbers;      /* per queued command its redis_call_number, u16 */
    struct buf audited;      /* audit_commands.c: lines for the audit log, written at EXEC */
    size_t bytes;            /* of those seven; part of the door's room */
    struct thinker *thinker; /* owned: thinking.h; NULL: no Q.TXN */
    struct lock_owner
        *lock_owner;   /* a reference: locking.h; NULL: the transaction takes no locks */
    struct entry once; /* the session and seq of Q.SESSION ONCE; seq 0: none */
};

/* The connection's; it is made if there is none. */
struct transaction *redis_transaction_of(struct client *c);
/* Is there room for `more` bytes in the transaction, and in all of them? false: the error is
 * written. */
bool redis_transaction_has_room(struct client *c, size_t more, struct resp_writer *w);
/* Something was added to it. */
void redis_transaction_recount(struct redis_door *d, struct transaction *t);

bool redis_transaction_is_open(const struct client *c);
/* A command was refused while MULTI is open: EXEC will refuse, too. */
void redis_transaction_flag(struct client *c);
void redis_transaction_queue(struct call *call);
/* Q.SESSION ONCE is being queued (session.c). False: the error is written. */
bool redis_session_cover(struct call *call, struct resp_writer *w);
/* A command on keys, which may be queued, is the next of the transaction's. */
void redis_transaction_add(struct client *c, const struct redis_command *cmd, const str *argv,
                           u32 argc);
/* Queues a Q.TOPIC ADD and replies. */
void redis_transaction_queue_record(struct call *call);
/* Like redis_transaction_add, but in front of all others. Only for a transaction without commands of the connection. */
void redis_transaction_add_first(struct client *c, const struct redis_command *cmd, const str *argv,
                                 u32 argc);
bool redis_ends_transaction(const struct redis_command *cmd); /* EXEC and Q.TXN COMMIT */
void redis_transaction_drop(struct client *c);
u32 redis_transaction_length(const struct client *c); /* commands queued */
u8 redis_transaction_db(const struct client *c);      /* of the next command, queued or not */
u32 redis_transaction_watches(const struct client *c);
