/* The records of a keyspace with model=etcd in a backup or a snapshot (docs/formats/mvcc.md), and
 * their restore. A backup has the current version of each key, and no history. */
#pragma once

#include "replica/machine/backup.h"

enum mvcc_record_type {                         /* stored numbers; a file has them in this order */
                        MVCC_RECORD_STATE = 13, /* no key; revision:u64 */
                        MVCC_RECORD_LEASE = 14, /* id:u64be; ttl_s:u64 */
                        MVCC_RECORD_KEY =
                            15, /* the key; create:u64 mod:u64 version:u64 lease:u64 value */
};

extern const struct backup_format mvcc_backup_format; /* restore.c */

struct mvcc_summary;
/* Only the numbers in `out` are valid. `revision` may be NULL. */
bool mvcc_restore_read_summary(struct restore_sink *sink, struct mvcc_summary *out, u64 *revision);
/* Raises the revision of a loaded copy above that of the keyspace that the copy will replace. */
bool mvcc_restore_overtake(struct restore_sink *copy, struct restore_sink *original);
/* Writes a record of MVCC_RECORD_KEY as a client would: at a new revision, and without a lease. */
bool mvcc_restore_key(struct restore_sink *sink, const struct backup_row *record, bool overwrites);
