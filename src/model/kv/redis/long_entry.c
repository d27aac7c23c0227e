/* Entries that take longer than a turn: scripts, and commands over very many elements. Each is tried at once with few steps;
 * who needs more is taken back and begins anew on a stack of its own, where it rests after so many. Meanwhile nothing else is
 * asked of the keyspace, so what it has borrowed stays, and nobody sees what is half done.
 *
 * How many steps it may take in all is no replica's own affair: beyond the budget the log says so (part/work.c). Where that
 * ends it, all replicas are at the same step. */
#include "model/kv/redis/call.h"

#include "base/assert.h"
#include "base/fiber.h"
#include "model/kv/redis/covers.h"
#include "model/kv/redis/scripts.h"
#include "model/kv/state.h"

struct long_entry {
    struct fiber *fiber;
    struct kv_machine *machine;
    struct kv_call call;
    struct view view;
    struct entry entry; /* its body is the caller's */
    const char *what;   /* looked up once: it may have a million words */
    struct buf reply;
    u64 steps_max; /* in all, as far as is known */
    u64 mark;
    u64 kept_before; /* changes of the machine's scripts */
    bool rests;
    enum machine_stop why;
    err failed;
};

static bool more(struct view *v)
{
    struct long_entry *l = CONTAINER_OF(v, struct long_entry, view);

    do {
        if (v->is_over) return false;
        struct mem_arena *overflow = store_overflow_to(v->kv->store, NULL);
        l->rests = true;
        fiber_pause(l->fiber);
        (void)store_overflow_to(v->kv->store, overflow);
        l->rests = false;
    } while (v->steps > l->steps_max || v->is_over);
    /* The replica hears from its peers only between two pieces, and other tenants stretch each. */
    u64 piece = kv_options(l->machine->kv)->turn_steps;
    if (meter_uses_workers(view_meter(v))) piece = piece / 16 + 1;
    v->steps_max = u64_min(l->steps_max, v->steps + piece);
    return true;
}

/* Something of it stays when it is taken back, so all replicas have to stop at the same step. */
static bool leaves_traces(const struct long_entry *l)
{
    return l->view.settles || l->view.recuts || l->machine->kept.changes != l->kept_before;
}

static const char *what_works(const struct entry *e)
{
    struct reader r = reader_of(e->body);
    struct entry_command c;
    const char *what = "command";

    if (e->op != ENTRY_COMMAND || entry_decode_command(&r, &c))
        return "script"; /* an EXEC has one, most often */
    const struct redis_command *cmd = command_of(&kv_commands, c.argv, c.argc);
    if (cmd && cmd->categories & ACL_SCRIPTING)
        what = strncmp(cmd->name, "fcall", 5) ? "script" : "function";
    entry_command_done(&c);
    return what;
}

static void reply_stopped(struct long_entry *l)
{
    const char *left = l->view.settles
                           ? "what it did up to its last FLUSHALL, FLUSHDB or SWAPDB stays"
                           : "nothing was done";
    struct resp_writer *w = &l->call.w;

    buf_clear(&l->reply);
    if (l->why == MACHINE_KILLED)
        resp_errorf(w, "ERR Script killed by user with SCRIPT KILL... %s", left);
    else if (l->why == MACHINE_TOO_LONG)
        resp_errorf(w, "TOOBIG limit=command.time this takes longer than an entry may; %s", left);
    else
        resp_errorf(w,
                    "TOOBIG limit=partition.dirty-bytes this changes more than a node can hold "
                    "until it ends%s; %s",
                    l->view.old_rules ? "" : " (a third of --memory)", left);
}

static void run(void *context)
{
    struct long_entry *l = context;

    l->mark = view_mark(&l->view);
    l->failed = kv_apply_entry(&l->call, &l->entry);
    if (l->view.is_over) {
        view_back(&l->view, l->mark);
        if (!l->failed) l->failed = l->view.failed;
        changes_take(l->machine); /* of what stays */
        reply_stopped(l);
    }
    kv_call_end(&l->call);
}

static void end(struct long_entry *l)
{
    struct kv_machine *m = l->machine;

    m->long_entry = NULL;
    store_hold(m->kv->store, false);
    fiber_free(l->fiber);
    buf_done(&l->reply);
    mem_free(l);
}

err kv_long_entry_go_on(struct kv_machine *m, struct buf *out)
{
    struct long_entry *l = m->long_entry;

    fiber_resume(l->fiber);
    if (l->rests) return OK;
    err failed = l->failed;
    if (!failed) buf_append_str(out, buf_str(&l->reply));
    end(l);
    return failed;
}

err kv_long_entry_begin(struct kv_call *c, const struct entry *e, struct buf *out)
{
    struct kv_machine *m = c->machine;
    struct long_entry *l = m->long_entry = mem_zalloc(sizeof *l);

    l->machine = m;
    l->kept_before = m->kept.changes;
    l->entry = *e;
    l->what = what_works(e);
    l->view = *c->view;
    view_begin_again(&l->view);
    l->view.more = more;
    l->steps_max = kv_options(m->kv)->step_budget;
    l->view.steps_max = kv_options(m->kv)->turn_steps;
    l->call = kv_call_of(m, &l->view, e, &l->reply);
    if (l->view.old_rules) l->call.no_memory = false; /* apply rules 1 let a long script write */
    store_hold(m->kv->store, true);
    l->fiber = fiber_new(KV_STACK);
    fiber_begin(l->fiber, run, l);
    return kv_long_entry_go_on(m, out);
}

/* ---- what its partition decides ---- */

bool kv_works(const struct machine *m, struct machine_work *out)
{
    const struct long_entry *l = kv_machine_of(m)->long_entry;

    if (LIKELY(!l)) return false;
    *out = (struct machine_work){.what = l->what,
                                 .steps_max = l->steps_max,
                                 .slice = kv_options(l->machine->kv)->step_budget,
                                 .waits = l->view.steps > l->steps_max,
                                 .kept_bytes = l->machine->kv->undo.len +
                                               l->machine->kv->recorded.bytes.len,
                                 .heap_bytes = l->view.held_bytes,
                                 .settled = leaves_traces(l)};
    return true;
}

void kv_work_allow(struct machine *m, u64 steps_max)
{
    struct long_entry *l = kv_machine_of(m)->long_entry;

    l->steps_max = u64_max(l->steps_max, steps_max);
}

err kv_work_stop(struct machine *base, enum machine_stop why, struct buf *out)
{
    struct kv_machine *m = kv_machine_of(base);
    struct long_entry *l = m->long_entry;
    struct buf unwanted = {0};

    if (why == MACHINE_FORGET && l->view.settles) l->failed = ERR_STALE;
    l->view.is_over = true;
    l->why = why;
    struct view begun = l->view;
    bool leaves = leaves_traces(l);
    err failed = kv_long_entry_go_on(m, why == MACHINE_FORGET ? &unwanted : out);
    assert(!m->long_entry); /* who is over does not rest */
    buf_done(&unwanted);
    if (why != MACHINE_FORGET) return failed;
    view_unbegin(&begun);
    return failed ? failed : leaves ? ERR_STALE : OK;
}

/* ---- questions about it ---- */

static void reply_stats(const struct long_entry *l, u64 ms, struct resp_writer *w)
{
    struct kv_script_counts n = kv_count_scripts(&l->machine->base);
    struct reader r = reader_of(l->entry.body);
    struct entry_command c;
    bool is_one = l->entry.op == ENTRY_COMMAND && !entry_decode_command(&r, &c);

    resp_map(w, 2);
    resp_bulk_text(w, "running_script");
    resp_map(w, 3);
    resp_bulk_text(w, "name");
    resp_bulk(w, is_one && c.argc > 1 ? c.argv[1] : STR("exec"));
    resp_bulk_text(w, "command");
    resp_array(w, is_one ? c.argc : 1);
    for (u32 i = 0; is_one && i < c.argc; i++) resp_bulk(w, c.argv[i]);
    if (!is_one) resp_bulk_text(w, "exec");
    resp_bulk_text(w, "duration_ms");
    resp_integer(w, (i64)ms);
    kv_reply_engines(w, &n);
    if (is_one) entry_command_done(&c);
}

bool kv_work_ask(struct machine *base, const struct entry *e, u64 ms, struct buf *out, bool *kills)
{
    struct long_entry *l = kv_machine_of(base)->long_entry;
    struct resp_writer w = {out, e->flags & ENTRY_RESP3 ? 3 : 2};
    struct reader r = reader_of(e->body);
    struct entry_command c;
    const char *what = l->what;
    struct span span;

    *kills = false;
    if (e->op != ENTRY_COMMAND || entry_decode_command(&r, &c)) return false;
    const str *argv = c.argv;
    u32 argc = c.argc;
    (void)kv_for_take(&argv, &argc, &span);
    const struct redis_command *cmd = command_of(&kv_commands, argv, argc);
    entry_command_done(&c);
    if (!cmd || !(cmd->flags & CMD_ALLOW_BUSY)) return false;
    if (!strcmp(cmd->name, "function|stats")) {
        reply_stats(l, ms, &w);
        return true;
    }
    /* Each of the two names ends what it is called after; a transaction may have both. */
    bool is_function = !strcmp(cmd->name, "function|kill");
    *kills = l->entry.op == ENTRY_EXEC || !strcmp(what, is_function ? "function" : "script");
    if (!*kills && !strcmp(what, "command"))
        resp_error(&w, "NOTBUSY No scripts in execution right now.");
    else if (!*kills)
        resp_errorf(
            &w,
            "BUSY Redis is busy running a script. You can only call %s KILL or SHUTDOWN NOSAVE.",
            is_function ? "SCRIPT" : "FUNCTION");
    return true;
}
