/* Committed offsets and transactions in a backup. Members are left out: consumers join again after a restore.
 *
 *     record 19   key: the topic's id; value: the group's id as a list item, and the offset record
 *     record 20   no key; a transaction
 *     record 21   no key; staged offsets that wait for their marker
 *     record 22   no key; the settings and topics of a share group
 *
 * The offsets and the topics are cut at one stamp, so no offset lies beyond the end of its restored
 * partition unless a client committed it that way. */
#pragma once

#include "replica/machine/backup.h"

enum coordinator_record_type {
    COORDINATOR_RECORD_OFFSET = 19,
    COORDINATOR_RECORD_TRANSACTION = 20,
    COORDINATOR_RECORD_STAGED = 21,
    COORDINATOR_RECORD_SHARE = 22,
};

struct machine_backup;

/* machine_ops.backup.row */
MUST_USE err coordinator_backup_row(const struct machine_backup *b, u32 keyspace, str key,
                                    str value, u64 *from, struct buf *out, bool *told);

extern const struct backup_format coordinator_backup_format;

struct coordinator_offset;
bool coordinator_backup_read_offset(str value, str *group, struct coordinator_offset *offset);
