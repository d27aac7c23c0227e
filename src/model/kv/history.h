/* The past of a partition (docs/design/consistency.md): what entries replaced and removed, each row with the stamp until which it held. It is part of the
 * state, the same on every replica, and lies in rows of its own:
 *
 *   key 'h'                fmt:u8 = 1 | window_us:u64 | bytes_max:u64 | changed:u64 | floor:u64 | ahead_us:u64 | pieces:u64
 *   key 'h' | n:u64be      a piece (kept_log.h) of old rows, by `until`:
 *
 *   old row                until:u64 | what:u8 | name_len:u32 | len:u32 | name | bytes
 *     0 absent             there was no such row
 *     1 row                its bytes as they were; a head is packed (head.c)
 *     2 life               pages that nobody reads any more when this goes: name is their key,
 *                          bytes are keyspace:u32 | ver:u64 | n:u32 | pages:u64 */
#pragma once

#include "model/kv/kept_log.h"
#include "model/kv/view.h"
#include "storage/store/past.h"

struct history {
    struct kept_log log;
    struct past index;
    /* Rows that were recorded out of order, as apply rules 1 can: each name with the stamp before
     * which its versions do not fit together. Derived from the log, like the index. */
    struct past damaged;
    bool met_damage; /* by the read in progress */
    u64 newest;      /* the greatest `until` of all rows */
    u64 disorder;    /* no row has an `until` more than this below that of an earlier row */
    struct keep_past set;
    u64 bytes;      /* that it takes, of set.bytes_max */
    u64 floor;      /* moments before it cannot be asked for */
    u64 latest;     /* `until` of the latest piece's rows, at most */
    u64 ahead_us;   /* of the stamps in it: kv.ahead_us */
    struct buf row; /* scratch */
};

void history_free(struct history *h); /* NULL is accepted */

/* The body of a HISTORY entry, if the log has to say this; and what follows from one: from now on so much is kept. */
void history_say(const struct kv *kv, const struct keep_past *set, struct buf *body);
MUST_USE err history_set(struct kv *kv, str body);
/* An entry begins, and ends with what it changed. `until`: the stamp from which on that holds. */
void history_begin(struct view *v);
void history_take(struct view *v, u64 until);
/* An entry behind this time drops the oldest; 0: there is nothing. */
u64 history_ends_us(const struct kv *kv);
/* A whole database is about to go: there is nothing to go back to. */
void history_forget(struct kv *kv);

/* ---- readers ---- */

enum history_verdict {
    HISTORY_HAS_IT,
    HISTORY_NOT_KEPT,
    HISTORY_GONE,   /* before the floor */
    HISTORY_TO_COME /* the log has not come so far */
};
/* Until history_leave all reads of the store are of the moment `at`, a stamp less kv.ahead_us. */
enum history_verdict history_enter(struct kv *kv, u64 at);
void history_leave(struct kv *kv);
u64 history_floor_us(const struct kv *kv); /* as a time */

/* As store_scan_to and store_scan_keys, of that moment. */
MUST_USE err history_scan(const struct kv *kv, u32 keyspace, u64 from, u64 last, u64 count,
                          store_visit_fn visit, void *context, u64 *next);
MUST_USE err history_scan_keys(const struct kv *kv, u32 keyspace, str from, str to, u64 count,
                               store_visit_fn visit, void *context, struct buf *next, bool *more);

/* The keys of a database that are not now what they were at that moment. The view may rest. */
void history_each_changed(struct view *v, u8 db, machine_key_fn fn, void *context);

/* ---- state ---- */

void history_each(struct kv *kv, enum machine_rows which, machine_row_fn fn, void *context);
MUST_USE err history_restore(struct kv *kv, str key, str value);
u64 history_digest(struct kv *kv);
/* Before and behind kv_merge: what both sides had, each of its own keys. */
struct history *history_unite(struct kv *left, const struct kv *right);
void history_replace(struct kv *kv, struct history *with);
