/* `quorate start --scratch on`: the node of a rehearsal. Only the admin frontend runs, so the node
 * serves no client, dials nobody, and drives no saga, consumer, transaction or lifecycle rule. */
#pragma once

#include "server/node/door.h"

#define SCRATCH_SERVICES_MAX 32

struct scratch_services {
    struct door_ops ops[SCRATCH_SERVICES_MAX];
    const struct door_ops *table[SCRATCH_SERVICES_MAX + 1];
};

/* In place of features_register. The result lies in `s`. */
const struct door_ops *const *scratch_services_init(struct scratch_services *s);
