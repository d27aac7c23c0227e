/* What the members of both group protocols share: finding the coordinator, the record of what they
 * own, and committed offsets. Each group subscribes to all topics. */
#pragma once

#include "verify/sim/kafka/broker_client.h"
#include "wire/kafka/messages/groups.h"

struct membership {
    char id[128]; /* empty: none */
    i32 epoch;
    kafka_log_set logs;
};

struct group_member { /* the state of a member's workload begins with it */
    enum sim_group group;
    u32 number;      /* in its group, from 1; 0: it has had no turn yet */
    u32 coordinator; /* a host; 0: not known */
    struct membership now;
    struct membership former; /* for the commits of a zombie */
    u32 ownership;            /* its latest entry in the history, plus 1; 0: none */
};

str member_group_id(const struct client *c);
struct kafka_str_array member_topics(struct client *c);
void member_set_id(struct client *c, str id);

/* True: the client is connected to its coordinator, and the protocol has this turn. */
bool member_begin_turn(struct client *c, enum sim_group group);
/* Commits and fetches offsets, and sometimes pauses beyond the session. */
void member_work(struct client *c);
bool member_wants_to_leave(struct client *c);
/* Of FindCoordinator, OffsetCommit and OffsetFetch. */
void member_on_response(struct client *c, const struct broker_response *r);
/* True for the errors of a coordinator that is elsewhere or unavailable. */
bool member_retries(struct client *c, i16 error);

/* The response to a request of `sent_at` has given the member exactly these logs. */
void member_own(struct client *c, kafka_log_set logs, nanos sent_at);
void member_release(struct client *c);
void member_on_evicted(struct client *c);
