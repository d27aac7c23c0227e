/* See prepare.h. */
#include "model/kv/redis/prepare.h"

#include "base/mutant.h"
#include "model/kv/redis/call.h"
#include "model/kv/redis/changes_rows.h"
#include "model/kv/redis/covers.h"
#include "model/kv/history.h"
#include "model/kv/redis/rehearsal.h"
#include "model/kv/redis/sort_pattern.h"
#include "model/kv/redis/subscriptions.h"
#include "model/kv/state.h"
#include "replica/machine/parcel.h"
#include "replica/machine/stream_nodes.h"

/* ---- commands and replies ---- */

static u8 traits_of(const struct redis_command *cmd, const struct entry_command *c)
{
    u8 traits = 0;

    if (cmd->flags & CMD_AS_SCRIPT) traits |= TXN_FINDS_KEYS;
    if (sort_reads_others(cmd, c->argv, c->argc) || cmd->run == cmd_q_scan)
        traits |= TXN_READS_UNLOCKED;
    if (sort_pattern_elsewhere(cmd, c->argv, c->argc).at) traits |= TXN_NOT_LOCAL;
    if (cmd->run == cmd_q_txn_saw) traits |= TXN_FOLLOWS; /* it checks the reply before it */
    return traits;
}

static err inspect(struct reader *r, struct txn_keys *keys, struct txn_command *out)
{
    struct entry_command c;

    err e = entry_decode_command(r, &c);
    if (e) return e;
    const struct redis_command *cmd = command_of(&kv_commands, c.argv, c.argc);
    *out = (struct txn_command){.db = c.db, .traits = cmd ? traits_of(cmd, &c) : 0};
    if (cmd) {
        struct key_walk k = command_keys(cmd, c.argv, c.argc);
        for (u32 at; command_next_key(&k, &at);)
            txn_keys_add(keys, (struct txn_key){c.argv[at], c.db, cmd->flags & CMD_WRITE});
    }
    entry_command_done(&c);
    return OK;
}

/* An EXEC replies with a null array when a watched key has changed. */
static u8 vote_of(str reply)
{
    if (reply.len < 2) return TXN_YES;
    if (reply.at[0] == '-') return TXN_REFUSED;
    return reply.at[0] == '_' || reply.at[1] == '-' ? TXN_WATCHED : TXN_YES;
}

static str replies_of(str reply)
{
    struct reader r = reader_of(reply);

    while (reader_left(&r) && reader_u8(&r) != '\n') { /* the length of the array */
    }
    return str_from(r.at, reader_left(&r));
}

static void bind_to_span(str command, const struct span *span, struct buf *out)
{
    struct reader r = reader_of(command);
    struct entry_command c;
    struct kv_for words;

    err bad = entry_decode_command(&r, &c);
    assert(!bad); /* the frontend wrote it */
    str *argv = mem_zalloc_array(KV_FOR_WORDS + (size_t)c.argc, sizeof *argv);
    kv_for_make(span, &words);
    mem_copy(argv, words.words, KV_FOR_WORDS * sizeof *argv);
    mem_copy(argv + KV_FOR_WORDS, c.argv, c.argc * sizeof *argv);
    entry_encode_command(c.db, argv, KV_FOR_WORDS + c.argc, out);
    mem_free(argv);
    entry_command_done(&c);
}

/* ---- whom others have to wait for ---- */

static bool is_about_all(const struct redis_command *cmd)
{
    static const char *const names[] = {"dbsize", "flushall",  "flushdb", "keys",  "q.feed|read",
                                        "q.scan", "randomkey", "scan",    "swapdb"};

    for (u32 i = 0; i < ARRAY_LEN(names); i++)
        if (!strcmp(cmd->name, names[i])) return true;
    if (cmd->run == cmd_q_subject_erase) return !MUTANT(erase_passes_locks);
    if (cmd->run == cmd_q_subject_keys || cmd->run == cmd_q_subject_status) return true;
    if (cmd->run == cmd_q_subject_purge) return true;
    if (cmd->run == cmd_q_subject_delete || cmd->run == cmd_q_subject_scan) return true;
    if (cmd->run == cmd_q_subject_follow || cmd->run == cmd_q_subject_remains) return true;
    if (cmd->run == cmd_q_consumer_spare || cmd->run == cmd_q_dataset_scan) return true;
    if (cmd->run == cmd_q_origin_configure || cmd->run == cmd_q_origin_counts) return true;
    if (cmd->run == cmd_q_feed_barrier) return !MUTANT(barrier_passes_prepared);
    return cmd->categories & ACL_SEARCH && !MUTANT(query_passes_prepared);
}

/* A write is logged once, so that nothing new is prepared for a while, and waits then. */
static bool waits_for_all(const struct kv *kv, const struct redis_command *cmd,
                          enum machine_asks asks, u64 *since)
{
    const struct list *first = kv->txns->prepared.next;

    if (cmd->flags & CMD_WRITE && asks == MACHINE_ADMITS && kv->clock >= kv->txns->drain_until)
        return false;
    if (!*since) *since = kv->applied_ver;
    return cmd->flags & CMD_WRITE ||
           CONTAINER_OF(first, const struct kv_prepared, link)->ver <= *since;
}

/* SORT reads keys that it does not name: it waits for what was prepared when it came. */
static bool sort_waits(const struct kv *kv, const struct redis_command *cmd, const str *argv,
                       u32 argc, u64 *since)
{
    if (LIKELY(!sort_reads_others(cmd, argv, argc))) return false;
    if (!*since) *since = kv->applied_ver;
    return CONTAINER_OF(kv->txns->prepared.next, const struct kv_prepared, link)->ver <= *since;
}

static bool command_waits(const struct kv *kv, const struct entry_command *c,
                          enum machine_asks asks, u64 *since)
{
    const str *argv = c->argv;
    u32 argc = c->argc;
    struct span span;

    (void)kv_for_take(&argv, &argc, &span);
    const struct redis_command *cmd = command_of(&kv_commands, argv, argc);
    if (!cmd) return false;
    /* The guard of a mirror changes how a prepared transaction would run. */
    bool freezes = cmd->run == cmd_q_consumer_guard && argc > 3 && str_is_word(argv[3], "mirror");
    if (is_about_all(cmd) || freezes || rehearsal_needs_functions(kv->txns, cmd))
        return waits_for_all(kv, cmd, asks, since);
    struct key_walk k = command_keys(cmd, argv, argc);
    for (u32 at; command_next_key(&k, &at);)
        if (kv_lock_holder(kv->txns, argv[at], cmd->flags & CMD_WRITE)) return true;
    return sort_waits(kv, cmd, argv, argc, since);
}

bool kv_command_waits_for_txn(const struct kv *kv, u8 db, const str *argv, u32 argc)
{
    struct entry_command c = {.db = db, .argv = (str *)(uintptr_t)argv, .argc = argc};
    u64 since = 0;

    return command_waits(kv, &c, MACHINE_APPLIES, &since);
}

static bool any_waits(const struct kv *kv, struct reader *r, u32 count, enum machine_asks asks,
                      u64 *since)
{
    bool waits = false;

    for (; count && !r->bad && !waits; count--) {
        struct entry_command c;
        if (entry_decode_command(r, &c)) return false;
        waits = command_waits(kv, &c, asks, since);
        entry_command_done(&c);
    }
    return waits;
}

static bool versions_wait(const struct kv *kv, struct reader *r)
{
    struct entry_command c;
    bool waits = false;

    if (entry_decode_command(r, &c)) return false;
    for (u32 i = 0; i < c.argc && !waits; i++) waits = kv_lock_holder(kv->txns, c.argv[i], false);
    entry_command_done(&c);
    return waits;
}

/* Whatever becomes of one that was prepared later holds only later. */
static bool any_by(const struct kv_txns *t, u64 hlc)
{
    LIST_EACH(at, &t->prepared)
    {
        if (CONTAINER_OF(at, const struct kv_prepared, link)->hlc <= hlc) return true;
    }
    return false;
}

bool kv_waits_for_txn(const struct kv *kv, const struct entry *e, enum machine_asks asks,
                      u64 *since)
{
    struct reader r = reader_of(e->body);
    u64 ever = UINT64_MAX;

    if (LIKELY(!kv_txns_hold(kv->txns)) || MUTANT(old_value_under_lock)) return false;
    if (UNLIKELY(e->flags & ENTRY_PAST)) {
        if (!any_by(kv->txns, e->hlc)) return false;
        since = &ever; /* whatever was prepared by that moment, before this came or behind it */
    }
    if (asks == MACHINE_VERSIONS) return versions_wait(kv, &r);
    if (e->op == ENTRY_COMMAND) return any_waits(kv, &r, 1, asks, since);
    if (e->op == ENTRY_PREPARE) return txn_prepare_waits(&kv_txn_model, kv->txns, e->body);
    if (e->op != ENTRY_EXEC) return false;
    for (u32 watches = reader_u32(&r); watches && !r.bad; watches--) {
        reader_str(&r, 1 + 1 + 8);
        if (kv_lock_holder(kv->txns, reader_str(&r, reader_u32(&r)), false)) return true;
    }
    u32 count = reader_u32(&r);
    return any_waits(kv, &r, count, asks, since);
}

/* ---- PREPARE ---- */

struct applying { /* the context of the participant's calls */
    struct kv_call *call;
    struct rehearsal rehearsal;
};

static bool exists(void *context, const struct txn_key *key)
{
    const struct applying *a = context;
    struct kv_row row;

    return view_find(a->call->view, key->db, key->name, &row);
}

/* The error of a command; empty: none failed. */
static str first_error(str replies)
{
    i64 count;
    str rest;

    if (!resp_take_number(replies, '*', &count, &rest)) return (str){0};
    while (rest.len) {
        str reply = str_from(rest.at, resp_value_length(rest));
        if (reply.len && reply.at[0] == '-') return reply;
        if (!reply.len) break;
        rest = str_from(rest.at + reply.len, rest.len - reply.len);
    }
    return (str){0};
}

/* Run the commands, and let nothing of it stay but the replies. */
static err rehearse(struct kv_call *c, str exec, u8 flags, u8 *vote)
{
    struct view *v = c->view;
    size_t before = c->w.out->len;
    u64 mark = view_mark(v);

    err e = kv_run_exec(c, exec);
    if (e) return e;
    view_back(v, mark);
    buf_clear(&v->kv->notes);
    str reply = str_from(buf_bytes(c->w.out) + before, c->w.out->len - before);
    *vote = vote_of(reply);
    str error = flags & TXN_ALL_RIGHT ? first_error(reply) : (str){0};
    if (error.len) {
        memmove(buf_bytes(c->w.out) + before, error.at, error.len);
        buf_truncate(c->w.out, before + error.len);
        *vote = TXN_REFUSED;
    }
    if (*vote == TXN_WATCHED) buf_truncate(c->w.out, before);
    return v->failed;
}

static void add_script_keys(const struct rehearsal *rehearsal, struct txn_keys *keys)
{
    struct reader used = reader_of(buf_str(&rehearsal->keys));
    struct txn_key key;

    while (rehearsal_next_key(&used, &key.db, &key.name, &key.writes)) txn_keys_add(keys, key);
}

/* Client-side caches drop the keys now, before any client can learn the outcome. */
static void invalidate(struct view *v, const struct txn_prepare *p, const struct txn_keys *keys)
{
    for (u32 i = 0; UNLIKELY(v->kv->feed != NULL) && i < keys->count; i++)
        if (keys->at[i].writes) view_tell_change(v, keys->at[i].name);
    if (p->flags & TXN_WHOLE) view_tell_change(v, (str){0}); /* of all keys */
}

/* What scripts publish travels in the vote, and the coordinator sends it if the transaction commits. */
static err try_run(void *context, const struct txn_prepare *p, struct txn_keys *keys,
                   struct buf *out, u8 *vote)
{
    struct applying *a = context;
    struct kv_call *c = a->call;
    struct buf *messages = &c->machine->messages;
    size_t before = out->len;

    a->rehearsal.prepare = p;
    c->rehearsal = &a->rehearsal;
    err failed = rehearse(c, p->exec, p->flags, vote);
    if (!failed && *vote == TXN_YES) {
        if (messages->len) parcel_close(out, before, buf_str(messages));
        add_script_keys(&a->rehearsal, keys);
        invalidate(c->view, p, keys);
    }
    c->rehearsal = NULL;
    buf_clear(messages);
    return failed;
}

/* ---- outcomes ---- */

/* The leader stamps a commit after the transaction's timestamp, unless history was switched on
 * while the commit was in the log. Later entries must not precede it in the history. */
static u64 commit_stamp(const struct view *v, u64 hlc)
{
    u64 stamp = kv_stamp(v->kv, hlc);
    return v->old_rules ? stamp : u64_min(stamp, v->kv->clock);
}

/* As PREPARE ran them, and now it stays, from the moment `hlc` on. */
static err carry_out(void *context, const struct kv_prepared *p, u64 hlc)
{
    struct kv_call *c = ((struct applying *)context)->call;
    struct view *v = c->view;
    size_t before = c->w.out->len;
    u64 steps_max = v->steps_max;

    v->old_rules = !(p->flags & KV_PREPARED_RULES_2);
    v->has_rules_3 = p->flags & KV_PREPARED_RULES_3;
    v->now_us = p->now_us;
    v->seed = p->seed;
    v->stream_nodes = v->old_rules ? 0 : stream_nodes_of(ENTRY_PREPARE, p->flags, p->seed);
    v->steps = v->settled = 0;
    /* Under rules 2 the commit does not delete expired fields that the PREPARE did, so its steps
     * may differ. */
    v->steps_max = v->old_rules ? steps_max : UINT64_MAX;
    c->w.proto = p->flags & ENTRY_RESP3 ? 3 : 2;
    c->no_memory = p->flags & ENTRY_NO_MEMORY;
    c->told_ver = p->ver;
    (void)view_mark(v); /* as there: steps are counted alike */
    struct feed_subscriptions *subscriptions = c->machine->subscriptions;
    if (subscriptions) subscriptions->is_committing = true;
    err e = kv_run_exec(c, p->body);
    if (subscriptions) subscriptions->is_committing = false;
    v->steps_max = steps_max;
    buf_truncate(c->w.out, before);
    buf_clear(&v->kv->notes);
    buf_clear(&c->machine->messages);
    if (!e && UNLIKELY(v->kv->has_history)) history_take(v, commit_stamp(v, hlc));
    if (!e && !v->old_rules && !MUTANT(feed_interleaves_transactions))
        changes_take_txn(c->machine, p, hlc);
    return e;
}

const struct txn_model kv_txn_model = {
    .inspect = inspect,
    .vote_of = vote_of,
    .replies_of = replies_of,
    .reply_length = resp_value_length,
    .bind_to_span = bind_to_span,
    .try_run = try_run,
    .commit = carry_out,
    .exists = exists,
};

err kv_apply_txn(struct kv_call *c, const struct entry *e)
{
    struct kv *kv = c->machine->kv;
    struct applying a = {.call = c};
    struct txn_participant participant = {.model = &kv_txn_model,
                                          .context = &a,
                                          .table = &kv->txns,
                                          .ver = c->view->ver,
                                          .clock = kv->clock,
                                          .ahead_us = kv->ahead_us};

    err failed = txn_participant_apply(&participant, e, c->w.out);
    buf_done(&a.rehearsal.keys);
    return failed;
}
