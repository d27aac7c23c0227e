/* `quorate status --owners`: what each keyspace, topic and bucket takes of each node. */
#pragma once

#include "cli/admin/status_stored.h"

/* False: a node has not answered. */
bool status_print_owners(const struct survey *s, const struct verb_call *call);
