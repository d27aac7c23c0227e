/* `quorate backup verify`. */
#pragma once

#include "cli/common/verbs.h"

int backup_check(struct verb_call *call); /* the exit status */
