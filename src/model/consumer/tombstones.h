/* The tombstones that a publisher with tombstones=yes writes for a flush. */
#pragma once

#include "model/consumer/commands.h"
#include "model/consumer/definition.h"
#include "model/consumer/record.h"

#define KEYSPACE_HEADER "keyspace" /* names the source, because other producers may share a topic */

bool tombstones_are_due(const struct consumer_definition *d, const struct record *r);
/* `page` has records as Q.TOPIC READ returns them. Adds a tombstone for each key whose last record in
 * the page is a change of the publisher's source. False: the page is malformed; nothing is added. */
bool tombstones_put(const struct consumer_definition *d, u32 partition, str page,
                    struct commands *out);
