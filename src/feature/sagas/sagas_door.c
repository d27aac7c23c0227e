/* See sagas_door.h. A partition is asked one thing at a time: is something due? If so, the function that does it runs, a write. Without
 * sagas nothing is written, and without the library `saga` nothing is asked. */
#include "feature/sagas/sagas_door.h"

#include "base/mem.h"
#include "model/core/core.h"
#include "model/core/flows.h"
#include "model/core/hidden.h"
#include "model/core/regions.h"
#include "model/kv/redis/libraries.h"
#include "model/kv/redis/machine.h"
#include "model/saga/saga.h"
#include "server/cluster/wish.h"
#include "server/map/map.h"
#include "server/node/node.h"
#include "feature/sagas/ask.h"
#include "feature/sagas/calls.h"
#include "server/self/metric.h"
#include "server/tasks/tasks.h"
#include "wire/resp/resp.h"

#include <stdio.h>

#define LOOK_EVERY  (50 * NANOS_MS) /* for what is due in a partition */
#define COUNT_EVERY NANOS_SEC       /* the parked sagas of a partition */
#define ROOM_MOST   16              /* calls that one partition may hand out at a time */
#define REST        (5 * NANOS_SEC) /* of a partition without this library, or without a quorum */

struct saga_task { /* of a partition that is led here, and may have sagas */
    struct task task;
    nanos count_at;
    u64 parked;
    u32 room; /* for calls, that it was promised */
    bool has_called;
};

struct conductor {
    const struct self *self;
    const struct map *map;
    struct tasks *tasks;
    struct calls calls;
    u32 promised; /* of the room for calls, to partitions that are asked for some */
    struct wishes wishes;
    struct wish record; /* proposes a copy record, while is_recording */
    bool is_recording;
};

static struct saga_task *saga_task_of(struct task *task)
{
    return CONTAINER_OF(task, struct saga_task, task);
}

static u32 room_left(const struct conductor *c)
{
    u32 taken = c->calls.count + c->promised;
    return taken < CALLS_MAX ? (u32)u64_min(CALLS_MAX - taken, ROOM_MOST) : 0;
}

static void give_room_back(struct task *task)
{
    struct conductor *c = task->context;

    c->promised -= saga_task_of(task)->room;
    saga_task_of(task)->room = 0;
}

/* ---- The copy record ---- */

static void on_recorded(struct wish *w, const struct wish_answer *answer)
{
    (void)answer;
    CONTAINER_OF(w, struct conductor, record)->is_recording = false;
}

/* Makes purges and residency checks name the services. A saga does not wait for the metadata service,
 * so the task repeats the proposal until the map has the record. */
static void record_calls(struct task *task)
{
    struct conductor *c = task->context;
    const struct core *map = map_newest(c->map);
    const struct core_part *p = map ? core_part(map, task->partition) : NULL;
    char label[CORE_TEXT_BYTES_MAX + 1];

    if (!p || !saga_task_of(task)->has_called || c->is_recording) return;
    const struct core_keyspace *k = core_keyspace(map, p->keyspace);
    if (!k->settings[CORE_SUBJECTS] && !core_is_confined(k)) return;
    (void)snprintf(label, sizeof label, COPY_EXTERNAL "sagas/%.*s", STR_ARG(core_str(&k->name)));
    if (!core_lacks_copy_record(map, k->id, str_of(label))) return;
    c->is_recording = true;
    c->record = (struct wish){.done = on_recorded};
    wish_begin(&c->wishes, &c->record, node_cluster(c->calls.node),
               &(struct core_command){.op = CORE_DEFINE,
                                      .kind = CORE_COPY,
                                      .keyspace = k->id,
                                      .name = str_of(label),
                                      .key = STR("the HTTP calls of sagas")});
}

/* ---- what a partition answers ---- */

static bool take_text(str *from, str *out)
{
    str whole;
    return resp_take_bulk(from, &whole, out);
}

static bool take_call(str *from, struct saga_call *out)
{
    i64 parts, attempt, limit;

    if (!resp_take_number(*from, '*', &parts, from) || parts != 5 || !take_text(from, &out->key))
        return false;
    if (!resp_take_number(*from, ':', &attempt, from) || !take_text(from, &out->url)) return false;
    if (!resp_take_number(*from, ':', &limit, from)) return false;
    out->attempt = (u64)attempt;
    out->limit_ms = (u64)limit;
    return take_text(from, &out->body);
}

static void on_turned(struct task *task, const struct gateway_reply *reply)
{
    struct conductor *c = task->context;
    struct saga_call call = {.part = task->partition};
    str rest = reply->bytes;
    i64 count = 0;
    bool pauses = reply->failed || !resp_take_number(rest, '*', &count, &rest) ||
                  !saga_task_of(task)->room;

    task_wake_at(task, c->self->now + (pauses ? LOOK_EVERY : 0));
    give_room_back(task);
    saga_task_of(task)->has_called |= count > 0;
    if (count > 0) record_calls(task);
    for (; count > 0 && take_call(&rest, &call); count--) calls_begin(&c->calls, &call);
}

static void turn_sagas(struct task *task)
{
    struct conductor *c = task->context;
    struct saga_task *s = saga_task_of(task);
    char room[12];

    s->room = room_left(c); /* for this one alone, however many are asked at once */
    c->promised += s->room;
    int len = snprintf(room, sizeof room, "%u", s->room);
    const str words[] = {STR("saga_turn"), str_from(room, (size_t)len)};
    task_send(task, GATEWAY_WRITE, saga_entry(GATEWAY_WRITE, words, 2), on_turned);
}

static void on_due(struct task *task, const struct gateway_reply *reply)
{
    const struct conductor *c = task->context;
    nanos now = c->self->now;
    i64 ms;
    str rest;

    if (reply->failed || !resp_take_number(reply->bytes, ':', &ms, &rest))
        task_wake_at(task, now + REST);
    else if (ms == 0)
        turn_sagas(task);
    else
        task_wake_at(task, now + (ms > 0 ? u64_min((u64)ms * NANOS_MS, LOOK_EVERY) : LOOK_EVERY));
}

static void on_counted(struct task *task, const struct gateway_reply *reply)
{
    const struct conductor *c = task->context;
    struct saga_task *s = saga_task_of(task);
    i64 count;
    str rest;

    s->count_at = c->self->now + COUNT_EVERY;
    if (!reply->failed && resp_take_number(reply->bytes, ':', &count, &rest))
        s->parked = (u64)count;
    task_wake_at(task, c->self->now);
}

/* ---- the task ---- */

static void run_task(struct task *task)
{
    const struct conductor *c = task->context;

    if (c->self->now >= saga_task_of(task)->count_at) {
        record_calls(task);
        task_send(task, GATEWAY_READ, saga_entry_count_parked(), on_counted);
        return;
    }
    /* Without room for calls time brings the rest all the same. */
    const str words[] = {STR("saga_due"), room_left(c) ? STR("1") : STR("0")};
    task_send(task, GATEWAY_READ, saga_entry(GATEWAY_READ, words, 2), on_due);
}

/* Any user may give the functions of another library the same names. */
static bool may_have_sagas(void *context, u64 partition, const struct machine *m)
{
    const struct kv *kv = kv_machine_kv(m);

    if (!kv || !kv_has_key(kv, STR(SAGA_KEY)) || !kv_has_library(m, STR(SAGA_LIBRARY_NAME)))
        return false;
    const struct core *map = map_newest(((const struct conductor *)context)->map);
    const struct core_part *p = map ? core_part(map, partition) : NULL;
    return !map || (p && !core_is_paused(core_keyspace(map, p->keyspace)));
}

static const struct task_type saga_task_type = {.task_bytes = sizeof(struct saga_task),
                                                .is_needed = may_have_sagas,
                                                .run = run_task,
                                                .stop = give_room_back};

/* ---- the frontend ---- */

static void *conductor_new(struct node *n, u32 kind)
{
    struct conductor *c = mem_zalloc(sizeof *c);

    c->self = node_self(n);
    c->map = node_map(n);
    c->tasks = tasks_new(c->self, node_parts(n), &saga_task_type, c);
    wishes_init(&c->wishes, c->self);
    calls_init(&c->calls, n, kind);
    return c;
}

static void conductor_free(void *door)
{
    struct conductor *c = door;

    if (c->is_recording) wish_drop(&c->record);
    tasks_free(c->tasks);
    calls_done(&c->calls);
    mem_free(c);
}

static void conductor_flush(void *door)
{
    struct conductor *c = door;

    wishes_look(&c->wishes);
    tasks_turn(c->tasks);
    calls_turn(&c->calls);
}

static nanos conductor_deadline(const void *door)
{
    const struct conductor *c = door;
    return u64_min(tasks_deadline(c->tasks),
                   u64_min(calls_deadline(&c->calls), wishes_deadline(&c->wishes)));
}

static void conductor_on_event(void *door, const struct env_event *ev)
{
    struct conductor *c = door;
    outbound_on_event(&c->calls.http, ev);
}

struct outbound_pool *sagas_http_pool(const struct node *n)
{
    return &((struct conductor *)node_door(n, &sagas_service))->calls.http;
}

void sagas_put_metrics(const void *door, struct buf *out)
{
    const struct conductor *c = door;
    u64 parked = 0;

    for (struct task *task = NULL; (task = tasks_next(c->tasks, task));)
        parked += saga_task_of(task)->parked;
    metric_gauge(out, "sagas_parked",
                 "Sagas whose compensation failed and that wait for an operator, in partitions "
                 "that this node leads.",
                 parked);
    calls_metrics(&c->calls, out);
}

static void describe_group(const void *door, struct node_group *out)
{
    const struct conductor *c = door;
    struct task *task = tasks_find(c->tasks, out->id);

    if (task) out->sagas_parked = saga_task_of(task)->parked;
}

const struct door_ops sagas_service = {.make = conductor_new,
                                       .free = conductor_free,
                                       .on_event = conductor_on_event,
                                       .flush = conductor_flush,
                                       .deadline = conductor_deadline,
                                       .group = describe_group};
