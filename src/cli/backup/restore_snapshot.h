/* `quorate restore FILE [KEYSPACE]`, for a file that `etcdctl snapshot save` got from Quorate. */
#pragma once

#include "cli/common/verbs.h"

bool restore_is_snapshot(const char *path);          /* a file, where a backup is a directory */
int restore_snapshot(struct verb_call *call);        /* the exit status */
int restore_verify_snapshot(struct verb_call *call); /* `quorate backup verify FILE` */
