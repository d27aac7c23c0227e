/* The quotas of keyspaces and users on one node, for the clients of all protocols.
 *
 * A connection counts towards the keyspace and the user of the connection's latest request, until the
 * connection closes. Without a quota nothing is counted, so a frontend can skip the calls below. */
#pragma once

#include "base/hash_table.h"
#include "server/admission/rates.h"
#include "server/self/limits.h"

enum quota_holder { QUOTA_KEYSPACE, QUOTA_USER, QUOTA_HOLDERS };

struct quota_seat; /* the accounts that count a connection; NULL: no account does */

struct quota_reached {   /* when a quota last held a request back */
    enum limit_id limit; /* LIMIT_NONE: the entry is unused */
    u32 keyspace;        /* 0: the quota was a user's */
    nanos at;
};

struct quotas { /* zero is empty */
    struct rates rates;
    struct hash_table accounts;
    struct quota_reached reached[8]; /* the quotas that were reached last, for the status */
};

struct quota_request {
    nanos now;
    u32 keyspace;
    u64 keys[QUOTA_HOLDERS];
    struct quota quotas[QUOTA_HOLDERS];
};

/* Keyspace 0: the request uses no keyspace, and the connection still counts towards the keyspace of
 * an earlier request. */
struct quota_request quota_request_of(nanos now, u32 keyspace, struct quota of_keyspace, str user,
                                      struct quota of_user);

struct quota_refusal {
    enum limit_id limit; /* LIMIT_NONE: the request may run */
    u32 retry_ms;
    bool closes; /* the frontend closes the connection after the error */
};

void quotas_done(struct quotas *q); /* after the last quotas_leave */

/* quotas_admit calls quotas_take_seat, and then quotas_check_rates. The frontend counts a refusal. */
struct quota_refusal quotas_admit(struct quotas *q, struct quota_seat **seat,
                                  const struct quota_request *r);
struct quota_refusal quotas_take_seat(struct quotas *q, struct quota_seat **seat,
                                      const struct quota_request *r);
struct quota_refusal quotas_check_rates(struct quotas *q, const struct quota_request *r);
/* Returns the time until the rates allow another request. */
nanos quotas_charge(struct quotas *q, const struct quota_request *r, u32 requests);

/* A frontend that throttles records the reached quota here. The functions above record their own
 * refusals. */
void quotas_note_reached(struct quotas *q, const struct quota_request *r, enum limit_id limit);

void quotas_leave_keyspace(struct quotas *q, struct quota_seat **seat, u32 next_keyspace);
void quotas_leave(struct quotas *q, struct quota_seat **seat);

void quotas_limits(const struct quotas *q, struct limits_now *out);
