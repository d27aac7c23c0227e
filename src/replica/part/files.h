/* Inside a partition whose machine has segment files. part_internal.h declares the rest of files.c. */
#pragma once

#include "replica/part/part_internal.h"
#include "storage/segments/segments.h"

/* The files of the store's latest checkpoint. The caller owns the list. */
MUST_USE err files_read_list(struct part *p, struct segment_list *out);

/* checkpoint.c: when the files want a checkpoint even without a new entry. */
nanos checkpoint_files_due_at(const struct part *p);
