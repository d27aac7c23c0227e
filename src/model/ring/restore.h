/* Backups of eventual keyspaces have the rows of one replica as they were (docs/formats/backup.md). Whoever restores them is one more actor, of no
 * node: each value gets a dot of his, and is told as any change is. So no dot is given out twice, a command may be sent again, and
 * what is written meanwhile is merged.
 *
 *     Q.RESTORE key ROWS       ROWS := items as in news.c, each settled by dots of one actor whose node is 0 */
#pragma once

#include "base/buf.h"

struct backup_format;
struct ring_restore;

extern const struct backup_format ring_backup_format; /* backup.c */

/* `rows` are the second argument of Q.RESTORE; of no key: a library of functions, for FUNCTION LOAD. False ends it. */
typedef bool (*ring_restore_fn)(void *context, str key, str rows);

struct ring_restore *ring_restore_new(u64 chance, ring_restore_fn fn, void *context);
/* In the order of the backup. ERR_MALFORMED: it is no such row. ERR_IO: `fn` gave up. */
MUST_USE err ring_restore_row(struct ring_restore *r, str row, str value);
MUST_USE err ring_restore_end(struct ring_restore *r);                   /* there are no more */
bool ring_restore_has_expired(const struct ring_restore *r, u64 now_us); /* the latest key */
void ring_restore_free(struct ring_restore *r);

/* Do both lie in the same key? */
bool ring_same_key(str row, str other);
bool ring_row_is_of_key(str row, str key);

/* They have formats of level 3, and must be sent as Q.RESTORE key PARTS. */
bool ring_restore_has_new_rows(str rows);
