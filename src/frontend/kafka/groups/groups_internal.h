/* What the handlers of this folder share. */
#pragma once

#include "frontend/kafka/audit.h"
#include "frontend/kafka/authorize.h"
#include "frontend/kafka/groups/groups.h"
#include "model/coordinator/reply.h"
#include "model/coordinator/request.h"
#include "model/core/topics.h"
#include "wire/kafka/messages/groups.h"

struct kafka_groups {
    struct list waiters;
    struct kafka_group_scan *scan;
};

static inline i64 kafka_group_setting(struct kafka_call *call, enum core_topic_setting s)
{
    return core_topic_setting(kafka_map(call->frontend), NULL, s);
}

static inline u64 kafka_group_map_epoch(struct kafka_call *call)
{
    return core_cluster(kafka_map(call->frontend))->epoch;
}

static inline str kafka_null_if_empty(str s) { return s.len ? s : (str){0}; }

/* ---- requests.c: requests to the coordinator's state machine ---- */

enum kafka_group_access { KAFKA_GROUP_READ, KAFKA_GROUP_WRITE };

/* Starts a step to the partition of request->group. After an error no step has started. */
MUST_USE enum kafka_error kafka_group_submit(struct kafka_call *call,
                                             enum kafka_group_access access,
                                             const struct coordinator_request *request,
                                             kafka_reply_fn done, void *context);

struct kafka_group_answer {
    /* KAFKA_NONE also if the reply's status says what to do next. */
    enum kafka_error error;
    str message;                    /* null without an error */
    struct coordinator_reply reply; /* zeroed if none has come; borrowed for the callback */
};
/* Also wakes the calls that wait for a change of `group`, if the reply reports one. */
struct kafka_group_answer kafka_group_answer_of(struct kafka_call *call, str group,
                                                const struct kafka_reply *reply);
enum kafka_error kafka_group_error_of(enum coordinator_status status);

/* The checks of every request of a member. */
enum kafka_error kafka_group_admit_member(struct kafka_call *call, str group);
/* The same for a heartbeat, which only the group's coordinator accepts. */
enum kafka_error kafka_group_admit_heartbeat(struct kafka_call *call, str group);
struct coordinator_profile kafka_group_profile(struct kafka_call *call, i32 session_ms,
                                               i32 rebalance_ms);

/* A JoinGroup or SyncGroup that waits for the other members. Zeroed at first. */
struct kafka_group_waiter {
    struct list link;
    struct kafka_call *call; /* NULL: it is not asleep */
    str group;
    kafka_call_fn retry;
    nanos pause;
};
/* `retry` runs when this node sees the group change, and at the latest after 100 ms. */
void kafka_group_wait(struct kafka_call *call, struct kafka_group_waiter *waiter, str group,
                      kafka_call_fn retry);
void kafka_group_waiter_done(struct kafka_group_waiter *waiter);

/* A request that names many groups works on a few at a time. This is the call's state, or the first
 * member of it. */
struct kafka_group_batch {
    u32 next, count;
    size_t response_bytes;
    bool (*start)(struct kafka_call *call, u32 index); /* false: it has started no step */
    kafka_call_fn finish;
};
void kafka_group_each(struct kafka_call *call, u32 count, bool (*start)(struct kafka_call *, u32),
                      kafka_call_fn finish);
/* Counts bytes that the response of such a request will hold. KAFKA_MESSAGE_TOO_LARGE: too many. */
enum kafka_error kafka_group_reserve(struct kafka_call *call, size_t bytes);

/* ---- sets.c ---- */

/* Removes the partitions of the first topic from a set that is not empty. */
struct kafka_i32_array kafka_set_take_topic(struct kafka_call *call, str *set,
                                            struct kafka_uuid *topic);
u32 kafka_set_count_topics(str set);

/* ---- assign.c ---- */

/* Computes the target assignment of a KIP-848 group, and logs it if it is due. `checked_map_epoch`
 * is that of a cluster map for which the group's target is now right, or 0. */
typedef void (*kafka_assigned_fn)(struct kafka_call *call, const struct kafka_group_answer *answer,
                                  u64 checked_map_epoch);
struct kafka_group_assignment *kafka_group_assign(struct kafka_call *call, str group,
                                                  kafka_assigned_fn done);
void kafka_group_assignment_free(struct kafka_group_assignment *a); /* in the handler's release */

/* ---- scan.c ---- */

struct kafka_group_scan *kafka_group_scan_new(void);
void kafka_group_scan_free(struct kafka_group_scan *scan);
void kafka_group_scan_turn(struct kafka_frontend *f);
nanos kafka_group_scan_deadline(const struct kafka_frontend *f);
void kafka_group_scan_metrics(const struct kafka_frontend *f, struct buf *out);

/* ---- the handlers ---- */

void kafka_handle_find_coordinator(struct kafka_call *call); /* find.c */

struct kafka_classic_state { /* classic.c */
    struct kafka_group_waiter waiter;
    str member;
};
void kafka_handle_join_group(struct kafka_call *call);
void kafka_handle_sync_group(struct kafka_call *call);
void kafka_handle_heartbeat(struct kafka_call *call);
void kafka_handle_leave_group(struct kafka_call *call);
void kafka_release_classic(struct kafka_call *call);

struct kafka_consumer_state { /* consumer.c */
    struct coordinator_request request;
    struct kafka_group_assignment *assignment;
};
void kafka_handle_consumer_heartbeat(struct kafka_call *call);
void kafka_release_consumer(struct kafka_call *call);

void kafka_handle_offset_commit(struct kafka_call *call); /* offset_commit.c */
void kafka_handle_offset_fetch(struct kafka_call *call);  /* offset_fetch.c */
void kafka_handle_offset_delete(struct kafka_call *call); /* delete.c */
void kafka_handle_delete_groups(struct kafka_call *call);

void kafka_handle_describe_groups(struct kafka_call *call); /* describe.c */
void kafka_handle_consumer_describe(struct kafka_call *call);
void kafka_handle_list_groups(struct kafka_call *call); /* list.c */

/* ---- offset_commit.c ---- */

/* The topic of a request about offsets: by name, or from version 10 on by id. NULL: see *error. */
const struct core_keyspace *kafka_offset_topic(struct kafka_call *call, enum kafka_operation op,
                                               str name, struct kafka_uuid id,
                                               enum kafka_error *error);
