/* Consumer groups of a stream: their names, their consumers, and which entries were given to whom and not
 * acknowledged yet. A stream with a group has trees (stream_grow). Names are borrowed as all texts. */
#pragma once

#include "kv/stream_rows.h"

#define STREAM_READ_UNKNOWN (-1)

struct stream_group {
    u64 number;
    struct stream_id last; /* the latest entry that was given to anybody */
    i64 read;              /* how many entries lie up to it, of all the stream ever had */
};
MUST_USE err stream_group_find(struct value *x, str name, struct stream_group *out, bool *found);
/* A new one takes its number from stream_own. */
MUST_USE err stream_group_put(struct value *x, str name, const struct stream_group *g);
/* With its consumers and what is pending. */
MUST_USE err stream_group_remove(struct value *x, str name, const struct stream_group *g);

struct stream_consumer {
    u64 number, seen_ms;
};
MUST_USE err stream_consumer_find(struct value *x, const struct stream_group *g, str name,
                                  struct stream_consumer *out, bool *found);
/* The same; a new one gets a number. */
MUST_USE err stream_consumer_see(struct value *x, const struct stream_group *g, str name,
                                 u64 now_ms, struct stream_consumer *out, bool *is_new);
/* With what is pending of it: so many entries. */
MUST_USE err stream_consumer_remove(struct value *x, const struct stream_group *g, str name,
                                    const struct stream_consumer *c, u64 *pending);
MUST_USE err stream_consumer_name(struct value *x, u64 number, str *out);

struct stream_pending {
    struct stream_id id;
    u64 consumer, given_ms, times;
};
MUST_USE err stream_pending_find(struct value *x, const struct stream_group *g, struct stream_id id,
                                 struct stream_pending *out, bool *found);
/* `before`: whose it is now, 0: nobody's. */
MUST_USE err stream_pending_put(struct value *x, const struct stream_group *g,
                                const struct stream_pending *p, u64 before);
MUST_USE err stream_pending_remove(struct value *x, const struct stream_group *g,
                                   const struct stream_pending *p);

/* Walks, which a change of the value ends:
 *
 *     err e = stream_groups(x, &w);
 *     while (!e && w.left) e = stream_next_group(&w, &name, &group);
 */
MUST_USE err stream_groups(struct value *x, struct stream_rows *w);
MUST_USE err stream_next_group(struct stream_rows *w, str *name, struct stream_group *out);
MUST_USE err stream_consumers(struct value *x, const struct stream_group *g, struct stream_rows *w);
MUST_USE err stream_next_consumer(struct stream_rows *w, str *name, struct stream_consumer *out);
/* From an id on: those of a group, or of one consumer, of which only the id is told. */
MUST_USE err stream_pendings(struct value *x, const struct stream_group *g, struct stream_id from,
                             struct stream_rows *w);
MUST_USE err stream_next_pending(struct stream_rows *w, struct stream_pending *out);
MUST_USE err stream_last_pending(struct value *x, const struct stream_group *g,
                                 struct stream_id *out); /* there is one */
MUST_USE err stream_pendings_of(struct value *x, u64 consumer, struct stream_id from,
                                struct stream_rows *w);
MUST_USE err stream_next_pending_id(struct stream_rows *w, struct stream_id *out);
