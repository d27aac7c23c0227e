/* Fragments that a forced recovery cannot place. They move to ROOT/quarantine, where the node does
 * not look, and stay until an operator deletes them. */
#pragma once

#include "storage/chunks/directory.h"
#include "storage/chunks/root.h"

typedef bool (*chunk_filter_fn)(const void *context, const struct chunk_dir *dir,
                                const struct chunk_id *id);

/* On all disks of a stopped node. */
MUST_USE err chunk_quarantine(struct env *env, chunk_filter_fn is_unknown, const void *context);
