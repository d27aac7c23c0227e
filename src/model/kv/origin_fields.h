/* The hash fields that a series of conditional writes has set, as the HTTP field Quorate-Set lists
 * them (docs/formats/origins.md). Each field has the version of the latest write that set it.
 *
 *     fields := word, separated by spaces
 *     word   := (name in hexadecimal | "*") ":" version in decimal */
#pragma once

#include "base/buf.h"

/* A list that would grow beyond 4 KiB becomes "*". */
void origin_fields_set(struct buf *fields, str name, u64 version);
void origin_fields_set_all(struct buf *fields, u64 version);
bool origin_fields_is_set_after(str fields, str name, u64 version);
