/* What the leader still logs while disks are full: entries that let a machine with files delete
 * some (machine/files.h). */
#pragma once

#include "replica/part/part_internal.h"

void sweep_for_space(struct part *p); /* in place of sweep_turn */
