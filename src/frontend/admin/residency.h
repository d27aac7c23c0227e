/* What a keyspace's residency (model/core/residency.h) means for the admin routes. */
#pragma once

#include "frontend/admin/admin_internal.h"

void admin_get_residency(struct admin_request *r);

/* For a route that carries the keyspace's data. True: this node may not have it, and has answered. */
bool admin_is_outside(struct admin_request *r, const struct core_keyspace *k);
/* For a route that gives the data to a backup, which says with datacentre= where it is stored.
 * False: the request is refused. */
bool admin_may_back_up(struct admin_request *r, const struct core_keyspace *k);
/* The members "datacentres" and "residency", if the topic has these settings. */
void admin_put_topic_placement(struct buf *out, bool *first, const struct core_keyspace *topic);
