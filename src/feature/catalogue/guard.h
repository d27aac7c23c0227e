/* The guard with which partitions enforce a policy against nodes with an old map. */
#pragma once

#include "frontend/redis/jobs.h"
#include "frontend/redis/policy.h"

#define CATALOGUE_GUARD_WORDS(guard)                                                               \
    STR("Q.CONSUMER"), STR("GUARD"), NUMBER_STR((guard).epoch), view_guard_word(guard)

/* On a job's fiber: gives the guard to all partitions. False sets job->error. */
static inline bool catalogue_send_guard(struct job *job, u32 keyspace, struct view_guard guard)
{
    struct commands list = {0};

    COMMANDS_ADD(&list, CATALOGUE_GUARD_WORDS(guard));
    return job_send(job, keyspace, &list);
}
