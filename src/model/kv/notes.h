/* What a command does to keys, one thing after the other, while somebody wants to be told of it: its
 * notifications follow from that (kv/redis/notices.c). */
#pragma once

#include "model/kv/view.h"

enum note_kind {
    NOTE_CREATED = 1,
    NOTE_CHANGED,
    NOTE_TIMED, /* nothing but the time at which it ends */
    NOTE_REMOVED,
    NOTE_EXPIRED,   /* removed because its time was over */
    NOTE_SETTLED,   /* fields of a hash were, and the next note may say that it is gone */
    NOTE_CONSUMER,  /* a group of a stream has one more */
    NOTE_DUPLICATE, /* an XADD added nothing; the next note is of its counter alone */
    NOTE_DATABASE,  /* all keys of the database went, or others came */
};

struct note {
    u8 kind, db;
    bool ends;       /* at some time */
    bool is_settled; /* NOTE_REMOVED of a hash whose last field has expired */
    i64 more;        /* elements */
    str key;
};

void notes_add(struct view *v, const struct note *n);
bool notes_next(struct reader *r, struct note *out);
