/* See runners.h. */
#include "server/tasks/runners.h"

#include "server/gateway/routes.h"
#include "server/host/parts.h"

/* ---- The definitions of a partition ---- */

struct walk {
    struct runners *set;
    u64 partition;
    const struct core *map;
    const struct core_keyspace *const *keyspaces; /* that are left, as the definitions */
    const struct core_definition *const *definitions;
    u32 keyspace_count, definition_count;
};

static struct walk walk_begin(struct runners *set, u64 partition)
{
    routes_look(set->routes);
    struct walk w = {.set = set, .partition = partition, .map = routes_map(set->routes)};

    if (!w.map) return w;
    if (!set->type->is_cluster_wide) {
        const struct core_part *p = core_part(w.map, partition);
        if (p) w.definitions = core_definitions(w.map, p->keyspace, &w.definition_count);
    } else if (partition == PART_CORE) {
        w.keyspaces = core_keyspaces(w.map, &w.keyspace_count);
    }
    return w;
}

static const struct core_definition *walk_next(struct walk *w)
{
    for (;;) {
        while (w->definition_count) {
            const struct core_definition *d = *w->definitions++;
            w->definition_count--;
            if (core_keyspace(w->map, core_definition_keyspace(d->id))->hidden) continue;
            if (w->set->type->selects(w->set, d, w->partition)) return d;
        }
        if (!w->keyspace_count) return NULL;
        w->keyspace_count--;
        w->definitions = core_definitions(w->map, (*w->keyspaces++)->id, &w->definition_count);
    }
}

/* ---- The task ---- */

static struct runners_task *task_of(struct task *task)
{
    struct runners_task *t = CONTAINER_OF(task, struct runners_task, task);

    if (!t->runners.next) list_init(&t->runners);
    return t;
}

static struct definition_runner *runner_at(struct list *at)
{
    return CONTAINER_OF(at, struct definition_runner, link);
}

static void stop_runners(struct runners *set, struct list *runners)
{
    for (struct list *at; (at = list_first(runners));) {
        list_remove(at);
        set->type->stop(set, runner_at(at));
    }
}

static struct definition_runner *take_runner(const struct runners *set, struct list *runners,
                                             const struct core_definition *d)
{
    LIST_EACH(at, runners)
    {
        if (!set->type->runs(runner_at(at), d)) continue;
        list_remove(at);
        return runner_at(at);
    }
    return NULL;
}

static void run_task(struct task *task)
{
    struct runners *set = task->context;
    struct runners_task *t = task_of(task);
    struct walk w = walk_begin(set, task->partition);
    struct list old;

    list_init(&old);
    list_splice(&old, &t->runners);
    for (const struct core_definition *d; (d = walk_next(&w));) {
        struct definition_runner *r = take_runner(set, &old, d);
        if (!r) r = set->type->start(set, w.map, d);
        r->task = t;
        list_push(&t->runners, &r->link);
    }
    stop_runners(set, &old);
    if (set->type->upkeep) set->type->upkeep->run(task);
}

static void stop_task(struct task *task)
{
    struct runners *set = task->context;
    const struct task_type *upkeep = set->type->upkeep;

    stop_runners(set, &task_of(task)->runners);
    if (upkeep && upkeep->stop) upkeep->stop(task);
}

static bool is_needed(void *context, u64 partition, const struct machine *m)
{
    struct runners *set = context;

    if (set->type->upkeep && set->type->upkeep->is_needed(set, partition, m)) return true;
    struct walk w = walk_begin(set, partition);
    return walk_next(&w);
}

/* ---- The set ---- */

void runners_init(struct runners *set, const struct self *self, struct parts *parts,
                  struct routes *routes, const struct runner_type *type)
{
    size_t task_bytes = type->upkeep ? type->upkeep->task_bytes : sizeof(struct runners_task);

    assert(task_bytes >= sizeof(struct runners_task));
    *set = (struct runners){
        .routes = routes, .type = type, .task_type = {task_bytes, is_needed, run_task, stop_task}};
    set->tasks = tasks_new(self, parts, &set->task_type, set);
}

void runners_done(struct runners *set) { tasks_free(set->tasks); }

const struct definition_runner *runners_next(const struct runners *set,
                                             const struct definition_runner *r)
{
    if (r && r->link.next != &r->task->runners) return runner_at(r->link.next);
    for (struct task *task = r ? &r->task->task : NULL; (task = tasks_next(set->tasks, task));) {
        struct list *first = list_first(&task_of(task)->runners);
        if (first) return runner_at(first);
    }
    return NULL;
}
