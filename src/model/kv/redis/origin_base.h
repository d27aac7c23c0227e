/* Conditional writes. A *series* is the writes of a key from the one that makes the key pending, or from
 * a delete, until the mark ends. The *base* is the value that the cache had before the series. Each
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
    str fields; /* that the series has set, even to their old values: model/kv/origin_fields.h */
    str body;
};

/* The old cluster may have continued such a series. So a new write waits until the series has ended. */
static inline bool origin_is_restored_series(const struct origin_settings *s,
                                             const struct origin_pending *p)
{
    return s->is_conditional && p->generation != s->generation;
}

/* Appends the value of a key as the body of an HTTP message. */
MUST_USE err origin_put_body(struct view *v, str key, const struct kv_row *row, struct buf *out);

/* Before a write: the base of the series that the write would begin. Appends the base's body. */
enum origin_base_kind origin_read_base(struct view *v, str key, struct buf *body);

void origin_put_base(struct view *v, str key, const struct origin_base *base);
bool origin_find_base(struct view *v, str key, struct origin_base *out); /* borrows the texts */
