/* The rows of a keyspace as one request sees them, and the one way to change them. Every look-up
 * decides whether a key has expired; every change keeps the counts, the versions and what WATCH
 * needs. */
#pragma once

#include "model/kv/head.h"
#include "model/kv/kv.h"
#include "replica/machine/feed.h"

struct view_marks { /* which old rows are kept, to go back to */
    bool on;
    u64 latest; /* all that changed since this mark */
    u64 outer;  /* the mark before it */
    bool fresh; /* since the latest one a row was kept that had not been since the outer one */
};

struct view {
    struct kv *kv;
    bool applying;                /* may write; else a reader, which leaves the store as it is */
    bool old_rules;               /* the entry has apply_ver 1: docs/formats/entry.md */
    bool has_rules_3;             /* the entry has apply_ver 3; false in a read */
    u64 now_us;                   /* the entry's time, or a reader's */
    u64 ver;                      /* of what is changed */
    u64 seed;                     /* of all chance */
    u32 stream_nodes;             /* of the entry: machine/stream_nodes.h */
    u64 steps;                    /* rows touched and the like */
    u32 lives;                    /* given in this entry: view_life */
    u64 steps_max;                /* then, of an entry: */
    bool (*more)(struct view *v); /* true: it may go on, after a rest perhaps. NULL: it may not */
    bool is_short; /* it may take only so many steps here, and begins anew as a long one */
    bool is_long;  /* it has to */
    bool is_over;  /* it was stopped: nothing of it is to stay */
    u64 ver_before, ver_base_before, clock_before; /* of the state when it began */
    bool spent;         /* the request took too many steps: it goes back to its mark */
    bool drops;         /* lives end with this view */
    bool has_databases; /* in its undo log: flushed or swapped ones */
    bool is_settling;   /* steps are not the request's: hash_settle */
    u32 settled;        /* fields removed that were due */
    struct view_marks marks;
    u64 forgotten;                /* bytes of undo.c before its present ones */
    u32 settles;                  /* calls of view_settle */
    bool recuts;                  /* pieces.c: they do not become again what they were */
    void (*rest)(struct view *v); /* of a reader that may rest between two turns */
    u64 held_bytes;               /* by its script or query, at the latest pause */
    u64 rest_at;                  /* after so many steps */
    bool notes_uses;              /* of keys that are found: kv_note_use */
    u64 last_use;                 /* the latest one's hash */
    bool scans;                   /* it walks over rows: nothing may be applied while it rests */
    bool lets_indexes_change;     /* while it is suspended: model/search */
    bool need_tick; /* a reader met a key that expires between the kv's clock and its own */
    bool hides_expired, has_hidden; /* ENTRY_HIDES_EXPIRED; has_hidden then replaces need_tick */
    err failed;                     /* the store's: what was seen since is worth nothing */
};

/* A key or a field has expired by the reader's clock, but not by the log's. */
static inline void view_meet_unlogged_expiry(struct view *v)
{
    v->has_hidden |= v->hides_expired;
    v->need_tick |= !v->hides_expired;
}

/* A committed entry's, as version `ver`, which grows from call to call. */
void view_begin_entry(struct view *v, struct kv *kv, u64 hlc, u64 ver, u64 seed);
/* Behind a first try that was taken back. */
void view_begin_again(struct view *v);
/* Versions of the entries behind this one are above that number. */
void view_pass_version(struct view *v, u64 number);
/* After all was taken back: this entry may come again. */
void view_unbegin(const struct view *v);
/* A reader's, between entries; now_us is by its own clock. */
void view_begin_read(struct view *v, struct kv *kv, u64 now_us, u64 seed);
void view_end(struct view *v);

/* The live row of a key. An expired one is absent, and removed when applying: the row of an earlier
 * view_find is then gone, too, so copy a value (view_keep_value) before looking for another key. */
bool view_find(struct view *v, u8 db, str key, struct kv_row *row);

/* Whether this view deletes the key, or fields of it, once they have expired. Otherwise it only
 * hides them. */
bool view_removes_expired(const struct view *v, str key);

/* What lies there, be its time over or not; nothing is removed, and no tick asked for. */
bool view_find_any(struct view *v, u8 db, str key, struct kv_row *row);

/* The same as view_find for a row at hand during a walk; never removes. */
bool view_row_is_live(struct view *v, const struct kv_head *head);

/* Copy a row's value, and let row->value be the copy; good until the next call of this. */
void view_keep_value(struct view *v, struct kv_row *row);

/* Write a string. `old` is the key's row from view_find, or NULL: created. `value` must not be the
 * store's. */
void view_put(struct view *v, u8 db, str key, const struct kv_row *old, str value, u16 flags,
              u64 expire_us);

/* Write another expiry time, keeping the value. Counts as a change. */
void view_put_expiry(struct view *v, u8 db, str key, struct kv_row *row, u64 expire_us);

void view_remove(struct view *v, u8 db, str key, const struct kv_row *row);

/* ---- Values of many elements: kv/value.h stands on these ---- */

/* As view_put for any type: `as` has type, flags, count and expire_us, and the value is head, then
 * body. Pages of the old value end unless the new one is of the same life. */
void view_put_value(struct view *v, u8 db, str key, const struct kv_row *old,
                    const struct kv_head *as, str head, str body);

/* Another key of the same slot has its pages now. */
void view_remove_head(struct view *v, u8 db, str key, const struct kv_row *row);

/* A life that no value ever had, for its pages. */
struct store_life view_life(struct view *v, str key);

/* All pages of a life vanish when the view ends; their numbers are below next_page. */
void view_end_life(struct view *v, u8 db, const struct store_life *life, u64 next_page);

/* Pages of a value. Bytes stay good until that page is put or deleted, or the view ends. */
MUST_USE err view_page(struct view *v, u8 db, const struct store_life *life, u64 page, str *out);
/* *bytes_before: of the page that was there. */
MUST_USE err view_put_page(struct view *v, u8 db, const struct store_life *life, u64 page, str head,
                           str body, size_t *bytes_before);
/* The same for a number that the life never used, which saves a lookup. */
void view_add_page(struct view *v, u8 db, const struct store_life *life, u64 page, str head,
                   str body);
/* edit->old is what view_page gave. */
void view_edit_page(struct view *v, u8 db, const struct store_life *life, u64 page,
                    const struct edit *edit);
MUST_USE err view_delete_page(struct view *v, u8 db, const struct store_life *life, u64 page,
                              size_t *bytes_before);

/* ---- All or nothing ---- */

/* From the first mark on, the view keeps old rows, to go back to any mark of the same entry: as if
 * nothing had been changed since. */
u64 view_mark(struct view *v);
/* What feeds were told up to here stays, unless something before it is taken back. */
void view_keep_told(struct view *v);
void view_back(struct view *v, u64 mark);
/* Nobody goes back to the latest mark any more, perhaps to one before: `marks` as they were then. What was kept for this one alone
 * goes: a script may change the same rows a million times. */
void view_unmark(struct view *v, const struct view_marks *before);
/* Before a whole database is emptied or exchanged. Under apply rules 1 nobody goes back behind this. False: one that may have to
 * begin anew must not, so return at once. */
MUST_USE bool view_settle(struct view *v);
/* `count` databases from `first` on hold nothing any more. False: there are not enough keyspace ids
 * left, and nothing was done. */
bool view_flush(struct view *v, u8 first, u32 count);
void view_swap(struct view *v, u8 a, u8 b); /* two different ones */

/* Whether what WATCH saw still holds. */
bool view_watch_holds(struct view *v, u8 db, bool exists, u64 ver, str key);

/* WATCH: what view_watch_holds must find unchanged. *ver is to be handed back as it is: it stands
 * for the key's row, or, if the key is absent, for the state. */
MUST_USE err kv_watch(struct kv *kv, u8 db, str key, u64 now_us, bool *exists, u64 *ver);

/* A TICK entry: the keys that a leader found expired, or how far stamps are ahead of the time they
 * tell. */
MUST_USE err view_tick(struct view *v, str body);

/* A hint without effect but on time: this key will be looked for soon. See store_prefetch. */
void kv_prefetch(struct kv *kv, u8 db, str key);

/* The same for a row on disk: store_fetch. */
u64 kv_fetch(struct kv *kv, u8 db, str key);

/* For a read that cannot pause. Either function cancels a long read, and sets is_long: the first
 * where the read would pause, and the second before work that is charged in advance. */
void view_cancel_at_pause(struct view *v, u64 steps);
void view_cancel_at_charge(struct view *v);
/* Before work that has no price in steps, in units of the meter. False: such a read is cancelled. */
bool view_may_work(struct view *v, u64 units);

/* Reports to the work meter alone (base/meter.h). */
void view_work(struct view *v, u64 units);
struct meter *view_meter(struct view *v);

/* Count steps. False: an applied entry takes more than it may. */
bool view_charge(struct view *v, u64 steps);

/* This took longer than its steps say, and steps stay what they were, as all replicas count them: a long entry rests the sooner. */
static inline void view_tire(struct view *v, u64 steps)
{
    if (UNLIKELY(v->more) && v->steps_max > v->steps)
        v->steps_max -= u64_min(steps, v->steps_max - v->steps);
}

/* A long read may rest here: no walk over the store is open. What it has borrowed stays. */
static inline void view_rest(struct view *v)
{
    if (UNLIKELY(v->rest) && v->steps >= v->rest_at) v->rest(v);
}

/* For who wants to know (machine/feed.h): a key is gone, and no command removed it. */
void view_tell_gone(struct view *v, enum feed_kind kind, u8 db, str key);

/* What others wait for: elements that the key has now and had not. */
void view_event(struct view *v, u8 db, str key, u64 elements);
void view_tell_free(struct view *v, u8 db, str key);
void view_tell_change(struct view *v, str key); /* for who keeps a copy of its value */
