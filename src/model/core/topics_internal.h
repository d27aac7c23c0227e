/* What topic_check.c decides and topic_apply.c carries out. */
#pragma once

#include "model/core/core_internal.h"
#include "model/core/topics.h"

#define COORDINATOR_NAME STR("coordinator")

/* A change with its defaults filled in. */
struct topic_decision {
    const struct core_keyspace *topic; /* NULL: it is new, or the change is about the cluster */
    u32 partitions, replicas;
    struct core_topic_config config; /* the topic's or the cluster's, after the change */
    u32 nodes_each;                  /* of the assignment; 0: there is none */
    str datacentres, retain_for;
    u64 residency;
};

const struct core_keyspace *core_topic_colliding(const struct core *c, str name);

enum core_topic_refusal core_topic_decide(const struct core *c,
                                          const struct core_topic_change *change,
                                          struct topic_decision *out, struct buf *reason);

static inline u32 assignment_node(str assignment, size_t index)
{
    struct reader r = reader_of(str_from(assignment.at + index * sizeof(u32), sizeof(u32)));

    return reader_u32(&r);
}

/* An empty topic with the name and settings of `k`. The caller hides one of the two. */
struct core_keyspace *core_copy_topic(struct core_call *call, const struct core_keyspace *k,
                                      const struct core_uuid *id);
