/* `quorate backup verify`. */
#pragma once

#include "cli/common/verbs.h"

#define BACKUP_EXIT_PARTIAL 3

struct backup_keys;

/* Names on standard error what --skip-damaged has left out. */
void backup_print_missing(const char *dir, const struct backup_keys *keys);
int backup_check(struct verb_call *call); /* the exit status */
