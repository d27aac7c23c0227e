/* Hashes: fields with values, and for some a time to end at. The functions take a value that
 * value_open gave; value_save is the caller's, behind the last change.
 *
 * A field that is due is absent for all of them, though it may lie there still: view_find has the
 * first ones removed before it shows a row, never all, as there may be a million. */
#pragma once

#include "model/kv/value.h"

struct hash_field {
    str field, value; /* borrowed as from a page or a row */
    u64 expire_us;    /* 0: never */
};

MUST_USE err hash_get(struct value *x, str field, str *value, bool *found);

/* The field then never expires, unless it was there and keeps its time. */
enum hash_time { HASH_FORGET_TIME, HASH_KEEP_TIME };
MUST_USE err hash_set(struct value *x, str field, str value, enum hash_time time, bool *created);
MUST_USE err hash_remove(struct value *x, str field, bool *removed);

MUST_USE err hash_get_time(struct value *x, str field, u64 *expire_us, bool *found);
/* Of a field that is there. A time to come, or 0. */
MUST_USE err hash_set_time(struct value *x, str field, u64 expire_us);

/* How many fields there are. */
MUST_USE err hash_count(struct value *x, u64 *out);

/* Fields in the order of HGETALL, from number `at` on. A change of the hash ends the walk. */
struct hash_walk {
    struct value *x;
    u64 at;
    struct reader texts;
    struct tree_cursor fields, times; /* in one order; some have no time */
    str timed;                        /* the next field that has one, as a tree's key */
    u64 expire_us;                    /* its time; 0: there is none behind */
};
MUST_USE err hash_walk_at(struct value *x, u64 at, struct hash_walk *w);
/* False: to walk from anywhere is to pass all fields before, as some are due and lie there still. */
bool hash_seeks(const struct value *x);
MUST_USE err hash_next(struct hash_walk *w, struct hash_field *out, bool *there);

/* A field that lies in tree 0: is it due? */
MUST_USE err hash_hides(struct value *x, str field, bool *hidden);

/* ---- For view_find and those who look for what is due ---- */

/* Fields whose time is over at now_us, though they lie there. */
MUST_USE err hash_count_due(struct value *x, u64 now_us, u64 *out);

/* The earliest time at which a field expires, also if it is due; 0: none does. */
MUST_USE err hash_first_end(struct value *x, u64 *out);

/* A row with HEAD_TIMED was found: remove what is due, as far as an entry may; then read the row again.
 * A reader changes nothing, and may need a TICK. False: no field is left, or the view says why not. */
bool hash_settle(struct view *v, u8 db, str key, const struct kv_row *row);
