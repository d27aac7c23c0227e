/* The operator of the drill: blocking code that knows its own machines, and of the cluster only
 * what the admin port says. After a violation the world stops, and each wait returns false. */
#pragma once

#include "verify/sim/program.h"
#include "wire/json/json.h"

typedef u32 machine_set; /* a bit for each place in world.hosts */

#define EACH_MACHINE(i, set)                                                                       \
    for (u32(i) = 0; (i) < WORLD_CHECKED_NODES_MAX; (i)++)                                         \
        if (BIT(i) & (set))

enum { DRILL_KEYSPACES_MAX = 16 };

struct drill {
    struct program program;
    struct world *world;
    const struct drill_signal *signal; /* of the current step */
    struct json answer;                /* of the latest operator_get */
    struct json promise;               /* the verdict that requests are compared with */
    char obstacle[600];                /* why the latest condition did not hold */

    node_id nodes[WORLD_NODES_MAX]; /* on each machine */
    machine_set renewed;            /* emptied, and to be started as new nodes */
    machine_set broken;             /* have a broken chunk disk */
    nanos advised_at;
    nanos changed_at; /* of the latest fault */

    struct drill_items { /* the operator's own data: items first..next-1 are acknowledged */
        char name[32];
        bool is_bucket;
        u32 first, next;
    } items[DRILL_KEYSPACES_MAX];
    u32 keyspace_count;
};

static inline machine_set operator_machines(const struct drill *d)
{
    return BIT(d->world->nodes) - 1;
}

const struct node_config *operator_any_node(struct drill *d); /* that is switched on */
/* Returns the status, or 0. The body is in program.reply. */
u32 operator_ask(struct drill *d, const struct node_config *node, const char *method,
                 const char *target);
bool operator_get(struct drill *d, const struct node_config *node, const char *target);

/* Notes the obstacle, and returns false. */
bool operator_not_yet(struct drill *d, const char *format, ...) PRINTF_LIKE(2, 3);

struct operator_wait {
    const char *what;
    nanos limit, began;
};
struct operator_wait operator_wait_for(const struct drill *d, const char *what, nanos limit);
/* Pauses before the next try. False: the limit has passed, which is a violation. */
bool operator_retry(struct drill *d, const struct operator_wait *wait);
