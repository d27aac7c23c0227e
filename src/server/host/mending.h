/* A start whose store lacks rows, as the engine could not read them: whose they are, and who else
 * has them. */
#pragma once

#include "base/err.h"
#include "base/types.h"

struct replica_host;
struct replica_row;
struct store;

/* Before any replica is made. From level 4 on, eventual replicas and registers keep their readable
 * rows. Other replicas that lost a row drop or stash all rows, and are rebuilt from their logs or
 * resynced. An offline host takes stashed rows back.
 * Where nobody else has it, ERR_NOT_FOUND with the ways out, and nothing was
 * changed; unless an operator accepts the loss: then they go on with the rows that can be read. */
MUST_USE err mending_boot(struct replica_host *host, u32 level, char *problem, size_t size);
/* Of an empty replica of an offline host: the replica's readable rows, if any, go to
 * `store.quarantine-N`. */
bool mending_has_unusable_rows(const struct replica_row *row, const struct store *store);
/* All replicas are made, and know what they lost. */
MUST_USE err mending_end(struct replica_host *host);
