/* See long_call.h. */
#include "frontend/redis/long_call.h"

#include "base/mem.h"
#include "frontend/redis/dispatch.h"
#include "frontend/redis/door_state.h"
#include "frontend/redis/pubsub/publish.h"
#include "replica/machine/work_memory.h"

struct long_call {
    struct sliced_task task;
    struct meter meter;
    struct slot *slot;
    void (*serve)(struct call *call);
    struct buf args, reply;
    struct counted *counted;   /* NULL: the reply has no gaps */
    struct work_memory memory; /* of the reply */
    size_t metered_bytes;      /* likewise */
    bool is_refusable;         /* as a whole: it has no effect before its reply */
    bool has_no_memory;
};

static struct work_budget *budget_of(const struct long_call *l)
{
    return parts_work_budget(node_parts(l->slot->client->door->node));
}

static void run(struct sliced_task *task, struct meter_scheduler *scheduler)
{
    struct long_call *l = CONTAINER_OF(task, struct long_call, task);
    struct client *c = l->slot->client;
    struct reader r = reader_of(buf_str(&l->args));
    struct entry_command args = {0};

    err bad = l->args.len ? entry_decode_command(&r, &args) : OK;
    assert(!bad); /* we wrote it */
    l->meter.scheduler = scheduler;
    l->serve(&(struct call){.door = c->door,
                            .client = c,
                            .command = l->slot->call.command,
                            .argv = args.argv,
                            .argc = args.argc,
                            .w = {&l->reply, c->settings.proto},
                            .long_call = l});
    entry_command_done(&args);
}

static void on_done(struct sliced_task *task, bool is_cancelled)
{
    struct long_call *l = CONTAINER_OF(task, struct long_call, task);
    struct buf *reply = &l->reply;

    work_memory_count(budget_of(l), &l->memory, 0);
    if (l->has_no_memory && l->is_refusable) {
        buf_clear(reply);
        work_memory_reply_refusal(reply);
    }
    if (!is_cancelled && l->counted)
        counted_seal(l->counted, reply);
    else if (!is_cancelled)
        redis_slot_answer_buffer(l->slot, reply);
    buf_done(&l->args);
    buf_done(reply);
    mem_free(l);
}

static void start(struct slot *s, void (*serve)(struct call *call), const str *argv, u32 argc,
                  bool is_refusable)
{
    struct long_call *l = mem_alloc(sizeof *l);

    *l = (struct long_call){.task = {.run = run, .done = on_done}, .slot = s, .serve = serve};
    l->is_refusable = is_refusable;
    if (argc) entry_encode_command(0, argv, argc, &l->args);
    s->must_end = true;
    sliced_start(&s->client->door->long_calls, s->ask.keyspace, &l->task);
}

void redis_long_call_start(struct slot *s, void (*serve)(struct call *call), const str *argv,
                           u32 argc)
{
    start(s, serve, argv, argc, false);
}

bool redis_long_call_defers(struct call *call, u64 items)
{
    if (items <= LONG_CALL_ITEMS || call->in_exec || call->long_call) return false;
    struct slot *s = redis_slot_push(call->client, call->request_bytes);

    call->later = true;
    redis_slot_hold(s);
    start(s, call->command->serve, call->argv, call->argc, true);
    return true;
}

struct slot *redis_long_call_slot(const struct call *call) { return call->long_call->slot; }

struct meter *redis_long_call_meter(const struct call *call) { return &call->long_call->meter; }

struct counted *redis_long_call_count(const struct call *call)
{
    return call->long_call->counted = counted_new(call->long_call->slot);
}

bool redis_long_call_step(const struct call *call)
{
    struct long_call *l = call->long_call;

    if (!l) return true;
    size_t written = l->reply.len - size_min(l->reply.len, l->metered_bytes);
    l->metered_bytes = l->reply.len;
    buf_expect_growth(&l->reply);
    meter_work(&l->meter, METER_ROW + written);
    /* The reply is copied once more on its way to the client. */
    work_memory_count(budget_of(l), &l->memory, 2 * l->reply.len);
    if (l->reply.len) l->has_no_memory |= work_memory_refuses(budget_of(l), &l->memory);
    return !l->has_no_memory;
}
