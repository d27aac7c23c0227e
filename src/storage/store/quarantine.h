/* A copy of a whole database, for rows that no replica can use but that may be the last copy. */
#pragma once

#include "storage/store/kvs.h"

/* Makes the directory `DIR.quarantine-N`, with hard links to the tables. Blocks. Does nothing for
 * an engine without files. */
MUST_USE err kvs_quarantine(struct kvs *k);
