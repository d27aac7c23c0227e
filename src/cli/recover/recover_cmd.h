/* `quorate recover`: continue a cluster from the directories of its stopped survivors. */
#pragma once

#include "cli/common/verbs.h"

extern const struct noun recover_noun;
