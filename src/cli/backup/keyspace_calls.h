/* Requests and answers under /v1/keyspaces. */
#pragma once

#include "cli/common/verbs.h"

/* The item with this name in the list "keyspaces" of object `root`; 0: there is none. */
u32 keyspace_item(const struct json *j, u32 root, str name);
/* GET /v1/keyspaces, where the answer may omit all other keyspaces. False: reported. */
bool keyspace_get(struct verb_call *call, str name);
/* POST /v1/keyspaces/NAME`tail`. False: the failure was reported. */
bool keyspace_post(struct verb_call *call, str name, const char *tail, str body);
