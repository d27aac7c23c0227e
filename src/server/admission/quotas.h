/* The quotas of keyspaces and users on one node, for the clients of all protocols.
 *
 * A connection counts towards the keyspace and the user of its latest request, from that request until
 * it closes. Without a quota nothing is counted, so a frontend can skip these calls. */
#pragma once

#include "base/hash_table.h"
#include "server/admission/rates.h"
#include "server/self/limits.h"

enum quota_holder { QUOTA_KEYSPACE, QUOTA_USER, QUOTA_HOLDERS };

struct quota_seat; /* what a connection counts towards; NULL: nothing */

struct quota_reached {   /* when a quota last held a request back */
    enum limit_id limit; /* LIMIT_NONE: a free place */
    u32 keyspace;        /* 0: it was a user's */
    nanos at;
};

struct quotas { /* zero is empty */
    struct rates rates;
    struct hash_table accounts;
    struct quota_reached reached[8]; /* the latest ones, for the status */
};

struct quota_request {
    nanos now;
    u32 keyspace;
    u64 keys[QUOTA_HOLDERS];
    struct quota quotas[QUOTA_HOLDERS];
};

/* Keyspace 0: the request uses none, and its connection keeps its place in an earlier one. */
struct quota_request quota_request_of(nanos now, u32 keyspace, struct quota of_keyspace, str user,
                                      struct quota of_user);

struct quota_refusal {
    enum limit_id limit; /* LIMIT_NONE: the request may run */
    u32 retry_ms;
    bool closes; /* the frontend closes the connection after the error */
};

void quotas_done(struct quotas *q); /* after the last quotas_leave */

/* quotas_take_seat, and then quotas_check_rates. The frontend counts a refusal. */
struct quota_refusal quotas_admit(struct quotas *q, struct quota_seat **seat,
                                  const struct quota_request *r);
struct quota_refusal quotas_take_seat(struct quotas *q, struct quota_seat **seat,
                                      const struct quota_request *r);
struct quota_refusal quotas_check_rates(struct quotas *q, const struct quota_request *r);
/* Returns the time until the rates allow another request. */
nanos quotas_charge(struct quotas *q, const struct quota_request *r, u32 requests);

/* For a frontend that throttles. A refusal is noted by itself. */
void quotas_note_reached(struct quotas *q, const struct quota_request *r, enum limit_id limit);

void quotas_leave_keyspace(struct quotas *q, struct quota_seat **seat, u32 next_keyspace);
void quotas_leave(struct quotas *q, struct quota_seat **seat);

void quotas_limits(const struct quotas *q, struct limits_now *out);
