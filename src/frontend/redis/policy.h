/* A keyspace policy decides which requests may run in the keyspaces to which it applies. There is one
 * list: the policies of a keyspace's settings, then those of features, the latest registered first.
 * The first verdict other than POLICY_RUN holds.
 *
 * A keyspace's policies are found when the map changes (keyspace_routes.policies), so a request to
 * an ordinary keyspace tests one flag. This node's map may be old: what must never happen also needs
 * a guard in the partitions (model/kv/redis/view_guard.h). */
#pragma once

#include "algorithms/consistency/level.h"
#include "model/kv/redis/view_guard.h"

struct call;
struct client;
struct core;
struct keyspace_routes;
struct resp_writer;

enum call_path {
    CALL_PARSED = BIT(0),    /* a client's request, before CLIENT PAUSE and quotas */
    CALL_DIRECT = BIT(1),    /* the same request, about to run or to join a MULTI */
    CALL_WRAPPER = BIT(2),   /* AT, Q.EXPLAIN or Q.SESSION CALL, whatever is inside */
    CALL_INNER = BIT(3),     /* the command inside, whose arity is still unchecked */
    CALL_WOKEN = BIT(4),     /* each try of a blocking command */
    CALL_GENERATED = BIT(5), /* a deletion by FT.DROPINDEX with DD */
};

enum policy_verdict {
    POLICY_RUN,
    POLICY_REFUSED, /* the error is written */
    /* Only on CALL_DIRECT: */
    POLICY_WAIT,  /* the request stays in the input, until redis_client_wake or an earlier reply */
    POLICY_TAKEN, /* the policy has pushed a slot, and answers it */
};

struct keyspace_policy {
    bool (*applies)(const struct core *map, const struct keyspace_routes *k);
    u32 paths; /* enum call_path: where `check` is asked */
    enum policy_verdict (*check)(struct call *call, enum call_path path, struct resp_writer *error);

    /* The others are optional. */
    /* A direct call has pushed a slot. `call` is as it was before the dispatch. */
    void (*submitted)(const struct call *call);
    struct level (*read_level)(const struct client *c, struct level wanted);
    /* Asked about any keyspace. False: the policy needs no guard there. */
    bool (*guard)(const struct core *map, u32 keyspace, struct view_guard *out);
};

struct policy_wait { /* of a client: one wait answers for all requests that had arrived before it */
    u64 admitted_until; /* the requests in so many bytes of the input need no further wait */
    char *refusal;      /* owned: they get this error; NULL: they run */
};

/* ---- For a policy ---- */

void redis_policy_register(const struct keyspace_policy *policy); /* when: extension.h */
enum policy_verdict policy_refuse(struct resp_writer *error,
                                  const char *text); /* NULL: POLICY_RUN */
void policy_wait_forget(struct client *c);

/* ---- All policies together ---- */

u32 redis_policies_of(const struct core *map, const struct keyspace_routes *k);
enum policy_verdict redis_policies_check(struct call *call, enum call_path path,
                                         struct resp_writer *error);
void redis_policies_submitted(u32 policies, const struct call *call);
struct level redis_policies_read_level(const struct client *c, struct level wanted);
/* The guard that the keyspace's partitions need according to this map. */
struct view_guard redis_policies_guard(const struct core *map, u32 keyspace);
