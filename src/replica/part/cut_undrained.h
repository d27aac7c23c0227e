/* For a partial backup: a transaction cannot end while one of its partitions has no quorum. */
#pragma once

#include "replica/part/backup.h"

/* As part_cut_hold, but also with open transactions. The rows lack the writes that are only prepared. */
bool part_cut_hold_undrained(struct part *p, u64 id, nanos until, u64 *last_hlc);
