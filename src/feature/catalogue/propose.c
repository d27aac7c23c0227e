/* See propose.h. */
#include "feature/catalogue/propose.h"

#include "base/problem.h"
#include "frontend/redis/door_state.h"
#include "model/core/flows.h"
#include "model/kv/redis/outcome.h"

struct proposal {
    struct wish wish;
    struct job *job;
    bool is_answered, is_accepted;
};

static void on_proposed(struct wish *w, const struct wish_answer *a)
{
    struct proposal *p = CONTAINER_OF(w, struct proposal, wish);
    struct buf text = {0};

    p->is_answered = true;
    p->is_accepted = a->reply && a->reply->status == CORE_OK;
    if (a->reply) {
        (void)job_fail(p->job, "ERR %.*s", STR_ARG(a->reply->reason));
    } else {
        redis_put_outcome(a->failed, &text);
        (void)job_fail(p->job, "%.*s", (int)text.len - 3, (const char *)buf_bytes(&text) + 1);
    }
    buf_done(&text);
    job_wake(p->job);
}

bool catalogue_propose(struct job *job, const struct catalogue_change *change)
{
    const struct core_command command = {
        .op = CORE_DEFINE,
        .flags = (change->removes ? CORE_UNDEFINE : 0) |
                 (change->ignores_exclusions ? CORE_SAME_IS_FINE : 0),
        .keyspace = change->keyspace,
        .kind = change->kind,
        .name = change->name,
        .owner = change->owner,
        .key = change->text,
        .epoch = change->epoch};
    struct proposal p = {.wish.done = on_proposed, .job = job};
    struct problem problem = {0};

    if (job->is_cancelled) return job_sleep(job, 0);
    if (job_map(job) && !core_kinds_allow(job_map(job), &command, &problem))
        return job_fail(job, "ERR %s", problem.text);
    wish_begin(&job->door->wishes, &p.wish, node_cluster(job->door->node), &command);
    while (!p.is_answered && job_sleep(job, NANOS_NEVER)) {
    }
    if (p.is_answered) return p.is_accepted;
    wish_drop(&p.wish);
    return job_fail(job, "UNKNOWN the node stopped during the change");
}

bool catalogue_record_copy(struct job *job, u32 keyspace, const char *label, const char *cause)
{
    const struct catalogue_change record = {
        .keyspace = keyspace, .kind = CORE_COPY, .name = str_of(label), .text = str_of(cause)};

    if (!job_map(job)) return job_fail(job, "NOQUORUM this node has no cluster map yet");
    return !core_lacks_copy_record(job_map(job), keyspace, record.name) ||
           catalogue_propose(job, &record);
}
