/* Conditional writes. A *series* is the writes of a key from the one that makes it pending, or from a
 * delete, until the mark ends. Its *base* is the value that the cache had before the series. Each
 * delivery carries both, so the origin can tell this cache's changes from another program's. */
#pragma once

#include "model/kv/origin.h"

enum origin_base_kind {
    ORIGIN_BASE_NONE, /* the series does not depend on an earlier value */
    ORIGIN_BASE_ABSENT,
    ORIGIN_BASE_VALUE,
    ORIGIN_BASE_TOO_LARGE, /* never stored: the write is refused */
};

/* Of a key that was pending before its origin became conditional. Any value at the origin conflicts. */
#define ORIGIN_BASE_UNKNOWN ORIGIN_BASE_ABSENT

struct origin_base {
    u64 series; /* the version of its first write */
    enum origin_base_kind kind;
    /* The fields of a hash that the series has set, whether or not their values have changed: in
     * hexadecimal with spaces between them, or ORIGIN_ALL_FIELDS. */
    str fields;
    str body;
};

#define ORIGIN_ALL_FIELDS "*"

/* Appends the value of a key as the body of an HTTP message. */
MUST_USE err origin_put_body(struct view *v, str key, const struct kv_row *row, struct buf *out);

/* Before a write: the base that it would begin a series with. Appends the body, if it has one. */
enum origin_base_kind origin_read_base(struct view *v, str key, struct buf *body);

/* These extend a list of fields, and return whether it has changed. */
bool origin_add_field(struct buf *fields, str name);
bool origin_add_all_fields(struct buf *fields);

void origin_put_base(struct view *v, str key, const struct origin_base *base);
bool origin_find_base(struct view *v, str key, struct origin_base *out); /* borrows the texts */
