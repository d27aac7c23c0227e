/* For the view, and for history.c, which keeps what it has: see undo.c. */
#pragma once

#include "model/kv/state.h"
#include "model/kv/view.h"

enum undo_kind { UNDO_HEAD, UNDO_PAGE, UNDO_EDIT, UNDO_LIFE, UNDO_FEED, UNDO_DATABASE };

struct undone {
    u8 kind, db;
    bool was;   /* there */
    u64 before; /* place + 1 of a note of the same row since the outer mark; 0: there may be none */
    u64 created_ver, deleted_ver; /* of a head: what WATCH looks at where there is no key */
    u32 keyspace;
    struct store_life life;
    u64 page;        /* of a life: all its pages are below it */
    str head, bytes; /* of the row, one behind the other; read back, all of it is in `bytes` */
};

/* What the view has changed and might take back yet, the first change of a row before others of it. */
typedef void (*undone_fn)(void *context, const struct undone *u);
void undo_each(struct view *v, undone_fn fn, void *context);

/* The row of a key before it is changed; `old` NULL: there was none. */
void undo_note_head(struct view *v, u8 db, str key, const struct kv_row *old);
void undo_note_page(struct view *v, u32 keyspace, const struct store_life *life, u64 page, bool was,
                    str bytes);
/* The same before an edit. It keeps only the bytes that change, where nobody needs the whole page. */
void undo_note_edit(struct view *v, u32 keyspace, const struct store_life *life, u64 page,
                    const struct edit *edit);
/* Its head goes now; its pages when the view ends, unless it goes back. */
void undo_drop_later(struct view *v, u32 keyspace, const struct store_life *life, u64 pages_max);

/* Whether a flush or swap can be undone like any other change. */
static inline bool undo_covers_databases(const struct view *v)
{
    return v->marks.on && !v->old_rules;
}

struct database_undo { /* what a flush or a swap replaced */
    bool is_swap, meter_was_partial;
    u8 db, other;
    u32 next_keyspace;
    u64 gone_ver, other_gone_ver; /* of a swap */
    struct kv_db flushed;         /* owned; its rows are still in the store */
};
void undo_note_database(struct view *v, const struct database_undo *d);
/* databases.c. Each note ends in one of these two. */
void database_restore(struct kv *kv, struct database_undo *d);
void database_discard(struct kv *kv, struct database_undo *d);

/* Where they were noted; the notes stay. */
void undo_forget_pages(struct view *v);
/* What was done stays: marks from before lead here. */
void undo_forget(struct view *v);
