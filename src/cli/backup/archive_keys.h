/* Keeps the keys file ahead of the archive: a key is in the file before the key's first use, and an
 * erasure before the first point that follows the erasure. Only the log's thread calls these. */
#pragma once

#include "cli/backup/archive_agent.h"

struct archive_keys {         /* zero to begin */
    struct backup_keys taken; /* by keyspace id, for keys that are newer than a point's map */
    nanos written_at;         /* the latest write of the file began then; 0: there was none */
    nanos retry_at;
    u32 attempts;
    struct problem failure; /* why a function below has returned false */
};

/* Rewrites the keys file with a new salt for the keyspace. */
bool archive_keys_renew(struct archive_agent *a, struct archive_keys *k,
                        const struct queued_point *q, const struct core_keyspace *row);
/* Does the file have all erasures up to the point? Writes the file if need be. */
bool archive_keys_cover(struct archive_agent *a, struct archive_keys *k,
                        const struct queued_point *q);
/* The key for the keyspace's entries up to the point. Returns why there is none, or NULL. */
const char *archive_keys_get(struct archive_agent *a, struct archive_keys *k,
                             const struct queued_point *q, const struct core_keyspace *row,
                             struct archive_key *out);
