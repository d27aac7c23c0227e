/* A ledger in a backup: the rows of one member, without that member's key and votes. A restore loads
 * the rows into a read-only copy (copy.h). docs/formats/backup.md has the records and requests. */
#pragma once

#include "replica/machine/backup.h"
#include "replica/machine/machine.h"

#define LEDGER_RECORD_ROW 29

extern const struct machine_backup_ops ledger_backup_ops;
extern const struct backup_format ledger_backup_format;

/* The batch of the newest signed checkpoint that this member can back up. 0: there is none, or `m`
 * is no member of a ledger. */
u64 ledger_backup_batch(struct machine *m);
/* Does a backup have rows of this kind and size? */
bool ledger_backup_has_row(str key, str value);
/* Turns the record of a client's key into that of a Redis string. False: it is another record. */
bool ledger_record_as_string(struct backup_row *row);
