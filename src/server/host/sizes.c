/* See sizes.h. */
#include "server/host/sizes.h"

#include "server/host/parts_internal.h"
#include "storage/store/size.h"

static void measure_batch(struct env_job *job)
{
    struct sizes *s = CONTAINER_OF(job, struct sizes, job);

    for (u32 i = 0; i < s->count; i++) store_sizing_run(s->batch[i].sizing);
}

static void on_measured(struct env_job *job)
{
    struct sizes *s = CONTAINER_OF(job, struct sizes, job);

    for (u32 i = 0; i < s->count; i++) {
        struct partition *h = parts_find(job->owner, s->batch[i].part);
        store_sizing_end(s->batch[i].sizing, h ? h->store : NULL);
        if (h && h->part) parts_note_worked(job->owner, h); /* an idle leader reports, too */
    }
    s->count = 0;
}

void sizes_step(struct sizes *s, struct parts *ps)
{
    if (s->count) return;
    u64 version = ps->kvs->ops->version(ps->kvs);
    for (u32 i = 0; i < SIZES_PER_STEP && i < ps->count; i++) {
        s->next = (s->next + 1) % ps->count;
        struct partition *h = parts_at(ps, s->next);
        struct store_sizing *sizing = h->store ? store_sizing_begin(h->store, version) : NULL;
        if (!sizing) continue;
        s->batch[s->count].part = h->id;
        s->batch[s->count++].sizing = sizing;
    }
    if (!s->count) return;
    s->job = (struct env_job){
        .run = measure_batch, .done = on_measured, .owner = ps, .is_read = true};
    list_init(&s->job.link);
    env_job_submit(ps->env, &s->job);
}

void sizes_done(struct sizes *s)
{
    while (s->count) store_sizing_end(s->batch[--s->count].sizing, NULL);
}
