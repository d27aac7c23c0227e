/* Removes what an earlier release has left out of a purge's reach: storage/store/page_sweep.h. */
#pragma once

#include <stdbool.h>

struct node;

/* At the first start after an upgrade, before the first iteration. Does nothing without encryption
 * or without subjects. Blocks. False: purges are refused, and the next start must try again. */
bool purge_upgrade_store(struct node *n);
