/* See preempt.h. */
#include "replica/part/preempt.h"

#include "algorithms/raft/refortify.h"
#include "base/fiber.h"
#include "base/meter.h"
#include "replica/part/flow.h"
#include "replica/part/part_internal.h"
#include "runtime/env/owners.h"

#include <sched.h>
#include <stdatomic.h>

#define STACK_BYTES       (16 * MIB) /* only touched pages take memory */
#define SLICE_CONTENDED   (NANOS_MS / 4)
#define SLICE_ALONE       (2 * NANOS_MS)
#define SPARES_MAX        16 /* mmap and munmap wait for other threads, so the loop keeps some stacks */
#define INBOX_FRAME_BYTES (32 * MIB)

struct input {
    enum {
        INPUT_DROPPED,
        INPUT_REQUEST,
        INPUT_REFUSED,
        INPUT_FRAME,
        INPUT_JOB,
        INPUT_CALL,
        INPUT_SUPPORT,
        INPUT_LOSS
    } kind;
    union {
        struct part_request request;
        struct env_job *job;
        struct {
            void (*call)(void *context, u64 part);
            void *context;
        };
        struct {
            node_id from;
            bool restarted;
            struct frame frame;
            struct rcbuf *body;
        };
    };
};

struct preemption { /* of one turn at a time */
    struct meter_scheduler scheduler;
    struct fiber *fiber;
    struct preemption *next_spare;
    struct part *part; /* NULL: the fiber ends */
    struct meter *meter;
    err (*turn)(struct part *p, bool *more);
    err result;
    bool more, is_cancelled, is_contended, awaits_read;
    nanos began, slice_began;
    nanos finish_until; /* not 0: a caller waits for the end of the turn */
    i64 period, slice_units;
    struct fifo inbox; /* struct input */
    size_t request_bytes, frame_bytes;
    u32 losses; /* in the inbox */
};

struct blocking_read {
    struct env_job job;
    void (*run)(void *context);
    void *context;
    atomic_bool is_claimed, is_done;
};

/* ---- Inside the turn ---- */

static void suspend(struct preemption *t)
{
    t->part->preempt.defers = t->meter->is_suspended = true;
    t->part->preempt.suspensions++;
    t->meter->left = -1;
    fiber_pause(t->fiber);
    t->meter->is_suspended = false;
}

static bool slice_has_ended(const struct preemption *t)
{
    struct env *env = t->part->env;
    nanos slice = t->is_contended ? SLICE_CONTENDED : SLICE_ALONE;

    if (t->finish_until) return env_mono(env) >= t->finish_until;
    if (env->slice_units) return (u64)t->slice_units >= slice / SLICE_CONTENDED * env->slice_units;
    return env_mono(env) - t->slice_began >= slice;
}

static void check(struct meter_scheduler *s)
{
    struct preemption *t = CONTAINER_OF(s, struct preemption, scheduler);

    t->slice_units += t->period - t->meter->left;
    t->meter->left = t->period;
    if (slice_has_ended(t) && !MUTANT(slice_never_ends)) suspend(t);
}

/* Runs on a worker, and also on the loop if the turn must finish. The first caller reads. */
static void run_read(struct env_job *job)
{
    struct blocking_read *r = CONTAINER_OF(job, struct blocking_read, job);

    if (atomic_exchange(&r->is_claimed, true)) return;
    r->run(r->context);
    atomic_store(&r->is_done, true);
}

static void block(struct meter_scheduler *s, void (*run)(void *context), void *context)
{
    struct preemption *t = CONTAINER_OF(s, struct preemption, scheduler);
    struct part *p = t->part;

    if (!s->uses_workers || t->finish_until || p->preempt.read || MUTANT(store_miss_blocks_loop)) {
        run(context);
        check(s);
        return;
    }
    struct blocking_read *r = p->preempt.read = mem_zalloc(sizeof *r);
    r->job = (struct env_job){
        .run = run_read, .owner = p, .stream = p->options.id, .is_read = true};
    r->run = run;
    r->context = context;
    env_job_submit(p->env, &r->job);
    t->awaits_read = true;
    suspend(t);
    if (!t->awaits_read) return;
    t->awaits_read = false;
    run_read(&r->job);
    while (!atomic_load(&r->is_done)) sched_yield();
}

void preempt_begin(struct part *p)
{
    struct preemption *t = p->preempt.turn;

    if (t) t->meter->scheduler = &t->scheduler;
}

err preempt_end(struct part *p, err result)
{
    struct preemption *t = p->preempt.turn;

    if (!t) return result;
    t->meter->scheduler = NULL;
    return UNLIKELY(t->is_cancelled) ? ERR_CANCELLED : result;
}

static void run_turns(void *context)
{
    for (struct preemption *t = context; t->part; fiber_pause(t->fiber))
        t->result = t->turn(t->part, &t->more);
}

/* ---- The inbox ---- */

static void defer(struct part *p, struct input input)
{
    *(struct input *)fifo_push(&p->preempt.turn->inbox) = input;
}

void preempt_defer_request(struct part *p, const struct part_request *req)
{
    struct preemption *t = p->preempt.turn;
    struct input input = {INPUT_REQUEST, .request = *req};
    bool is_queued = req->kind == PART_READ || req->kind == PART_WRITE;

    if (is_queued && t->request_bytes > p->options.queue_bytes_max) {
        rcbuf_unref(req->entry);
        input.request.entry = NULL;
        input.kind = INPUT_REFUSED;
    } else if (req->entry) {
        t->request_bytes += req->entry->len;
    }
    defer(p, input);
}

/* Raft repairs the loss of a frame. */
void preempt_defer_frame(struct part *p, node_id from, const struct frame *f, str body)
{
    struct preemption *t = p->preempt.turn;

    if (t->frame_bytes > INBOX_FRAME_BYTES) return;
    t->frame_bytes += sizeof(struct input) + body.len;
    defer(p, (struct input){INPUT_FRAME, .from = from, .frame = *f, .body = rcbuf_from(body)});
}

bool part_defer_call(struct part *p, void (*call)(void *context, u64 part), void *context)
{
    if (LIKELY(!part_is_suspended(p))) return false;
    defer(p, (struct input){INPUT_CALL, .call = call, .context = context});
    return true;
}

static void drop(struct input *in)
{
    if (in->kind == INPUT_FRAME) rcbuf_unref(in->body);
    if (in->kind == INPUT_REQUEST) rcbuf_unref(in->request.entry);
    in->kind = INPUT_DROPPED;
}

void preempt_defer_support(struct part *p, node_id peer)
{
    defer(p, (struct input){INPUT_SUPPORT, .from = peer});
    if (!part_is_suspended(p)) return;
    struct raft_actions *actions = mem_zalloc(sizeof *actions);
    raft_refortify(p->raft, env_mono(p->env), actions);
    for (u32 i = 0; i < actions->send.count; i++) log_send(p, &actions->send.items[i]);
    mem_free(actions);
}

/* The peer may return with another disk, which its earlier frames say nothing about. */
void preempt_defer_loss(struct part *p, node_id peer, bool restarted)
{
    struct fifo *inbox = &p->preempt.turn->inbox;

    for (size_t i = 0; i < inbox->count; i++) {
        struct input *in = fifo_at(inbox, i);
        if (in->kind == INPUT_FRAME && in->from == peer) drop(in);
    }
    p->preempt.turn->losses++;
    defer(p, (struct input){INPUT_LOSS, .from = peer, .restarted = restarted});
}

bool preempt_hides_loss(const struct part *p, node_id peer)
{
    struct preemption *t = p->preempt.turn;

    for (size_t i = 0; t->losses && i < t->inbox.count; i++) {
        const struct input *in = fifo_at(&t->inbox, i);
        if (in->kind == INPUT_LOSS && in->from == peer) return true;
    }
    return false;
}

bool preempt_takes_job(struct part *p, struct env_job *job)
{
    if (job->run == run_read) {
        mem_free(p->preempt.read);
        p->preempt.read = NULL;
        if (p->preempt.turn) p->preempt.turn->awaits_read = false;
        return true;
    }
    if (p->preempt.defers) defer(p, (struct input){INPUT_JOB, .job = job});
    return p->preempt.defers;
}

static err deliver(struct part *p, struct input *in)
{
    switch (in->kind) {
    case INPUT_DROPPED: break;
    case INPUT_REQUEST: submit_request(p, &in->request); break;
    case INPUT_REFUSED: submit_refuse_as_full(p, &in->request); break;
    case INPUT_CALL: in->call(in->context, p->options.id); break;
    case INPUT_SUPPORT: members_take_support(p, in->from); break;
    case INPUT_LOSS: part_take_loss(p, in->from, in->restarted); break;
    case INPUT_JOB: return part_take_job(p, in->job);
    case INPUT_FRAME:
        if (part_take_frame(p, in->from, &in->frame, rcbuf_str(in->body)))
            env_log(p->env, LOG_WARN, "cannot decode a frame part=%llu node=%u type=%u",
                    (unsigned long long)p->options.id, in->from, in->frame.type);
        drop(in);
    }
    return OK;
}

/* An answer may cause further requests, which join the end of the inbox. */
static void empty_inbox(struct preemption *t)
{
    while (t->inbox.count) {
        struct input in = *(struct input *)fifo_first(&t->inbox);
        fifo_pop(&t->inbox);
        t->losses -= in.kind == INPUT_LOSS;
        if (t->result)
            drop(&in);
        else
            t->result = deliver(t->part, &in);
    }
    t->request_bytes = t->frame_bytes = 0;
    t->part->preempt.defers = false;
    t->more = true; /* the log or a timer may have woken the replica meanwhile */
}

/* ---- Outside the turn ---- */

static struct preemption *preemption_new(void)
{
    struct preemption *t = mem_zalloc(sizeof *t);

    t->scheduler = (struct meter_scheduler){.check = check, .block = block};
    t->fiber = fiber_new(STACK_BYTES);
    fiber_begin(t->fiber, run_turns, t);
    fifo_init(&t->inbox, sizeof(struct input));
    return t;
}

void preemption_free(struct preemption *t)
{
    for (struct preemption *next; t; t = next) {
        next = t->next_spare;
        t->part = NULL;
        fiber_resume(t->fiber);
        fiber_free(t->fiber);
        fifo_done(&t->inbox);
        mem_free(t);
    }
}

static void keep_spare(struct preemption **spares, struct preemption *t)
{
    t->next_spare = *spares;
    *spares = t;
    for (u32 count = 1; count < SPARES_MAX && t->next_spare; count++) t = t->next_spare;
    preemption_free(t->next_spare);
    t->next_spare = NULL;
}

static void note_long_turn(struct part *p)
{
    if (p->flow) flow_give_way(p);
    if (p->owner) owner_note_active(p->owner, p->now);
}

/* Background work does not make its own tenant active. */
static bool meets_other_tenant(const struct part *p)
{
    const struct owners *all = p->env->owners;

    return owners_contend(p->env, p->now) ||
           (p->owner && p->owner->id != all->active.id && p->now < all->active.until);
}

static err run_slice(struct part *p, nanos finish_until, bool *more)
{
    struct preemption *t = p->preempt.turn, **spare = p->host.spare_preemption;
    i64 units = p->env->slice_units;

    t->finish_until = finish_until;
    t->slice_began = p->now;
    t->slice_units = 0;
    t->meter->left = t->period = units && units < METER_PERIOD ? units : METER_PERIOD;
    t->is_contended = meets_other_tenant(p);
    t->scheduler.uses_workers = t->is_contended;
    fiber_resume(t->fiber);
    if (t->meter->is_suspended) {
        if (p->now >= t->began + SLICE_ALONE) note_long_turn(p);
        *more |= !t->awaits_read;
        return OK;
    }
    if (UNLIKELY(p->preempt.defers)) empty_inbox(t);
    *more |= t->more;
    p->preempt.turn = NULL;
    keep_spare(spare, t);
    return t->result;
}

err preempt_turn(struct part *p, err (*turn)(struct part *p, bool *more), bool *more)
{
    struct preemption *t = p->preempt.turn, **spare = p->host.spare_preemption;

    if (UNLIKELY(t != NULL)) return t->awaits_read ? OK : run_slice(p, 0, more);
    /* The neighbour of a merged replica takes over its store. */
    if (!spare || !p->machine->ops->is_preemptible || p->merge.absorbed) return turn(p, more);
    t = p->preempt.turn = *spare ? *spare : preemption_new();
    *spare = t->next_spare;
    t->part = p;
    t->began = p->now;
    t->meter = store_meter(p->store);
    t->turn = turn;
    t->more = t->is_cancelled = false;
    return run_slice(p, 0, more);
}

bool part_is_suspended(const struct part *p)
{
    return p->preempt.defers && p->preempt.turn->meter->is_suspended;
}

static void finish(struct part *p, nanos until)
{
    bool more = false;
    err e = run_slice(p, until, &more);

    if (!p->failed) p->failed = e;
}

bool part_try_finish_turn(struct part *p, nanos until)
{
    if (LIKELY(!part_is_suspended(p))) return true;
    p->now = env_mono(p->env);
    finish(p, until);
    if (p->host.wake) p->host.wake(p->host.context, p->options.id);
    return !part_is_suspended(p);
}

void part_finish_turn(struct part *p)
{
    bool has_ended = part_try_finish_turn(p, NANOS_NEVER);

    assert(has_ended);
}

void part_cancel_turn(struct part *p)
{
    if (!part_is_suspended(p)) return;
    p->preempt.turn->is_cancelled = true;
    finish(p, NANOS_NEVER);
}
