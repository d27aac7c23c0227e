/* Real requests, which test what the product has promised. The operator keeps items of its own in
 * each linearizable keyspace of the swarm, and in a bucket. For the other models, the clients of
 * the workloads must have a write acknowledged. False: the drill is over. */
#pragma once

#include "verify/sim/drill/operator.h"

bool requests_begin(struct drill *d);
/* Everything must serve, except what the verdict in drill.promise excludes. */
bool requests_expect_service(struct drill *d);
bool requests_delete_oldest(struct drill *d);
bool requests_read_back(struct drill *d); /* and deletes all items */
