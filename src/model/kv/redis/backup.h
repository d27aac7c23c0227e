/* Values as a backup has them: docs/formats/backup.md. */
#pragma once

#include "replica/machine/machine.h"

/* machine_ops.backup.row. A collection comes as its elements, a large one in pieces. */
MUST_USE err kv_backup_row(const struct machine_backup *b, u32 keyspace, str key, str value,
                           u64 *from, struct buf *out, bool *told);
/* machine.h: backup_script. Scripts that came only with an EVAL are a cache, and are left out. */
MUST_USE err kv_backup_script(str key, str value, struct buf *out, bool *told);
