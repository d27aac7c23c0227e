/* Sends a plan to the cluster. After false, the client has the problem. */
#pragma once

#include "cli/spec/client.h"
#include "cli/spec/plan.h"

/* Asks, without changing anything, whether the caller has the right for the step. */
bool spec_check_rights(struct spec_client *c, const struct spec *cluster,
                       const struct spec_step *step);
/* Fails with the error CONFLICT if the object has changed since the plan was made. */
bool spec_execute(struct spec_client *c, const struct spec_step *step);
/* Until partitions have leaders, no replica has to move, and the file's objects are ready. */
bool spec_wait(struct spec_client *c, const struct spec *file, nanos timeout);
