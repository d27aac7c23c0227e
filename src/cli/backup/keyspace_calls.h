/* Requests and answers under /v1/keyspaces. */
#pragma once

#include "cli/common/verbs.h"

/* The item with this name in the list "keyspaces" of object `root`; 0: there is none. */
u32 keyspace_item(const struct json *j, u32 root, str name);
str keyspace_public_name(const struct json *j, u32 k); /* of a hidden keyspace without @ID */
/* For a keyspace in a manifest or in a cluster's list, whose object `root` names the cluster. */
u64 keyspace_lineage(const struct json *j, u32 root, u32 k);
/* GET /v1/keyspaces, where the answer may omit all other keyspaces. False: reported. */
bool keyspace_get(struct verb_call *call, str name);
/* POST /v1/keyspaces/NAME`tail`. False: the failure was reported. */
bool keyspace_post(struct verb_call *call, str name, const char *tail, str body);
