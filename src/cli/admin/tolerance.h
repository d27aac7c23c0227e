/* The commands that print the verdict on fault tolerance. */
#pragma once

#include "cli/common/verbs.h"

extern const struct flag_table tolerance_flags;

int tolerance_ok_to_stop(struct verb_call *call);
int tolerance_ok_to_wipe(struct verb_call *call);
int tolerance_print_table(struct verb_call *call); /* quorate status --tolerance */
