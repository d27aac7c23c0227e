/* See backlog.h. */
#include "frontend/redis/pubsub/backlog.h"

#include "base/mem.h"
#include "frontend/redis/dispatch.h"
#include "frontend/redis/door_state.h"
#include "frontend/redis/pubsub/deliver.h"
#include "runtime/env/owners.h"

#define BYTES_PER_SLICE (16 * KIB)

struct item {
    struct sliced_task task;
    struct redis_door *door;
    u32 keyspace;
    struct asker asker;
    struct delivery delivery;
    bool is_listing;
    struct buf request, reply;
};

static void run(struct sliced_task *task, struct meter_scheduler *scheduler)
{
    struct item *x = CONTAINER_OF(task, struct item, task);
    struct channels_ask ask;
    struct message message;
    u32 count;

    x->delivery.meter = (struct meter){.left = METER_PERIOD, .scheduler = scheduler};
    if (x->is_listing) {
        if (!channels_ask_decode(buf_str(&x->request), &ask))
            messages_put_channels(x->door, &ask, &x->delivery, &x->reply);
    } else if (!message_decode(buf_str(&x->request), &message)) {
        messages_deliver(x->door, &message, &x->delivery, &count);
        buf_append_u32(&x->reply, count);
    }
}

bool backlog_pauses(struct client *c, const struct redis_command *cmd)
{
    bool is_script = cmd->categories & ACL_SCRIPTING && !(cmd->flags & CMD_ALLOW_BUSY);

    if (!(cmd->flags & (CMD_WRITE | CMD_MESSAGE)) && !is_script && cmd->serve != door_exec)
        return false;
    if (sliced_bytes(&c->door->backlog, c->keyspace->id) <= BACKLOG_BYTES_PAUSE) return false;
    if (list_is_empty(&c->paused)) list_push(&c->door->paused_producers, &c->paused);
    return true;
}

static void wake_producers(const struct item *ended)
{
    size_t left = sliced_bytes(&ended->door->backlog, ended->keyspace),
           low = BACKLOG_BYTES_PAUSE / 2;

    if (left > low || left + ended->task.bytes <= low) return;
    for (struct list *at; (at = list_first(&ended->door->paused_producers));) {
        list_remove(at);
        redis_client_wake(CONTAINER_OF(at, struct client, paused));
    }
}

static void done(struct sliced_task *task, bool is_cancelled)
{
    struct item *x = CONTAINER_OF(task, struct item, task);

    if (!is_cancelled) others_reply(x->door, x->asker, buf_str(&x->reply));
    wake_producers(x);
    for (u32 i = 0; i < ARRAY_LEN(x->delivery.wording); i++) buf_done(&x->delivery.wording[i]);
    buf_done(&x->request);
    buf_done(&x->reply);
    mem_free(x);
}

static void drop_subscribers(struct redis_door *d, u32 keyspace)
{
    LIST_EACH(at, &d->frontend.connections)
    {
        struct client *c = CONTAINER_OF(at, struct client, admission.link);
        if (c->subscriber && c->keyspace->id == keyspace && !c->gone && !c->closed)
            redis_push_drop(c, "gets more messages than the node can deliver");
    }
}

/* A lone tenant may have the whole loop. */
static bool make_room(struct redis_door *d, u32 keyspace, size_t bytes)
{
    size_t slices = owners_contend(d->env, d->self->now) ? 1 + bytes / BYTES_PER_SLICE : SIZE_MAX;

    if (d->reply.is_open) slices = 0; /* redis_push forbids it */
    for (; slices && sliced_bytes(&d->backlog, keyspace) > BACKLOG_BYTES_HIGH; slices--)
        sliced_run_now(&d->backlog, keyspace);
    return sliced_bytes(&d->backlog, keyspace) <= 2 * BACKLOG_BYTES_HIGH;
}

static void add(struct redis_door *d, u32 keyspace, struct item item)
{
    struct item *x = mem_copy_of(&item, sizeof item);

    x->door = d;
    x->keyspace = keyspace;
    x->task = (struct sliced_task){.run = run, .done = done, .bytes = sizeof *x + x->request.cap};
    x->delivery.serial_max = d->subscriptions.last_serial;
    x->delivery.question = x->asker.node ? 0 : x->asker.number;
    if (make_room(d, keyspace, x->task.bytes)) {
        sliced_start(&d->backlog, keyspace, &x->task);
    } else {
        drop_subscribers(d, keyspace);
        done(&x->task, false);
    }
}

void backlog_add_message(struct redis_door *d, const struct message *m, struct asker asker)
{
    struct item item = {.asker = asker};

    message_encode(m, &item.request);
    add(d, m->keyspace, item);
}

void backlog_add_listing(struct redis_door *d, const struct channels_ask *a, struct asker asker)
{
    struct item item = {.asker = asker, .is_listing = true};

    channels_ask_encode(a, &item.request);
    add(d, a->keyspace, item);
}
