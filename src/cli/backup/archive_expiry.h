/* Applies the schedule's `keep` to the index. archive_images.c then deletes the generations before
 * a->stored_first_log. The log's thread calls both functions with the lock. */
#pragma once

#include "cli/backup/archive_agent.h"

/* Before the index is stored. */
void archive_expire(struct archive_agent *a);
/* While the repository refuses writes. A full repository takes no new index, so this releases the
 * generations that neither the agent's index nor the encoded index `stored` needs for `keep`.
 * True: `stored` has lost a generation. */
bool archive_expire_stored(struct archive_agent *a, struct buf *stored);
