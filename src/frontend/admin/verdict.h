/* Collects the inventories of all nodes for the verdict on fault tolerance (server/tolerance), and
 * answers the routes that wait for the verdict. Nothing is collected while no client asks. */
#pragma once

#include "frontend/admin/admin_internal.h"

#define VERDICT_QUESTION "inventory" /* in a TELL frame */

void verdict_get(struct admin_request *r); /* GET /v1/tolerance */
void verdict_get_metrics(struct admin_request *r);
/* The last step of /readyz, for a node that has passed all local checks. */
void verdict_get_ready(struct admin_request *r);

/* Appends the document of a verdict whose collection began at `since` or later. False: there is none
 * yet, and the caller asks again in each event-loop iteration. */
bool verdict_put(struct admin_door *d, nanos since, struct buf *out);

bool verdict_tell(struct admin_door *d, struct buf *out);
void verdict_turn(struct admin_door *d);
nanos verdict_deadline(const struct admin_door *d);
void verdict_free(struct admin_door *d);
