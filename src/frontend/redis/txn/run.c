/* Transactions with a command whose keys lie in several partitions. Unless plan.c can do without, all their commands run
 * on this node, on copies of the keys (workplace.h). Then the partitions are told what these have become, by a second transaction that is void if
 * a key is not any more what was copied; then all of it begins anew.
 *
 * Where that has happened some times, the keys are locked before they are copied, and the second transaction gets these locks: it is
 * void only if somebody took this node for dead meanwhile.
 *
 * A script leaves large values where they are, and the second transaction has its commands on them: remote_keys.h. */
#include "frontend/redis/txn/run.h"

#include "frontend/redis/extension.h"
#include "model/core/definitions.h"
#include "model/kv/redis/call.h"
#include "model/kv/redis/stopped.h"
#include "model/script/script.h"
#include "replica/machine/parcel.h"

#define COPIES_MAX  65536
#define MANY_ROUNDS 32 /* of copying more keys */

void txn_run_free(struct txns *ts, struct txn_run *run)
{
    if (!run) return;
    txn_unlock(ts, &run->locks);
    plan_free(run->plan);
    txn_locks_done(&run->locks);
    read_set_done(&run->keys);
    buf_done(&run->watches);
    buf_done(&run->replies);
    buf_done(&run->messages);
    buf_done(&run->work.copies);
    mem_free(run);
}

/* ---- the transaction's commands ---- */

struct command_walk run_commands_of(const struct txn *t)
{
    return (struct command_walk){.r = reader_of(buf_str(&t->commands)), .left = t->command_count};
}

bool run_next_command(struct command_walk *w)
{
    if (w->row) entry_command_done(&w->c);
    w->row = NULL;
    if (!w->left) return false;
    w->left--;
    w->keyspace = reader_u32(&w->r);
    w->bytes = reader_str(&w->r, reader_u32(&w->r));
    struct reader r = reader_of(w->bytes);
    err bad = entry_decode_command(&r, &w->c);
    assert(!bad); /* a door wrote it */
    w->row = command_of(&kv_commands, w->c.argv, w->c.argc);
    assert(w->row);
    return true;
}

static void want_keys(struct txn *t)
{
    struct command_walk w = run_commands_of(t);
    u32 at;

    while (run_next_command(&w)) {
        /* A lock's token is the version of its entry, and a range has keys that are not known here. */
        run_of(t)->needs_partition |= w.row->run == cmd_q_lock || w.row->run == cmd_q_scan;
        struct key_walk k = command_keys(w.row, w.c.argv, w.c.argc);
        bool has_key = false, is_script = w.row->flags & CMD_AS_SCRIPT;
        run_of(t)->has_script |= is_script;
        for (; command_next_key(&k, &at); has_key = true) {
            meter_work(&t->meter, METER_ROW);
            struct copy *c = read_set_want(&run_of(t)->keys, w.keyspace, w.c.db, w.c.argv[at]);
            c->may_be_remote &= is_script;
        }
        if (!has_key && is_script) /* the first copy needs a partition to ask */
            read_set_want(&run_of(t)->keys, w.keyspace, w.c.db, STR(""));
    }
}

/* ---- copying ---- */

static void on_copied(void *context, const struct txn_result *r);

void run_add_command(struct txn *inner, u32 keyspace, u8 db, const str *argv, u32 argc)
{
    struct buf command = {0};

    entry_encode_command(db, argv, argc, &command);
    txn_add_command(inner, keyspace, buf_str(&command));
    buf_done(&command);
}

void run_add_guard(struct txn *inner, u32 keyspace, u8 db, str reply)
{
    struct script_sha sha;

    script_sha_of(reply, &sha);
    const str argv[] = {STR("q.txn"), STR("saw"), str_from(sha.text, SCRIPT_SHA_TEXT)};
    run_add_command(inner, keyspace, db, argv, ARRAY_LEN(argv));
}

static void pass_on_lock_wait(void *context)
{
    const struct txn *t = context;

    if (t->spec.on_lock_wait) t->spec.on_lock_wait(t->spec.context);
}

struct txn *run_new_inner(struct txn *t, const struct txn_spec *as,
                          void (*done)(void *context, const struct txn_result *r))
{
    struct txn_spec spec = *as;

    spec.by_quorum = t->spec.by_quorum;
    spec.entry_flags = t->spec.entry_flags & ENTRY_KNOWS_VIEW;
    spec.deadline = t->spec.deadline;
    spec.trace = t->spec.trace;
    spec.context = t;
    spec.done = done;
    spec.on_lock_wait = pass_on_lock_wait;
    struct txn *inner = redis_txn_new(t->txns, redis_txn_of(t)->workplaces, &spec, false);
    txn_inherit(inner, t);
    return inner;
}

static void make_copier(struct txn *t) { run_of(t)->copier = copier_new(t, on_copied); }

static void begin_copier(struct txn *t) { txn_begin(run_of(t)->copier); }

static void copy_keys(struct txn *t)
{
    const struct read_set *keys = &run_of(t)->keys;

    txn_in_slices(t, keys->count * sizeof(struct copy) + keys->logged_bytes, make_copier,
                  begin_copier);
}

static void try_run(struct txn *t)
{
    txn_unlock(t->txns, &run_of(t)->locks);
    remote_begin_attempt(&run_of(t)->keys);
    if (run_of(t)->plan)
        plan_try(t);
    else
        copy_keys(t);
}

static void on_keys_known(struct txn *t)
{
    if (run_of(t)->needs_partition) {
        txn_end(t, &(struct txn_result){.end = TXN_SPREAD});
        return;
    }
    if (!redis_txn_of(t)->is_apart) run_of(t)->plan = plan_new(t);
    try_run(t);
}

void txn_run(struct txn *t)
{
    if (run_of(t)) {
        try_run(t);
        return;
    }
    redis_txn_of(t)->run = mem_zalloc(sizeof(struct txn_run));
    run_of(t)->seed = env_random(t->txns->self->env);
    txn_in_slices(t, t->commands.len, want_keys, on_keys_known);
}

/* ---- running ---- */

/* Their places among all commands. */
static void take_messages(struct txn_run *run, str messages, u32 before)
{
    struct reader r = reader_of(messages);
    struct parcel_message m;

    while (parcel_next(&r, &m)) {
        m.command += before;
        parcel_put(&run->messages, &m);
    }
}

/* Those of one keyspace in a row; false: all of it is refused, and the replies are the error. */
static err run_some(struct txn *t, u32 keyspace, str commands, u32 count, u32 before, bool *done)
{
    struct txn_run *run = run_of(t);
    struct buf reply = {0};
    str messages;
    i64 many;

    u8 flags = t->spec.entry_flags | (run->no_memory ? ENTRY_NO_MEMORY : 0);
    const struct core *map = routes_map(t->txns->routes);
    const struct core_keyspace *k = map ? core_keyspace(map, keyspace) : NULL;
    u32 stream_nodes = k ? core_stream_nodes(k->settings) : 0;
    extension_prepare_txn(run_of(t)->work.place, map, keyspace);
    err e = workplace_run(run_of(t)->work.place, keyspace, stream_nodes, flags, commands, count,
                          &reply);
    if (!e) {
        str all = parcel_open(buf_str(&reply), &messages);
        *done = resp_take_number(all, '*', &many, &all) && many >= 0;
        if (!*done) buf_clear(&run->replies);
        buf_append_str(&run->replies, all);
        take_messages(run, messages, before);
    }
    buf_done(&reply);
    return e;
}

static err run_commands(struct txn *t, bool *done)
{
    struct command_walk w = run_commands_of(t);
    struct buf some = {0};
    u32 keyspace = 0, count = 0, before = 0;
    err e = OK;

    buf_clear(&run_of(t)->replies);
    buf_clear(&run_of(t)->messages);
    *done = true;
    while (run_next_command(&w)) {
        if (count && w.keyspace != keyspace && *done && !e) {
            e = run_some(t, keyspace, buf_str(&some), count, before, done);
            before += count;
            count = 0;
            buf_clear(&some);
        }
        keyspace = w.keyspace;
        buf_append_str(&some, w.bytes);
        count++;
    }
    if (*done && !e) e = run_some(t, keyspace, buf_str(&some), count, before, done);
    buf_done(&some);
    return e;
}

/* ---- writing ---- */

static void end_done(struct txn *t)
{
    txn_end(t, &(struct txn_result){.end = TXN_DONE,
                                    .replies = buf_str(&run_of(t)->replies),
                                    .messages = buf_str(&run_of(t)->messages)});
}

void run_add_watches(struct txn *inner, str watches)
{
    struct reader r = reader_of(watches);

    while (reader_left(&r)) {
        u32 keyspace = reader_u32(&r);
        txn_add_watch(inner, keyspace, reader_str(&r, reader_u32(&r)));
    }
}

/* Did the client's own watches hold? Then what was copied has changed. */
static void on_checked(void *context, const struct txn_result *r)
{
    struct txn *t = context;

    if (r->end == TXN_DONE)
        txn_sleep_and_try_again(t);
    else
        txn_end(t, r);
}

/* A value is written as a whole, which takes memory, also where the command takes something away. The first partition that has none
 * left says so; where each command may run all the same, they do that again, and what comes of it is written. */
static bool may_do_without_memory(struct txn *t, const struct txn_result *r)
{
    struct command_walk w = run_commands_of(t);
    bool may = r->end == TXN_FAILED && r->outcome.kind == OUTCOME_NO_MEMORY &&
               !run_of(t)->no_memory;

    while (run_next_command(&w)) may &= !(w.row->flags & CMD_DENYOOM);
    return may;
}

/* The changes run no script, so their only messages are write-throughs. */
static void add_origin_writes(struct txn *t, str messages)
{
    struct reader r = reader_of(messages);
    struct parcel_message m;

    while (parcel_next(&r, &m)) {
        m.command = t->command_count - 1;
        parcel_put(&run_of(t)->messages, &m);
    }
}

static void on_written(void *context, const struct txn_result *r)
{
    struct txn *t = context;

    txn_note_marks(t, r);
    txn_unlock(t->txns, &run_of(t)->locks);
    if (r->end == TXN_DONE) {
        add_origin_writes(t, r->messages);
        end_done(t);
    } else if (may_do_without_memory(t, r)) {
        run_of(t)->no_memory = true;
        txn_try_again(t, 0);
    } else if (r->end == TXN_DENIED && kv_reply_is_error(r->replies, KV_READ_CHANGED) &&
               remote_give_up(&run_of(t)->keys)) {
        txn_try_again(t, 0);
    } else if (r->end != TXN_CHANGED) {
        txn_end(t, r);
    } else if (t->watches.len) {
        struct txn *inner = run_new_inner(t, &(struct txn_spec){0}, on_checked);
        run_add_watches(inner, buf_str(&t->watches));
        txn_begin(inner);
    } else {
        txn_sleep_and_try_again(t);
    }
}

/* What tells the partitions; NULL: nothing has changed, and all of it was so when it was copied. */
static err make_changes(struct txn *t, struct txn **out)
{
    struct txn *inner = run_new_inner(t, &(struct txn_spec){.all_right = true}, on_written);
    u32 level = core_cluster(routes_map(t->txns->routes))->version;
    struct buf command = {0};
    err e = OK;

    inner->is_heir = run_of(t)->locks.count;
    inner->heir_of = run_of(t)->locks.id;
    inner->is_weighed = run_of(t)->no_memory;
    for (u32 i = 0; i < run_of(t)->keys.count && !e; i++) {
        const struct copy *c = run_of(t)->keys.all[i];
        buf_clear(&command);
        if (!c->is_remote) e = workplace_change(run_of(t)->work.place, c, level, &command);
        const str exists[] = {STR("exists"), c->key};
        if (!e && command.len)
            txn_add_command(inner, c->keyspace, buf_str(&command));
        else if (!e && inner->is_heir && !remote_has_writes(c)) /* is it locked still? */
            run_add_command(inner, c->keyspace, c->db, exists, ARRAY_LEN(exists));
    }
    buf_done(&command);
    for (struct command_walk w = run_commands_of(t); run_next_command(&w);)
        if (w.row->run == cmd_q_consumer_advance) txn_add_command(inner, w.keyspace, w.bytes);
    remote_add_writes(t, inner);
    run_add_watches(inner, buf_str(&t->watches));
    if (!MUTANT(copies_not_validated)) run_add_watches(inner, buf_str(&run_of(t)->watches));
    *out = inner;
    if (!e && (inner->command_count || t->watches.len)) return OK;
    txn_leave(inner);
    *out = NULL;
    return e;
}

static u64 time_us(const struct txn *t)
{
    const struct txns *ts = t->txns;
    u64 us = ts->calls.time_us(ts->calls.context);

    if (t->spec.past) return hlc_us(t->spec.past);
    for (u32 i = 0; i < t->mark_count; i++) us = u64_max(us, hlc_us(t->marks[i].hlc));
    return us;
}

/* ---- from one to the next ---- */

/* Empty: the commands may run again with more keys. */
static str why_no_more_keys(const struct txn *t)
{
    const struct self *self = t->txns->self;

    if (run_of(t)->keys.count > COPIES_MAX)
        return STR("-TOOBIG limit=txn.keys a script over several partitions uses at most 65536 "
                   "keys; nothing was done\r\n");
    if (run_of(t)->rounds >= MANY_ROUNDS &&
        self->now + self->config.request_timeout / 4 >= t->spec.deadline)
        return STR("-TOOBIG limit=txn.keys this script finds its keys in other partitions one at a "
                   "time, and ran out of time; pass them in KEYS; nothing was done\r\n");
    return STR("");
}

static enum run_next work_on_copies(struct txn *t, str replies, struct txn **inner, str *error)
{
    struct txn_run *run = run_of(t);
    bool done;

    err e = copier_take_replies(t, replies, error);
    if (!e && !error->len) e = run_commands(t, &done);
    if (!e && !error->len &&
        !remote_check_run(t, done && workplace_has_undone_script(run->work.place))) {
        *error = why_no_more_keys(t);
        return error->len ? END_REFUSED : COPY_MORE;
    }
    if (!e && !error->len && !done) *error = buf_str(&run->replies);
    if (!e && !error->len) e = make_changes(t, inner);
    if (e == ERR_UNSUPPORTED)
        *error = STR("-ERR this script's change to a stream needs level 3, and the cluster is at a "
                     "lower format level: run `quorate version raise`; nothing was done\r\n");
    else if (e)
        *error = STR("-TOOBIG limit=command.reply-bytes a value is too large to transfer to "
                     "another partition; nothing was done\r\n");
    return error->len ? END_REFUSED : *inner ? WRITE : END_DONE;
}

static void run_task(struct sliced_task *task, struct meter_scheduler *scheduler)
{
    struct txn_run *run = CONTAINER_OF(task, struct txn_run, work.task);

    run->work.inner = NULL;
    run->work.error = (str){0};
    run->work.place = workplace_enter(redis_txn_of(run->work.txn)->workplaces, scheduler,
                                      &run->keys, run->time_us, run->seed);
    run->work.next = work_on_copies(run->work.txn, buf_str(&run->work.copies), &run->work.inner,
                                    &run->work.error);
    workplace_leave(run->work.place);
}

static void on_task_done(struct sliced_task *task, bool is_cancelled)
{
    struct txn_run *run = CONTAINER_OF(task, struct txn_run, work.task);
    struct txn *t = run->work.txn;

    if (is_cancelled) return;
    if (run->work.next != END_REFUSED) buf_done(&run->work.copies);
    if (run->work.next != COPY_MORE) run->values_hash = 0;
    switch (run->work.next) {
    case END_DONE: end_done(t); break;
    case END_REFUSED:
        txn_end(t, &(struct txn_result){.end = TXN_DENIED, .replies = run->work.error});
        break;
    case WRITE: txn_begin(run->work.inner); break;
    case COPY_MORE:
        run->rounds++;
        copy_keys(t);
        break;
    }
}

static void on_copied(void *context, const struct txn_result *r)
{
    struct txn *t = context;
    struct txn_run *run = run_of(t);

    txn_note_marks(t, r);
    if (r->end == TXN_CHANGED) { /* while they were read: a try in vain, too */
        txn_try_again(t, 0);
        return;
    }
    /* A guessed call may have met a limit that the script does not meet. */
    if ((r->end == TXN_DENIED || r->end == TXN_TOO_BIG) && remote_give_up(&run->keys)) {
        txn_try_again(t, 0);
        return;
    }
    if (r->end != TXN_DONE) {
        txn_end(t, r);
        return;
    }
    buf_clear(&run->watches);
    buf_append_str(&run->watches, r->watches);
    /* A script that builds a name from the time, or from an id of XADD, must build it again. */
    u64 values_hash = copier_hash_values(run, r->replies);
    if (values_hash != run->values_hash) run->time_us = time_us(t);
    run->values_hash = values_hash;
    run->work.task = (struct sliced_task){.run = run_task, .done = on_task_done};
    run->work.txn = t;
    buf_append_str(&run->work.copies, r->replies);
    sliced_start(&redis_txn_of(t)->workplaces->tasks, t->keyspace, &run->work.task);
}
