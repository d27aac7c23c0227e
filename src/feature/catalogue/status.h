/* How every feature reports a definition in /v1/local. A user who may see no data can read that
 * document, so no text here may quote a key or a value. */
#pragma once

#include "base/buf.h"

struct core;

struct definition_status { /* an empty text is left out */
    u32 keyspace;
    str name, type, state;
    str error;   /* only the name, such as NOPERM */
    str details; /* further JSON members, each after a comma */
};

/* Appends an element to the JSON array that `out` ends in, unless the keyspace is gone. */
void catalogue_put_status(const struct core *map, const struct definition_status *s,
                          struct buf *out);
