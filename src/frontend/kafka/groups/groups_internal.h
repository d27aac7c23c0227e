/* What the handlers of this folder share. */
#pragma once

#include "frontend/kafka/audit.h"
#include "frontend/kafka/authorize.h"
#include "frontend/kafka/groups/coordinator.h"
#include "frontend/kafka/groups/groups.h"
#include "wire/kafka/messages/groups.h"

struct kafka_groups {
    struct list waiters;
    struct kafka_group_scan *scan;
};

static inline str kafka_null_if_empty(str s) { return s.len ? s : (str){0}; }

/* ---- requests.c ---- */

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

/* ---- consumer.c, describe.c: what share groups use too ---- */

/* NULL: the client may not describe one of the topics. */
struct kafka_consumer_group_heartbeat_assignment *
kafka_group_put_assignment(struct kafka_call *call, str set);
i32 kafka_group_heartbeat_ms(struct kafka_call *call);
/* Sets *error unless the client may describe each topic. May take steps: continue with kafka_then. */
void kafka_group_authorize_topics(struct kafka_call *call, struct kafka_str_array names,
                                  i16 *error);
str kafka_group_sorted_names(struct kafka_call *call, struct kafka_str_array names); /* a list */
str kafka_group_set_of(struct kafka_call *call,
                       struct kafka_consumer_group_heartbeat_topic_partitions_array topics);

struct kafka_group_description {
    enum kafka_error error;
    str message;
    struct coordinator_group group; /* in the call's arena, like the members */
    struct reader members;
    u32 member_count;
};

/* Checks the client's right, and starts the read whose reply kafka_group_description_of takes. */
enum kafka_error kafka_group_describe(struct kafka_call *call, str id, kafka_reply_fn done,
                                      void *result);
struct kafka_group_description kafka_group_description_of(struct kafka_call *call, str id,
                                                          enum coordinator_group_type type,
                                                          const struct kafka_reply *reply);
bool kafka_group_has_room(struct kafka_call *call, u32 groups, size_t result_bytes);
bool kafka_group_describe_set(struct kafka_call *call, str set,
                              struct kafka_consumer_group_describe_assignment *out);
struct kafka_str_array kafka_group_visible_names(struct kafka_call *call, str list);

/* ---- assign.c ---- */

/* Computes the target assignment of a KIP-848 group, and logs it if it is due. `checked_map_epoch`
 * is that of a cluster map for which the group's target is now right, or 0. */
typedef void (*kafka_assigned_fn)(struct kafka_call *call, const struct kafka_group_answer *answer,
                                  u64 checked_map_epoch);
struct kafka_group_assignment *kafka_group_assign(struct kafka_call *call, str group,
                                                  kafka_assigned_fn done);
void kafka_group_assignment_free(struct kafka_group_assignment *a); /* in the handler's release */

/* ---- mixed.c: the embedded messages of a classic member in a KIP-848 group ---- */

bool kafka_groups_may_mix(struct kafka_call *call);
/* Of a JoinGroup: sets `topics` and `owned`. False: the member is no plain consumer. */
bool kafka_mixed_subscription(struct kafka_call *call, struct coordinator_heartbeat *out);
str kafka_mixed_assignment(struct kafka_call *call, str set); /* in the call's arena */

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

    /* Of a JoinGroup that has met a KIP-848 group. */
    bool is_mixed;
    struct coordinator_heartbeat heartbeat;
    struct kafka_group_assignment *assignment;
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

struct kafka_group_filter { /* list.c */
    bool sees_all;
    u32 phases, types; /* a bit for each that is wanted */
    u32 cap;           /* of the response's array */
};

struct kafka_offset_deletion { /* delete.c */
    struct kafka_collection set;
    i32 group_epoch;
};
void kafka_handle_offset_commit(struct kafka_call *call); /* offset_commit.c */
void kafka_handle_offset_fetch(struct kafka_call *call);  /* offset_fetch.c */
void kafka_handle_offset_delete(struct kafka_call *call); /* delete.c */
void kafka_handle_delete_groups(struct kafka_call *call);

void kafka_handle_describe_groups(struct kafka_call *call); /* describe.c */
void kafka_handle_consumer_describe(struct kafka_call *call);
void kafka_handle_list_groups(struct kafka_call *call); /* list.c */

/* ---- offset_commit.c ---- */

/* kafka_find_offset_topic for OffsetCommit and OffsetFetch, which have ids from version 10 on. */
const struct core_keyspace *kafka_offset_topic(struct kafka_call *call, enum kafka_operation op,
                                               str name, struct kafka_uuid id,
                                               enum kafka_error *error);
