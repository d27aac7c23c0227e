/* A node that is alone is refilled by nobody. */
#pragma once

#include "base/err.h"

struct replica_host;

bool alone_is_node(const struct replica_host *host);
/* May a cluster of one serve with what is in its directory? ERR_NOT_FOUND: not; `problem` says
 * what is missing and what helps. */
MUST_USE err alone_is_whole(struct replica_host *host, char *problem, size_t size);
MUST_USE err alone_lacks(bool log, char *problem, size_t size); /* says so */
/* After a start with the file `accept-loss`. False: a crash would now make a replica forget the
 * loss, so the file has to stay. */
bool alone_has_logged_loss(struct replica_host *host);
