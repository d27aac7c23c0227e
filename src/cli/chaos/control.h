/* The requests of a run to the admin ports: the lease, faults, health, and the scratch keyspace.
 * frontend/admin/chaos.h is the other side. Whatever fails leaves a sentence in `problem`. */
#pragma once

#include "cli/chaos/schedule.h"
#include "cli/client/http.h"

#define CHAOS_KEYSPACE_PREFIX "chaos-"

struct chaos_node {
    u64 id;
    struct http_place admin, redis;
    bool allows_chaos;
    bool has_scratch; /* a replica of the scratch keyspace */
    u64 boot;         /* at the start of the run, plus the injected crashes */
    u64 effects;      /* from its latest reply */
};

struct chaos_control {
    struct http_place entry; /* of --node */
    char run[17], keyspace[sizeof CHAOS_KEYSPACE_PREFIX + 16];
    struct chaos_node nodes[NODE_MEMBERS_MAX];
    u32 node_count;
    bool has_lease, has_keyspace; /* or may have */

    struct json reply; /* the latest */
    char error[32];    /* its name, or REFUSED, or UNREACHABLE */
    char problem[1024];
};

/* Lists the nodes. The caller calls chaos_control_done in any case. */
bool chaos_control_open(struct chaos_control *c, const struct http_place *entry);
/* Ends the run's fault, drops its keyspace and releases its lease. False: the keyspace is left. */
bool chaos_control_done(struct chaos_control *c);

/* One request to a node's /v1/chaos`suffix`. `form` is NULL for a GET. */
bool chaos_ask_node(struct chaos_control *c, struct chaos_node *n, const char *suffix,
                    const char *form);
bool chaos_lacks_flag(const struct chaos_control *c); /* is that why the request failed? */

/* Sets `allows_chaos`. False: no node allows it, a node is silent, or another run is active. */
bool chaos_find_targets(struct chaos_control *c);
bool chaos_take_lease(struct chaos_control *c);
bool chaos_renew_lease(struct chaos_control *c); /* false: the run must end */
void chaos_release_lease(struct chaos_control *c);
/* During a fault: does a node other than the targets say that the run has lost its lease? */
bool chaos_has_lost_lease(struct chaos_control *c, u64 targets);

bool chaos_is_healthy(struct chaos_control *c);

/* Also drops the keyspaces that killed runs have left. */
bool chaos_create_keyspace(struct chaos_control *c);

enum chaos_injection {
    CHAOS_INJECTED,
    CHAOS_NOT_SAFE, /* on any node; nothing was done */
    CHAOS_BROKEN,   /* the run must end */
};

/* *targets: bit i stands for nodes[i]. */
enum chaos_injection chaos_inject(struct chaos_control *c, const struct chaos_options *o,
                                  const struct chaos_step *step, u64 *targets);
/* After the fault: has it changed anything on each of the targets? */
bool chaos_had_effect(struct chaos_control *c, enum chaos_kind kind, u64 targets);
/* False: a node with --allow-chaos has restarted without an injected crash, or is silent. */
bool chaos_has_no_other_restarts(struct chaos_control *c);

void chaos_print_targets(const struct chaos_control *c, u64 targets, struct buf *out); /* 2,5 */
