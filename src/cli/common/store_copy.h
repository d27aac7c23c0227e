/* A disposable copy of a stopped node's store, inside the node's directory. Table files never change,
 * so the copy has hard links to them, and takes little space. */
#pragma once

#include "base/err.h"

#define STORE_COPY_DIR "recovery.tmp"

/* The caller holds the directory's lock. The copy is DIR/recovery.tmp/store. */
MUST_USE err store_copy_make(const char *dir);
void store_copy_remove(const char *dir);
