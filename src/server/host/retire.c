/* Replicas that go: as members no more, or taken in by their left neighbour.
 *
 *     parts_retire --> it lets go of log and store --> a job deletes its rows --> erased
 *     was_merged  --> the same                     --> its neighbour has them --> erased
 *
 * Segment files go first, since that needs no free space. Rows that a backup still reads stay until it is done, apart from the table. */
#include "replica/part/backup.h"
#include "server/host/parts_internal.h"
#include "storage/segments/segments.h"

#define ERASE_AGAIN NANOS_SEC
#define TIDY_STEP   4096 /* rows of the front table that one turn gives back */

/* ---- rows that a backup still reads ---- */

static void free_part(struct parts *ps, struct partition *h)
{
    struct part_rows *rows = part_cut_take(h->part);

    if (rows) {
        ps->left = mem_resize_array(ps->left, ps->left_count + 1, sizeof(void *));
        ps->left[ps->left_count++] = rows;
    }
    part_free(h->part);
    h->part = NULL;
    tail_budget_count(&ps->tails, &h->tail_demand, 0);
}

struct part_rows *parts_rows_left(struct parts *ps, u64 id)
{
    for (u32 i = 0; i < ps->left_count; i++)
        if (part_rows_part(ps->left[i]) == id) return ps->left[i];
    return NULL;
}

void parts_keep_rows(struct parts *ps, u64 stamp)
{
    for (u32 i = 0; i < ps->left_count; i++) part_rows_keep(ps->left[i], stamp);
}

void retire_drop_rows(struct parts *ps, nanos now)
{
    u32 kept = 0;

    for (u32 i = 0; i < ps->left_count; i++)
        if (now < part_rows_until(ps->left[i]))
            ps->left[kept++] = ps->left[i];
        else
            part_rows_free(ps->left[i]);
    ps->left_count = kept;
}

void parts_drop_rows(struct parts *ps) { retire_drop_rows(ps, NANOS_NEVER); }

/* ---- the way out ---- */

void parts_retire(struct parts *ps, struct partition *h)
{
    assert(h->part);
    h->retiring = true;
    schedule_touch(&ps->schedule, &h->turn);
}

/* An install of nothing is the deletion of everything. */
void retire_erase(struct parts *ps, struct partition *h)
{
    struct store_install *in;

    err e = store_install_new(h->store, &in);
    if (e) { /* found again at the next start */
        env_log(ps->env, LOG_ERROR, "partition %llu: its old rows cannot be deleted: %s",
                (unsigned long long)h->id, err_text(e));
        return;
    }
    h->erase = in;
    store_install_prepare_erase(in);
    in->job.owner = h;
    env_job_submit(ps->env, &in->job);
}

void retire_turn(struct parts *ps, struct partition *h)
{
    bool has_rows = !h->was_merged;

    store_tidy(h->store, TIDY_STEP);
    if (part_segments(h->part)) segments_cancel_pass(part_segments(h->part));
    if (!part_may_be_freed(h->part)) return;
    if (ps->ways.replica_leaves) ps->ways.replica_leaves(ps->host.context, h);
    if (part_segments(h->part)) segment_pool_erase(ps->host.segment_pool, h->id);
    free_part(ps, h);
    h->retiring = h->was_merged = false;
    list_remove(&h->turn.on_log);
    wal_forget(ps->wal, h->id);
    if (has_rows) {
        retire_erase(ps, h);
        return;
    }
    store_free(h->store);
    h->store = NULL;
    h->erased = ps->any_erased = true;
}

/* A deletion needs some space, too, and is what makes space. */
nanos retire_try_again(struct parts *ps, struct partition *h, nanos now)
{
    if (h->erase) return NANOS_NEVER;
    if (now < h->erase_at) return h->erase_at;
    env_reserve_give(ps->env, UINT64_MAX);
    retire_erase(ps, h);
    return NANOS_NEVER;
}

err retire_on_erased(struct parts *ps, struct partition *h)
{
    err e = store_install_done(h->erase);
    bool is_full = e == ERR_NO_SPACE;

    h->erase = NULL;
    if (h->waits_to_erase != is_full) wal_hold(ps->wal, is_full);
    h->waits_to_erase = is_full;
    if (is_full) {
        h->erase_at = env_mono(ps->env) + ERASE_AGAIN;
        schedule_touch(&ps->schedule, &h->turn);
        return OK;
    }
    if (e) return e;
    store_free(h->store);
    h->store = NULL;
    h->erased = ps->any_erased = true;
    return OK;
}

bool parts_take_erased(struct parts *ps)
{
    bool any = ps->any_erased;
    ps->any_erased = false;
    return any;
}
