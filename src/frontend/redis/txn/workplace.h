/* Keys that a transaction uses, wherever they lie, and a place where its commands run on copies of them: that of optimistic
 * concurrency control (Kung and Robinson 1981). Nobody else sees what they do there. A key that was not copied is absent for
 * them, and noted: then what they did counts for nothing, and they run again when it is here, too. */
#pragma once

#include "base/buf.h"
#include "base/err.h"
#include "base/hash_table.h"
#include "frontend/redis/txn/remote_keys.h"
#include "runtime/env/sliced.h"

struct copy {
    struct hash_link in_table;
    u32 keyspace;
    u8 db;
    str key;      /* owned */
    bool is_here; /* it was looked for where it lies, and is copied if it exists */
    bool exists;
    u64 ver;            /* of the copy, before anything ran */
    bool may_be_remote; /* false: the next copier copies a value of any size */
    bool is_remote;     /* the latest copier did not copy the value */
    struct remote_key remote;
};

struct read_set { /* of a transaction */
    struct hash_table table;
    struct copy **all; /* as they were asked for */
    u32 count, cap;
    size_t logged_bytes; /* of the latest run's calls on remote keys */
    bool has_guess;      /* among their replies */
};

struct copy *read_set_find(const struct read_set *c, u32 keyspace, u8 db, str key); /* or NULL */
struct copy *read_set_want(struct read_set *c, u32 keyspace, u8 db, str key); /* adds a new one */
bool read_set_is_here(const struct read_set *c);                              /* all of it */
void read_set_done(struct read_set *c);

struct workplace; /* one transaction at a time, and nothing stays between two */

struct workplaces {      /* of a node */
    struct sliced tasks; /* by keyspace */
    size_t value_bytes_max;
    struct workplace *spare;
};
struct workplaces *workplaces_new(struct env *env, size_t value_bytes_max);
void workplaces_free(struct workplaces *set);

/* First of all; until workplace_leave `keys` is used. The scheduler may suspend any later call. */
struct workplace *workplace_enter(struct workplaces *set, struct meter_scheduler *scheduler,
                                  struct read_set *keys, u64 now_us, u64 seed);
void workplace_leave(struct workplace *w);

/* DUMP's and PEXPIRETIME's word; dump.at NULL: it does not exist. */
MUST_USE err workplace_put(struct workplace *w, struct copy *c, str dump, i64 ends_ms);
/* Scripts that are to be known, and functions: what SCRIPT SHOW and FUNCTION DUMP gave. */
MUST_USE err workplace_learn(struct workplace *w, u32 keyspace, str script);
MUST_USE err workplace_learn_functions(struct workplace *w, u32 keyspace, str dump);

/* The settings of the keyspace's origin for the next workplace_run. */
struct origin_settings;
void workplace_use_origin(struct workplace *w, u32 keyspace, const struct origin_settings *origin);

/* Commands as an EXEC has them. The reply is an EXEC's, perhaps behind messages (machine/parcel.h). */
MUST_USE err workplace_run(struct workplace *w, u32 keyspace, u32 stream_nodes, u8 flags,
                           str commands, u32 count, struct buf *reply);

bool workplace_has_undone_script(const struct workplace *w); /* since workplace_enter */

/* The command that makes the key what its copy has become, as in an entry. Nothing: it is as it was.
 * ERR_UNSUPPORTED: a script made a value that a cluster of this level cannot store. */
MUST_USE err workplace_change(struct workplace *w, const struct copy *c, u32 level,
                              struct buf *command);
