/* The quotas of a Redis client's keyspace and user (server/admission/quotas.h). */
#pragma once

#include "server/admission/quotas.h"

struct call;
struct client;
struct core_part;
struct resp_writer;
struct transaction;

bool redis_quota_applies(const struct call *call);
/* False: the refusal is replied. Otherwise the caller charges *out once the command has started. */
bool redis_quota_admits(struct call *call, struct quota_request *out);
void redis_quota_enter(struct client *c); /* after a change of its keyspace */
/* Counts a request towards the quota of this partition's topic. Of the records of a transaction
 * `t` (NULL: none), only the first for each topic may be refused. False: the error is written. */
bool redis_quota_admits_topic(struct client *c, const struct core_part *p, struct transaction *t,
                              struct resp_writer *w);
