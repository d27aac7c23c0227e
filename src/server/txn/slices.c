/* The steps of a large transaction whose work grows with its keys. They run in time slices, so that
 * a command with a million keys delays no other keyspace. */
#include "server/txn/txn_internal.h"

enum { INLINE_BYTES_MAX = 32 * 1024 }; /* about a thousand keys, and one time slice */

static void run_work(struct sliced_task *task, struct meter_scheduler *scheduler)
{
    struct txn *t = CONTAINER_OF(task, struct txn, slices.task);

    t->meter = (struct meter){.scheduler = scheduler};
    t->slices.work(t);
    t->meter.scheduler = NULL;
}

static void on_work_done(struct sliced_task *task, bool is_cancelled)
{
    struct txn *t = CONTAINER_OF(task, struct txn, slices.task);

    if (!is_cancelled) t->slices.next(t);
}

void txn_in_slices(struct txn *t, size_t bytes, void (*work)(struct txn *t),
                   void (*next)(struct txn *t))
{
    /* The simulator's transactions are small, and must meet suspensions too. */
    if (bytes <= INLINE_BYTES_MAX && !t->txns->self->env->slice_units) {
        work(t);
        next(t);
        return;
    }
    t->slices.task = (struct sliced_task){.run = run_work, .done = on_work_done};
    t->slices.work = work;
    t->slices.next = next;
    sliced_start(&t->txns->slices, t->keyspace, &t->slices.task);
}

static void place(struct txn *t) { t->slices.how = txn_place(t); }

static void check_members(struct txn *t)
{
    if (txn_members_have_moved(t) && !MUTANT(routing_outlives_split))
        txn_try_again(t, 0);
    else
        t->slices.on_placed(t, t->slices.how);
}

void txn_place_then(struct txn *t, void (*on_placed)(struct txn *t, enum spread how))
{
    t->slices.on_placed = on_placed;
    txn_in_slices(t, t->watches.len + t->commands.len, place, check_members);
}
