/* Reads that may take longer than a turn: they run on a stack of their own and rest after so many
 * steps. Whoever is next has the machine's buffers meanwhile, and the rows it has seen stay where they are. */
#include "model/kv/redis/call.h"

#include "base/assert.h"
#include "base/fiber.h"
#include "model/kv/history.h"
#include "model/kv/redis/covers.h"
#include "model/kv/redis/past.h"
#include "model/kv/redis/scripts.h"
#include "model/kv/state.h"
#include "replica/machine/long_reads.h"
#include "replica/machine/work_memory.h"
#include "storage/store/derived.h"
#include "storage/store/past_copies.h"

struct long_read {
    struct list link; /* in the machine's aside */
    u64 number, moment;
    u64 past; /* kv.past when the read began */
    struct past_copies copies;
    struct fiber *fiber;
    struct kv_machine *machine;
    struct kv_call call;
    struct view view;
    struct buf body, reply; /* its own: the request's do not stay */
    struct buf scratch, kept;
    struct work_memory memory;
    err failed;
    bool rests;
};

bool kv_read_needs_fiber(const struct kv_machine *m, const struct entry *e)
{
    if (m->long_read && m->long_read->rests) return true;
    return e->op == ENTRY_COMMAND && kv_options(m->kv)->walk_rows_max &&
           str_equal(kv_first_word(e), STR(KV_FOR));
}

bool kv_may_be_long(struct kv_machine *m, const struct entry *e)
{
    if (e->op != ENTRY_COMMAND || !kv_options(m->kv)->walk_rows_max) return false;
    const struct redis_command *cmd = kv_command_named(m, kv_first_word(e));
    if (!cmd || cmd->flags & CMD_FAST) return false;
    if (cmd->flags & CMD_CONTAINER) return !strcmp(cmd->name, "object"); /* for DIGEST */
    return !(cmd->categories & ACL_SCRIPTING);
}

static void run(void *context)
{
    struct long_read *l = context;

    l->failed = kv_run_command(&l->call, buf_str(&l->body));
    kv_call_end(&l->call);
    if (l->past) past_copies_done(&l->copies);
}

static void swap(struct buf *a, struct buf *b)
{
    struct buf kept = *a;

    *a = *b;
    *b = kept;
}

static void exchange(struct long_read *l)
{
    swap(&l->scratch, &l->machine->scratch);
    swap(&l->kept, &l->machine->kv->kept);
}

static void rest(struct view *v)
{
    struct long_read *l = CONTAINER_OF(v, struct long_read, view);

    struct mem_arena *overflow = store_overflow_to(v->kv->store, NULL);
    l->rests = true;
    fiber_pause(l->fiber);
    (void)store_overflow_to(v->kv->store, overflow);
    l->rests = false;
    v->rest_at = v->steps + kv_options(l->machine->kv)->walk_rows_max;
}

static void resume(struct long_read *l)
{
    struct store *store = l->machine->kv->store;

    exchange(l);
    if (l->moment) store_at(store, l->moment);
    store_copy_past_to(store, &l->copies);
    fiber_resume(l->fiber);
    store_copy_past_to(store, NULL);
    if (l->moment) store_at(store, 0);
    exchange(l);
}

/* Its frames own memory, so it comes to its end: everything fails from now on. */
static void cancel(struct long_read *l)
{
    if (!l->rests) return;
    l->view.failed = ERR_CANCELLED;
    l->view.rest = NULL;
    resume(l);
    machine_count_work(&l->machine->base, &l->memory, 0);
    assert(!l->rests);
}

static void go_on(struct long_read *l)
{
    struct machine *m = &l->machine->base;

    resume(l);
    /* A finished reply is copied on its way to the client. */
    u64 bytes = l->view.held_bytes + 2 * l->reply.len + l->scratch.len +
                mem_arena_used(&l->copies.arena);
    machine_count_work(m, &l->memory, l->rests ? bytes : 0);
    if (LIKELY(!work_memory_refuses(m->work_budget, &l->memory))) return;
    cancel(l);
    l->failed = OK;
    l->view.need_tick = false;
    buf_done(&l->reply);
    work_memory_reply_refusal(&l->reply);
}

static struct long_read *begin(struct kv_machine *m, const struct entry *e, u64 now_us, u64 seed)
{
    if (!m->long_read) {
        m->long_read = mem_zalloc(sizeof *m->long_read);
        m->long_read->fiber = fiber_new(KV_STACK);
        m->long_read->machine = m;
    }
    struct long_read *l = m->long_read;
    struct derived_owner *indexes = store_derived(m->kv->store);
    if (indexes) indexes->has_query = false;
    buf_clear(&l->body);
    buf_append_str(&l->body, e->body);
    buf_clear(&l->reply);
    l->call = kv_call_of(m, &l->view, e, &l->reply);
    view_begin_read(&l->view, m->kv, now_us, seed);
    l->view.old_rules = m->reads_by_old_rules;
    l->view.hides_expired = e->flags & ENTRY_HIDES_EXPIRED;
    l->view.rest = rest;
    l->view.rest_at = kv_options(m->kv)->walk_rows_max;
    l->past = m->kv->past;
    l->view.scans = l->past && kv_history_is_damaged(m->kv); /* met_damage serves one reader */
    fiber_begin(l->fiber, run, l);
    return l;
}

/* At its end: its reply, if it has one. */
static err finish(struct long_read *l, struct buf *out, bool *need_tick)
{
    *need_tick = !l->failed && l->view.need_tick;
    if (!l->failed && !*need_tick) {
        if (out->len)
            buf_append_str(out, buf_str(&l->reply));
        else
            swap(out, &l->reply);
    }
    if (l->reply.cap > MIB) buf_done(&l->reply);
    if (l->body.cap > MIB) buf_done(&l->body);
    return l->failed;
}

err kv_long_read(struct kv_machine *m, const struct entry *e, u64 now_us, u64 seed, struct buf *out,
                 bool *need_tick)
{
    struct long_read *l = m->long_read;

    *need_tick = false;
    if (!l || !l->rests) l = begin(m, e, now_us, seed);
    go_on(l);
    store_hold(m->kv->store, l->rests);
    return l->rests ? OK : finish(l, out, need_tick);
}

bool kv_read_goes_on(const struct machine *m)
{
    const struct long_read *l = kv_machine_of(m)->long_read;

    return l && l->rests;
}

bool kv_read_blocks_indexes(const struct kv_machine *m)
{
    return kv_read_goes_on(&m->base) && !m->long_read->view.lets_indexes_change;
}

void kv_read_forget(struct machine *m)
{
    struct long_read *l = kv_machine_of(m)->long_read;

    if (!l || !l->rests) return;
    cancel(l);
    store_hold(kv_machine_of(m)->kv->store, false);
}

static void free_read(struct long_read *l)
{
    fiber_free(l->fiber);
    buf_done(&l->body);
    buf_done(&l->reply);
    buf_done(&l->scratch);
    buf_done(&l->kept);
    mem_free(l);
}

/* ---- beside writes ---- */

u64 kv_read_set_aside(struct machine *base)
{
    struct kv_machine *m = kv_machine_of(base);
    struct long_read *l = m->long_read;

    if (l->view.scans || m->aside_count == MACHINE_ASIDE_MAX) return 0;
    l->moment = store_moment(m->kv->store);
    if (!l->moment) return 0;
    store_hold(m->kv->store, false); /* the moment does */
    m->long_read = NULL;
    list_push(&m->aside, &l->link);
    m->aside_count++;
    return l->number = ++m->aside_latest;
}

static struct long_read *find_aside(struct kv_machine *m, u64 number)
{
    LIST_EACH(at, &m->aside)
    {
        struct long_read *l = CONTAINER_OF(at, struct long_read, link);
        if (l->number == number) return l;
    }
    return NULL;
}

/* It is at its end. */
static void end_aside(struct kv_machine *m, struct long_read *l)
{
    store_moment_end(m->kv->store);
    list_remove(&l->link);
    m->aside_count--;
    free_read(l);
}

/* False: the history no longer has the read's moment. */
static bool go_on_in_history(struct long_read *l)
{
    struct kv *kv = l->machine->kv;

    if (kv_history_is_damaged(kv) ||
        history_enter(kv, l->past - hlc_from_us(kv->ahead_us)) != HISTORY_HAS_IT)
        return false;
    go_on(l);
    history_leave(kv);
    if (!l->rests && l->failed == ERR_CORRUPT) {
        l->failed = OK;
        buf_clear(&l->reply);
        kv_past_reply_damaged(&l->call.w);
    }
    return true;
}

err kv_read_on(struct machine *base, u64 aside, struct buf *out, bool *need_tick, bool *ended)
{
    struct kv_machine *m = kv_machine_of(base);
    struct long_read *l = find_aside(m, aside);

    *need_tick = *ended = false;
    if (!l) return ERR_STALE;
    if (!l->past) {
        go_on(l);
    } else if (!go_on_in_history(l)) {
        kv_read_drop(base, aside);
        return ERR_STALE;
    }
    *ended = !l->rests;
    if (l->rests) return OK;
    err failed = finish(l, out, need_tick);
    end_aside(m, l);
    return failed;
}

void kv_read_drop(struct machine *base, u64 aside)
{
    struct kv_machine *m = kv_machine_of(base);
    struct long_read *l = find_aside(m, aside);

    if (!l) return;
    cancel(l);
    end_aside(m, l);
}

void kv_reads_forget(struct kv_machine *m)
{
    kv_read_forget(&m->base);
    LIST_EACH_SAFE(at, &m->aside)
    {
        struct long_read *l = CONTAINER_OF(at, struct long_read, link);
        cancel(l);
        end_aside(m, l);
    }
}

void kv_reads_free(struct kv_machine *m)
{
    kv_reads_forget(m);
    if (m->long_read) free_read(m->long_read);
}
