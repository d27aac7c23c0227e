#include "server/tasks/tasks.h"

#include "base/assert.h"
#include "base/hash.h"
#include "base/mem.h"
#include "server/host/parts.h"

struct tasks {
    const struct self *self;
    struct parts *parts;
    const struct task_type *type;
    void *context;

    struct list all; /* task.link, in the order of their start */
    struct hash_table by_partition;
    nanos due_min; /* no task can run earlier, so most turns visit none */

    u64 scanned_turns; /* parts_turns at the latest scan */
    nanos scan_at;     /* the earliest time of the next scan */
    u64 map_epoch;
    bool must_scan;
};

/* ---- the set of tasks ---- */

static u64 hash_partition(u64 partition) { return hash_mix(0, partition); }

struct task *tasks_find(const struct tasks *t, u64 partition)
{
    struct hash_link *l = hash_table_find(&t->by_partition, hash_partition(partition));

    for (; l; l = hash_table_next(l)) {
        struct task *task = CONTAINER_OF(l, struct task, by_partition);
        if (task->partition == partition) return task;
    }
    return NULL;
}

struct task *tasks_next(const struct tasks *t, const struct task *task)
{
    struct list *next = task ? task->link.next : t->all.next;
    return next == &t->all ? NULL : CONTAINER_OF(next, struct task, link);
}

static void start_task(struct tasks *t, u64 partition)
{
    struct task *task = mem_zalloc(t->type->task_bytes);

    *task = (struct task){.partition = partition, .context = t->context, .tasks = t};
    list_push(&t->all, &task->link);
    hash_table_add(&t->by_partition, &task->by_partition, hash_partition(partition));
}

static void stop_task(struct tasks *t, struct task *task)
{
    if (task->gateway) gateway_cancel(task->gateway, &task->request);
    list_remove(&task->link);
    hash_table_remove(&t->by_partition, &task->by_partition);
    if (t->type->stop) t->type->stop(task);
    mem_free(task);
}

struct tasks *tasks_new(const struct self *self, struct parts *parts, const struct task_type *type,
                        void *context)
{
    struct tasks *t = mem_zalloc(sizeof *t);

    assert(type->task_bytes >= sizeof(struct task));
    *t = (struct tasks){
        .self = self, .parts = parts, .type = type, .context = context, .due_min = NANOS_NEVER};
    list_init(&t->all);
    return t;
}

void tasks_free(struct tasks *t)
{
    if (!t) return;
    LIST_EACH_SAFE(l, &t->all) stop_task(t, CONTAINER_OF(l, struct task, link));
    hash_table_done(&t->by_partition);
    mem_free(t);
}

/* ---- due times and requests ---- */

static void update_due_min(const struct task *task)
{
    if (!task->gateway) task->tasks->due_min = u64_min(task->tasks->due_min, task->due);
}

void task_wake_at(struct task *task, nanos at)
{
    task->due = at;
    update_due_min(task);
}

static void on_done(struct gateway_request *request, const struct gateway_reply *reply)
{
    struct task *task = CONTAINER_OF(request, struct task, request);

    task->gateway = NULL;
    task->on_reply(task, reply);
    update_due_min(task);
}

void task_send(struct task *task, enum gateway_kind kind, struct rcbuf *entry,
               task_reply_fn on_reply)
{
    const struct partition *p = parts_way(task->tasks->parts, task->partition);

    assert(!task->gateway);
    if (!p || !p->gateway) { /* the partition is gone; the caller may still use the task */
        rcbuf_unref(entry);
        task->must_stop = true;
        task->tasks->due_min = 0;
        return;
    }
    task->gateway = p->gateway;
    task->on_reply = on_reply;
    task->request = (struct gateway_request){.kind = kind, .entry = entry, .done = on_done};
    gateway_submit(task->gateway, &task->request);
}

/* ---- turns ---- */

static bool needs_task(const struct tasks *t, const struct partition *p)
{
    if (!p->part || partition_leader(p) != t->self->config.self) return false;
    /* The replica of a leaderless partition is a Raft group of one, and leads that group. */
    if (!p->gateway || !gateway_has_leader(p->gateway)) return false;
    const struct machine *machine = part_machine(p->part);
    return machine && t->type->is_needed(t->context, p->id, machine);
}

/* Leadership and data change only in a turn of a partition, so an idle node does not scan. */
static nanos scan_deadline(const struct tasks *t)
{
    if (t->must_scan) return 0;
    return parts_turns(t->parts) == t->scanned_turns ? NANOS_NEVER : t->scan_at;
}

/* Starts the missing tasks, and stops those that are not needed any more. */
static void scan(struct tasks *t)
{
    t->must_scan = false;
    t->scan_at = t->self->now + TASKS_SCAN_INTERVAL;
    t->scanned_turns = parts_turns(t->parts);
    LIST_EACH(l, &t->all) CONTAINER_OF(l, struct task, link)->must_stop = true;
    for (u32 i = 0; i < parts_count(t->parts); i++) {
        const struct partition *p = parts_at(t->parts, i);
        if (!needs_task(t, p)) continue;
        struct task *task = tasks_find(t, p->id);
        if (task)
            task->must_stop = false;
        else
            start_task(t, p->id);
    }
    LIST_EACH_SAFE(l, &t->all)
    {
        struct task *task = CONTAINER_OF(l, struct task, link);
        if (task->must_stop) stop_task(t, task);
    }
    t->due_min = 0;
}

static void run_due_tasks(struct tasks *t)
{
    t->due_min = NANOS_NEVER;
    LIST_EACH_SAFE(l, &t->all)
    {
        struct task *task = CONTAINER_OF(l, struct task, link);
        if (task->must_stop) {
            stop_task(t, task);
            continue;
        }
        if (!task->gateway && t->self->now >= task->due) {
            task->due = NANOS_NEVER;
            t->type->run(task);
        }
        update_due_min(task);
    }
}

void tasks_turn(struct tasks *t)
{
    if (t->self->now >= scan_deadline(t)) scan(t);
    if (t->self->now >= t->due_min) run_due_tasks(t);
}

void tasks_follow_map(struct tasks *t, u64 epoch)
{
    if (epoch == t->map_epoch) return;
    t->map_epoch = epoch;
    t->must_scan = true;
    LIST_EACH(l, &t->all) task_wake_at(CONTAINER_OF(l, struct task, link), 0);
}

nanos tasks_deadline(const struct tasks *t) { return u64_min(scan_deadline(t), t->due_min); }
