/* A command at work: what its handler is given, and what handlers share. */
#pragma once

#include "model/kv/redis/changes.h"
#include "model/kv/redis/claims.h"
#include "model/kv/redis/command.h"
#include "model/kv/kept.h"
#include "model/kv/redis/machine.h"
#include "model/kv/value.h"
#include "model/kv/view.h"
#include "wire/resp/resp.h"

struct auth_user;
struct command_context;
struct kv_remote;
struct rehearsal;
struct search_indexes;
struct feed_subscriptions;

/* A keyspace's rows, and what its commands keep between two turns. */
struct kv_machine {
    struct machine base;
    struct kv *kv;                    /* owned */
    const struct redis_command *last; /* the one that ran last: most often the next one too */
    struct long_read *long_read;      /* the latest; NULL: there was none yet */
    struct long_entry *long_entry;    /* one is applied; NULL: none takes longer than a turn */
    struct list aside;                /* those that go on beside writes */
    u32 aside_count;
    u64 aside_latest;
    /* A value under construction, or elements of a reply whose count comes first. */
    struct buf scratch;
    struct buf messages;     /* that scripts of the entry being applied publish: machine/parcel.h */
    struct buf script_notes; /* for the frontend, by the latest request with a script: context.h */
    u32 nth;                 /* of its commands, the one at work */
    struct kept kept;        /* the bodies of scripts */
    struct changes changes;  /* for who follows them */
    struct feed_subscriptions *subscriptions; /* subscriptions.h; NULL: none yet */
    struct kept cursors;                      /* cursors.h */
    struct kept private_rows;                 /* private_rows.h */
    bool is_guarded, lacks_changes;           /* view_guard.h */
    u64 flushed_us;                           /* kv_machine_flushed_us; no part of the state */
    bool has_purged;                          /* by the latest entry: subjects.c */
    struct claims claims;                     /* of a leader; no part of the state */
    struct search_indexes *indexes;           /* search.h; NULL: outside a serving node */
    struct script_engine **engine; /* the pool for scripts: a shared one, or own_engine */
    struct script_engine *own_engine;
    const char *value_limit; /* of a scratch keyspace: what errors say in place of --value-max */
    str contract_caller;     /* of a scratch keyspace: scratch_set_caller */
    bool reads_by_old_rules; /* of a scratch keyspace whose reads decide what a log's entry does */
    bool script_read;        /* the latest request had one that called a command that reads */
    const struct kv_script_watch *watch; /* NULL: nobody looks */
    struct kv_remote *remote;            /* remote.h; NULL: all values are here */
    u64 reader_now_us, reads;            /* seen by mutants alone */
};

static inline struct kv_machine *kv_machine_of(const struct machine *m)
{
    return CONTAINER_OF(m, struct kv_machine, base);
}

struct kv_call {
    struct kv_machine *machine;
    struct view *view;
    const struct redis_command *command;
    const str *argv;
    u32 argc;
    u8 db;
    bool by_script;
    bool has_notes;              /* machine->script_notes are this request's */
    bool has_unlisted_keys;      /* PARCEL_KEYS_UNLISTED is due */
    u64 told_ver;                /* of the run that the client heard of, if it is another one */
    struct rehearsal *rehearsal; /* of a PREPARE's commands; else NULL */
    const char *events; /* set by a handler whose key events depend on what it did: notices.c */
    size_t last_reply;  /* where in w.out that of an EXEC's command before begins */
    bool locks_held;    /* of an EXEC, by all its FENCE commands */
    const struct auth_user *asker; /* NULL: who may do everything */
    str rights;                    /* the same in words, outside an EXEC; empty: everything */
    const struct command_context *context; /* NULL: the command has none */
    bool no_memory;                        /* a script is told so where it would write more */
    bool no_space;                         /* ENTRY_NO_SPACE */
    bool knows_view;                       /* ENTRY_KNOWS_VIEW */
    bool has_subjects;                     /* ENTRY_HAS_SUBJECTS */
    struct resp_writer w;
};

/* A call that runs `e` as its flags say, and replies into `out`. */
static inline struct kv_call kv_call_of(struct kv_machine *m, struct view *v, const struct entry *e,
                                        struct buf *out)
{
    return (struct kv_call){.machine = m,
                            .view = v,
                            .w = {out, e->flags & ENTRY_RESP3 ? 3 : 2},
                            .no_memory = e->flags & ENTRY_NO_MEMORY,
                            .no_space = e->flags & ENTRY_NO_SPACE,
                            .knows_view = e->flags & ENTRY_KNOWS_VIEW,
                            .has_subjects = e->flags & ENTRY_HAS_SUBJECTS};
}

/* The body of a COMMAND or EXEC entry. A reader that would write fails with ERR_INVALID;
 * ERR_MALFORMED comes before anything is changed. */
MUST_USE err kv_run_command(struct kv_call *c, str body);
MUST_USE err kv_run_exec(struct kv_call *c, str body);
void kv_call_end(struct kv_call *c);                                   /* its view, too */
MUST_USE err kv_apply_entry(struct kv_call *c, const struct entry *e); /* of any kind */
/* May a write run out of steps after its first change? */
bool kv_may_stop_halfway(const struct redis_command *cmd);
/* The command of c->argv, by its row. */
void kv_run(struct kv_call *c);
/* Whether the client's node answers as this version of Redis or a later one: context.h. */
bool kv_answers_as(const struct kv_call *c, u16 version);
/* May its asker know of such a key (access 0), or read it? */
bool kv_may_see(const struct kv_call *c, str key, u8 access);
/* The row of that name; NULL: there is none. Commands come in runs of the same one. */
const struct redis_command *kv_command_named(struct kv_machine *m, str name);
/* Of a COMMAND entry, without decoding it: its command, or KV_FOR. Empty: it is malformed. */
str kv_first_word(const struct entry *e);

/* ---- Arguments and common replies: arguments.c ---- */

/* str_is_word for an option of format level 3, which apply rules 1 do not know: levels.h. */
static inline bool kv_is_level_3_word(const struct kv_call *c, str arg, const char *word)
{
    return !c->view->old_rules && str_is_word(arg, word);
}

bool kv_get_i64(struct kv_call *c, str arg, i64 *out); /* replies on failure, as all of these */
/* An int: `problem` is the error's sentence, NULL for Redis's two usual ones. */
bool kv_get_int(struct kv_call *c, str arg, const char *problem, i32 *out);
bool kv_get_db(struct kv_call *c, str arg, u8 *out);
void kv_reply_ok(struct kv_call *c);
void kv_reply_syntax_error(struct kv_call *c);
void kv_reply_invalid_expire(struct kv_call *c);
/* Redis's error for a string, or a table of LCS, of so many `bytes`. Where only --value-max refuses
 * it and Redis would not, the text goes on to name that limit. */
void kv_reply_over_value_max(struct kv_call *c, const char *error, u64 bytes);
void kv_reply_wrong_type(struct kv_call *c);
/* Charge steps. False: an applied command takes too many. Return at once, in any state: whoever runs
 * the handler takes back what it did and replies. */
bool kv_charge(struct kv_call *c, u64 steps);
/* The same for an err of value.h or tree.h: `if (!kv_ok(c, e)) return;` */
bool kv_ok(struct kv_call *c, err e);
void kv_reply_too_many_steps(struct kv_call *c);

/* The longest reply: it must fit a frame between nodes (server/peers/) and a connection's
 * output. */
size_t kv_reply_bytes_max(const struct kv *kv);
/* The reply since `before`, a length of c->w.out, is no longer than that. False: an error is in its
 * place. */
bool kv_reply_fits(struct kv_call *c, size_t before);
/* So many bulk strings may be short enough. False: an error is replied, before any work. */
bool kv_reply_may_have(struct kv_call *c, u64 elements);
/* Elements whose count comes first, and is known now: what was replied since `before` is taken back
 * to machine->scratch. */
void kv_reply_set_aside(struct kv_call *c, size_t before);

/* The argument behind the pairs of MSETEX; 0: an error is replied. */
u32 kv_msetex_end_of_pairs(const str *argv, u32 argc, struct resp_writer *w);

/* The live string of argv[at]; *found is false for an absent key. False with an error reply for
 * another type. */
bool kv_find_string(struct kv_call *c, u32 at, struct kv_row *row, bool *found);

/* Open the value of a key, absent or of this type; value_close it. False with an error reply (or
 * with one to come) otherwise, and then there is nothing to close. */
bool kv_open(struct kv_call *c, str key, u8 type, struct value *x);

/* Nothing is at the key any more. False: return at once. */
bool kv_clear_key(struct kv_call *c, str key);

/* Milliseconds since 1970 to expire_us and back. What lies beyond u64 microseconds is the last
 * one. */
u64 expire_from_ms(i64 ms);
i64 expire_to_ms(u64 expire_us);
i64 kv_now_ms(const struct kv_call *c);

/* The expire_us of an argument. Relative times count from the entry's. */
enum kv_time_unit { KV_SECONDS, KV_MILLISECONDS };
bool kv_get_expiry(struct kv_call *c, str arg, enum kv_time_unit unit, bool relative,
                   u64 *expire_us);

/* ---- The machine's parts: apply.c, read.c ---- */

/* One committed COMMAND, EXEC or TICK entry as version `ver`, which grows from call to call. The
 * reply is appended to out, none for a TICK. Command errors are replies, also an unknown command.
 * An err is the store's or a malformed entry: the node stops. */
MUST_USE err kv_apply(struct machine *m, const struct entry *e, u64 ver, struct buf *out);

/* Read-only commands on the applied state at time now_us (unix microseconds, the reader's clock).
 *
 *   e           a COMMAND or EXEC that holds reads only; else ERR_INVALID
 *   *need_tick  the answer depends on a key whose expiry lies in (kv clock, now]: nothing was
 *               appended; propose a TICK of now and read again, with the same now, once it is
 *               applied. (With a later now more keys may have expired, and a walk might never
 *               end.) */
MUST_USE err kv_read(struct machine *m, const struct entry *e, u64 now_us, u64 seed,
                     struct buf *out, bool *need_tick);
bool kv_read_direct(struct machine *m, const struct entry *e, u64 now_us, u64 seed,
                    struct buf *out); /* machine.h */

/* ---- Entries that rest between two turns: long_entry.c ---- */

/* Of who may rest: the interpreter of scripts calls itself. What is not touched takes no memory. */
#define KV_STACK (16 * MIB)

/* Its first try was too short, and is taken back: `c` and its view are as they were before it. */
MUST_USE err kv_long_entry_begin(struct kv_call *c, const struct entry *e, struct buf *out);
MUST_USE err kv_long_entry_go_on(struct kv_machine *m, struct buf *out);
bool kv_works(const struct machine *m, struct machine_work *out);
void kv_work_allow(struct machine *m, u64 steps_max);
MUST_USE err kv_work_stop(struct machine *m, enum machine_stop why, struct buf *out);
bool kv_work_ask(struct machine *m, const struct entry *e, u64 ms, struct buf *out, bool *kills);

/* ---- Reads that rest between two turns: long_read.c ---- */

/* It continues a read that rests, or covers a whole partition. */
bool kv_read_needs_fiber(const struct kv_machine *m, const struct entry *e);
bool kv_may_be_long(struct kv_machine *m, const struct entry *e); /* the size of a value decides */
/* As kv_read, but *rests: it is not at its end, nothing was appended, and the next call goes on
 * whatever its arguments are. */
MUST_USE err kv_long_read(struct kv_machine *m, const struct entry *e, u64 now_us, u64 seed,
                          struct buf *out, bool *need_tick);
bool kv_read_goes_on(const struct machine *m);
bool kv_read_blocks_indexes(const struct kv_machine *m); /* from changing while it is suspended */
void kv_read_forget(struct machine *m);
u64 kv_read_set_aside(struct machine *m);
MUST_USE err kv_read_on(struct machine *m, u64 aside, struct buf *out, bool *need_tick,
                        bool *ended);
void kv_read_drop(struct machine *m, u64 aside);
/* The state is exchanged as a whole: no read goes on. */
void kv_reads_forget(struct kv_machine *m);
void kv_reads_free(struct kv_machine *m);

/* ---- The handlers ---- */

#define COMMAND(name, handler, ...) void handler(struct kv_call *c);
#define CONTAINER(...)
#include "model/kv/redis/commands.def"
