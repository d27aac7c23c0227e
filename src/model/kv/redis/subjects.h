/* Q.SUBJECT in a partition: the keys, the record and the erasure of a data subject (kv/subject.h),
 * and the purge of what the partition still keeps of erased subjects.
 *
 * Each erasure gets a mark, a timestamp that is not below the position of its deletions in any feed.
 * A purge up to a mark drops the feed records up to it, the history, and the replies of sessions. A
 * split copies those to both halves, so every partition is purged to the keyspace's highest mark. */
#pragma once

#include "model/kv/subject.h"
#include "replica/machine/backup.h"

struct kv_call;
struct kv_machine;
struct machine;
struct redis_command;

#define SUBJECTS_ROW_LETTER       'e'
#define KV_SUBJECT_DB_IS_RESERVED "ERR a keyspace with subjects reserves database 15"

struct subject_marks {
    u64 erased; /* the highest mark that the partition knows */
    u64 purged;
};

struct subject_marks subjects_marks_of(const struct machine *m); /* zero for other machines */

/* Would the command use the reserved database? */
bool subjects_forbid(const struct redis_command *cmd, u8 db, const str *argv, u32 argc);
bool subjects_is_command(const struct redis_command *cmd); /* a subcommand of Q.SUBJECT */

/* For machine_ops.local_rows. */
MUST_USE err subjects_restore(struct kv_machine *m, str key, str value);
void subjects_unite(struct kv_machine *left, const struct kv_machine *right);
/* After a loss of the partition's row: rebuilds the row from the subjects' records. */
MUST_USE err subjects_repair(struct kv_machine *m);

/* ---- subject_rows.c: backups ---- */

/* Gives a record of a backup to `emit` in parts that each belong to one subject, or to none. Each
 * part is a record that a restore takes. False: `emit` said so, or the record is damaged. */
typedef bool (*subject_row_fn)(void *context, str subject, const struct backup_row *row);
bool subjects_split_row(const struct backup_row *row, subject_row_fn emit, void *context);
/* Of such a part that is a change in a subscription: its time. Else UINT64_MAX. */
u64 subjects_change_time(const struct backup_row *part);

/* The requests by which a backup reads and creates the subjects' keys. */
extern const struct restore_model kv_subject_keys_model;
