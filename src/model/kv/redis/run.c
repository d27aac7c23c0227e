/* From an entry's body to its commands: a single one, or those of an EXEC. */
#include "model/kv/redis/subjects.h"
#include "security/auth/auth.h"
#include "model/kv/redis/call.h"
#include "model/kv/redis/context.h"
#include "model/kv/redis/covers.h"
#include "model/kv/redis/levels.h"
#include "model/kv/redis/locks.h"
#include "model/kv/redis/mirror.h"
#include "model/kv/redis/notices.h"
#include "model/kv/redis/origins.h"
#include "model/kv/redis/past.h"
#include "model/kv/redis/remote.h"
#include "model/kv/redis/rights_question.h"
#include "model/kv/redis/stopped.h"
#include "model/kv/redis/subscriptions.h"
#include "model/kv/redis/view_guard.h"
#include "model/kv/state.h"
#include "replica/machine/parcel.h"

#include "base/assert.h"
#include "base/mutant.h"

#define SHORT_ARGS 100 /* of a command that looks at each once */

/* Those of strings, and most about whole keys, know what they cost before they change anything. */
bool kv_may_stop_halfway(const struct redis_command *cmd)
{
    if (!(cmd->flags & CMD_WRITE)) return false;
    u32 knowing = ACL_STRING | ACL_BITMAP | ACL_HYPERLOGLOG | ACL_KEYSPACE;
    return !(cmd->categories & knowing) || cmd->flags & CMD_HALFWAY;
}

static void run_handler(struct kv_call *c)
{
    struct view *v = c->view;
    size_t before = c->w.out->len;
    bool halfway = kv_may_stop_halfway(c->command);
    struct view_marks before_it = v->marks;
    u64 mark = halfway ? view_mark(v) : 0;

    c->command->run(c);
    if (LIKELY(!v->spent)) {
        if (UNLIKELY(v->kv->notes.len)) notices_tell(c);
        if (halfway && before_it.on) view_unmark(v, &before_it);
        return;
    }
    if (halfway) view_back(v, mark);
    buf_clear(&v->kv->notes);
    buf_truncate(c->w.out, before);
    if (v->is_short)
        v->is_long = true;
    else
        kv_reply_too_many_steps(c);
    v->spent = false;
}

const struct redis_command *kv_command_named(struct kv_machine *m, str name)
{
    if (!m->last || !str_is_word(name, m->last->name)) m->last = command_find(&kv_commands, name);
    return m->last;
}

str kv_first_word(const struct entry *e)
{
    struct reader r = reader_of(e->body);

    reader_str(&r, 1 + 4); /* database, number of arguments */
    return reader_str(&r, reader_u32(&r));
}

bool kv_answers_as(const struct kv_call *c, u16 version)
{
    return c->context && c->context->version >= version;
}

/* `is_alone`: the command is no part of an EXEC. */
static void run_with_rights(struct kv_call *c, str rights, bool is_alone)
{
    struct command_context context = command_context_of(rights);
    struct auth_user *asker = context.rules.len ? auth_user_of_lines(context.rules) : NULL;

    c->asker = asker;
    c->context = context.version ? &context : NULL;
    if (is_alone) c->rights = context.rules;
    kv_run(c);
    c->asker = NULL;
    c->context = NULL;
    auth_user_free(asker);
}

/* Sends what the request's scripts have noted with the reply, which begins at `from`. */
static void attach_notes(struct kv_call *c, size_t from)
{
    struct kv_machine *m = c->machine;
    struct buf notes = {0};

    if (LIKELY(!c->has_notes && !c->has_unlisted_keys)) return;
    if (c->has_notes) buf_append_str(&notes, buf_str(&m->script_notes));
    if (c->has_unlisted_keys) parcel_put(&notes, &(struct parcel_message){.kind = PARCEL_KEYS_UNLISTED});
    c->has_notes = c->has_unlisted_keys = false;
    size_t bytes = c->w.out->len - from;
    if (bytes && !kv_reply_is_stop(str_from(buf_bytes(c->w.out) + from, bytes))) {
        if (c->view->applying)
            buf_append_str(&m->messages, buf_str(&notes));
        else
            parcel_close(c->w.out, from, buf_str(&notes));
    }
    buf_done(&notes);
}

bool kv_may_see(const struct kv_call *c, str key, u8 access)
{
    struct auth_key k = {key, access};

    if (LIKELY(!c->asker)) return true;
    if (!access || c->view->old_rules) return auth_may_see(c->asker, (str){0}, &k);
    /* A value needs the command and the key in the same set of rules. */
    struct auth_request r = {.command = str_of(c->command->name),
                             .categories = command_categories(c->command),
                             .argv = c->argv,
                             .argc = c->argc};
    return auth_may_see_by(c->asker, &r, &k);
}

/* False: a full subscription forbids the command, and the error is written. */
static bool begin_recording(struct kv_call *c)
{
    const struct feed_subscription *full = subscriptions_refuse(c, c->command);

    c->machine->kv->images->event = c->command->name;
    if (full) subscription_reply_full(c, full);
    return !full;
}

static void run_recorded(struct kv_call *c)
{
    if (!c->machine->kv->images || !c->view->applying || begin_recording(c)) run_handler(c);
}

static bool runs_remotely(struct kv_call *c)
{
    struct kv_remote *remote = c->machine->remote;

    return UNLIKELY(remote != NULL) && c->by_script && remote->call(remote, c);
}

/* Find the row, check arity, run the handler. */
void kv_run(struct kv_call *c)
{
    bool old_rules = c->view->old_rules;
    const struct redis_command *cmd = kv_command_named(c->machine, c->argv[0]);
    const struct redis_command *sub = cmd && c->argc > 1 ? command_sub(cmd, c->argv[1]) : NULL;

    c->command = command_by_rules(sub, old_rules) ? sub : command_by_rules(cmd, old_rules);
    c->view->notes_uses = c->machine->kv->cache && c->command && !(c->command->flags & CMD_NO_USE);
    c->view->last_use = 0;
    c->events = NULL;
    if (!c->command)
        command_reply_unknown(&c->w, c->argv, c->argc);
    else if (c->command->flags & CMD_WRITE && !c->view->applying)
        c->view->failed = ERR_INVALID;
    else if (!command_takes_by_rules(c->command, c->argc, old_rules))
        command_reply_arity(&c->w, c->command);
    else if (UNLIKELY(c->machine->kv->past) && !kv_past_has(c->command))
        kv_reply_not_past(c);
    else if (!c->command->run)
        command_reply_unknown_sub(&c->w, c->command, c->argv[1]);
    else if (UNLIKELY(c->machine->kv->has_subjects || (c->has_subjects && c->by_script)) &&
             subjects_forbid(c->command, c->db, c->argv, c->argc))
        resp_error(&c->w, KV_SUBJECT_DB_IS_RESERVED);
    else if ((UNLIKELY(c->machine->kv->is_mirror) && mirror_refuses_command(c)) || runs_remotely(c))
        return;
    else if (UNLIKELY(c->machine->kv->origin != NULL))
        origin_run(c, run_recorded);
    else if (LIKELY(!c->machine->kv->images) || !c->view->applying || begin_recording(c))
        run_handler(c);
}

/* The commit of a prepared transaction is never refused. */
static bool meets_view_guard(const struct kv_call *c, bool uses_keys)
{
    return UNLIKELY(c->machine->is_guarded) && (!c->knows_view || (uses_keys && c->machine->lacks_changes)) && !c->told_ver &&
           !MUTANT(old_map_passes_view_guard);
}

err kv_run_command(struct kv_call *c, str body)
{
    struct reader r = reader_of(body);
    struct entry_command cmd;
    struct span span;

    err e = entry_decode_command(&r, &cmd);
    if (e) return e;
    if (reader_left(&r) || cmd.db >= KV_DATABASES) {
        entry_command_done(&cmd);
        return ERR_MALFORMED;
    }
    c->argv = cmd.argv;
    c->argc = cmd.argc;
    c->db = cmd.db;
    /* kv_covers has checked the span. */
    (void)kv_for_take(&c->argv, &c->argc, &span);
    if (meets_view_guard(c, true) && view_guard_refuses_command(c)) {
        entry_command_done(&cmd);
        return OK;
    }
    if (!view_charge(c->view, cmd.argc)) {
        c->view->is_long |= c->view->is_short;
        if (!c->view->is_short) kv_reply_too_many_steps(c);
    } else if (LIKELY(!cmd.rights.len)) {
        kv_run(c);
    } else {
        size_t from = c->w.out->len;
        run_with_rights(c, cmd.rights, true);
        attach_notes(c, from);
    }
    entry_command_done(&cmd);
    return c->view->failed;
}

/* ---- EXEC: watches first, then the commands without a break ---- */

struct measured {
    u64 args; /* in all */
    bool writes, has_keys, may_be_long, is_fenced;
    bool changes_functions, checks_reads, advances_cursor;
};

/* One pass over the body before anything is changed: is it well-formed, and what is in it? */
static err measure(str body, struct measured *m)
{
    struct reader r = reader_of(body);
    struct entry_command cmd;

    *m = (struct measured){0};
    for (u32 watches = reader_u32(&r); watches && !r.bad; watches--) {
        if (reader_u8(&r) >= KV_DATABASES || reader_u8(&r) > 1) return ERR_MALFORMED;
        reader_u64(&r);
        reader_str(&r, reader_u32(&r));
    }
    for (u32 count = reader_u32(&r); count && !r.bad; count--) {
        err e = entry_decode_command(&r, &cmd);
        if (e) return e;
        bool known_db = cmd.db < KV_DATABASES;
        const struct redis_command *row = command_of(&kv_commands, cmd.argv, cmd.argc);
        m->args += cmd.argc;
        m->writes |= row && row->flags & CMD_WRITE;
        m->has_keys |= row && command_has_keys(row);
        m->changes_functions |= row && command_changes_functions(row);
        m->checks_reads |= row && row->run == cmd_q_txn_saw;
        m->advances_cursor |= row && row->run == cmd_q_consumer_advance;
        m->is_fenced |= row && row->run == cmd_fence;
        m->may_be_long |= row && kv_may_stop_halfway(row) &&
                          (!(row->flags & CMD_FAST) || cmd.argc > SHORT_ARGS);
        entry_command_done(&cmd);
        if (!known_db) return ERR_MALFORMED;
    }
    return reader_end(&r);
}

static bool watches_hold(struct view *v, struct reader *r)
{
    bool hold = true;

    for (u32 watches = reader_u32(r); watches; watches--) {
        u8 db = reader_u8(r);
        bool exists = reader_u8(r);
        u64 ver = reader_u64(r);
        str key = reader_str(r, reader_u32(r));
        if (hold) hold = view_watch_holds(v, db, exists, ver, key);
    }
    return hold;
}

static void run_next(struct kv_call *c, struct reader *r)
{
    struct entry_command cmd;
    struct span span;

    err e = entry_decode_command(r, &cmd);
    assert(e == OK);
    c->argv = cmd.argv;
    c->argc = cmd.argc;
    c->db = cmd.db;
    (void)kv_for_take(&c->argv, &c->argc, &span); /* of a PREPARE with TXN_WHOLE */
    if (!view_charge(c->view, 0))
        kv_reply_too_many_steps(c);
    else if (LIKELY(!cmd.rights.len))
        kv_run(c);
    else
        run_with_rights(c, cmd.rights, false);
    entry_command_done(&cmd);
    c->machine->nth++;
}

/* The commands of an EXEC, and their array. False: `stops`, which may be NULL, held for the reply of
 * one of them, and that error is the whole reply. */
static bool run_all(struct kv_call *c, struct reader *r, u32 count, bool (*stops)(str reply))
{
    struct view *v = c->view;
    size_t start = c->w.out->len, max = kv_reply_bytes_max(c->machine->kv);

    resp_array(&c->w, count);
    for (; count && !v->failed && !v->need_tick && !v->is_over; count--) {
        size_t before = c->w.out->len;
        run_next(c, r);
        c->last_reply = before;
        str reply = str_from(buf_bytes(c->w.out) + before, c->w.out->len - before);
        if (stops && UNLIKELY(stops(reply))) {
            kv_reply_stop(&c->w, start, before);
            return false;
        }
        if (c->w.out->len - start <= max) continue;
        buf_truncate(c->w.out, before);
        resp_errorf(&c->w,
                    "TOOBIG limit=command.reply-bytes the replies of this transaction have "
                    "more than %zu bytes; this "
                    "command was done and its reply dropped",
                    max);
    }
    return true;
}

static bool is_error(str reply) { return reply.len && reply.at[0] == '-'; }

/* The undo log covers keys, but not functions. Scripts that were cached stay cached. A consumer's
 * cursor advances only if all of its effects succeed. */
static void run_all_or_none(struct kv_call *c, struct reader *r, u32 count,
                            const struct measured *has)
{
    bool changes_functions = has->changes_functions;
    bool needs_all = has->advances_cursor && !MUTANT(cursor_passes_failed_record);
    struct kv_machine *m = c->machine;
    struct kept functions = {0};
    size_t messages = m->messages.len;
    u64 mark = view_mark(c->view);

    if (changes_functions) kept_replace(&functions, &m->kept, 'f');
    if (!run_all(c, r, count, needs_all ? is_error : kv_reply_is_stop) || c->view->is_over) {
        view_back(c->view, mark);
        buf_truncate(&m->messages, messages);
        if (changes_functions) kept_replace(&m->kept, &functions, 'f');
    }
    kept_done(&functions);
}

/* Reads are of use one by one, but a script that needs other keys runs again with all of them. */
static bool stops_reads(str reply)
{
    enum kv_script_need need = kv_script_need_of(reply);

    return need == KV_NEEDS_OTHER_KEYS || need == KV_NEEDS_LOCKED_KEY ||
           kv_reply_is_error(reply, KV_ORIGIN_ERROR) || kv_reply_is_error(reply, KV_SCRIPT_ASKS);
}

err kv_run_exec(struct kv_call *c, str body)
{
    struct reader r = reader_of(body);
    struct measured m;

    err e = measure(body, &m);
    if (e) return e;
    if (m.writes && !c->view->applying) return ERR_INVALID;
    if (meets_view_guard(c, m.has_keys) && !(m.writes && c->machine->kv->is_mirror)) {
        resp_error(&c->w, view_guard_refusal(c->machine));
        return OK;
    }
    if (c->view->is_short && m.may_be_long) { /* it begins anew as a long entry */
        c->view->is_long = true;
        return OK;
    }
    if (c->view->is_short) {
        c->view->is_short = false;
        c->view->steps_max = kv_options(c->machine->kv)->step_budget;
    }
    if (!watches_hold(c->view, &r)) {
        resp_null_array(&c->w);
        return c->view->failed;
    }
    /* All or nothing: what is too long is refused before it begins. */
    if (!view_charge(c->view, m.args)) {
        kv_reply_too_many_steps(c);
        return OK;
    }
    u32 count = reader_u32(&r);
    /* What held when the client was told of it holds: since then the lock's time may be over. */
    if (m.is_fenced && !c->told_ver && !locks_hold(c, r, count)) return c->view->failed;
    c->locks_held = m.is_fenced;
    size_t from = c->w.out->len;
    /* A commit never stops: its PREPARE has passed every limit. */
    if (c->view->old_rules || c->told_ver || MUTANT(exec_keeps_half_at_a_limit))
        (void)run_all(c, &r, count, NULL);
    else if (m.writes || m.checks_reads || c->rehearsal) /* another participant may write */
        run_all_or_none(c, &r, count, &m);
    else
        (void)run_all(c, &r, count, stops_reads);
    attach_notes(c, from);
    return c->view->failed;
}

void kv_call_end(struct kv_call *c)
{
    view_end(c->view);
    if (UNLIKELY(c->machine->scratch.cap > MIB)) buf_done(&c->machine->scratch);
}
