/* `quorate restore --at TIME`, and `--list`. */
#pragma once

#include "cli/backup/restore_internal.h"

int restore_at(struct verb_call *call);
int restore_list_points(struct verb_call *call);

/* ---- restore_cmd.c ---- */

bool restore_verify(struct restore *r); /* needs `dir` and `secrets`; reads the manifest */
void restore_print_result(const struct restore *r);
void restore_done(struct restore *r);
