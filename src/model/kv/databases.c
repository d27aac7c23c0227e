/* Whole databases. A database is a keyspace id: emptying it is a new id, exchanging two is
 * exchanging their ids, and neither looks at a row. */
#include "base/mutant.h"
#include "model/kv/changed.h"
#include "model/kv/history.h"
#include "model/kv/images.h"
#include "model/kv/segments.h"
#include "model/kv/undo.h"
#include "replica/machine/feed.h"

/* The database stops showing what it shows now: remember for the WATCH of an absent key when the
 * last key was made in it. */
static void lose_contents(struct kv_db *d) { d->gone_ver = u64_max(d->gone_ver, d->created_ver); }

/* Of any key: it may be another one now, or none, which matters to those who read in a group. */
static void tell_all(struct kv *kv, enum feed_kind kind)
{
    if (feed_wants(kv->feed, kind)) feed_add(kv->feed, &(struct feed_event){.kind = (u8)kind});
}

static void drop_rows(struct kv *kv, u8 db)
{
    struct kv_place p, before;

    for (u32 at = 0, start = 0; kv_db_place(kv, db, &at, &p); start = at) {
        bool again = false; /* an id may stand in the list twice */
        for (u32 i = 0; i < start && kv_db_place(kv, db, &i, &before);)
            again |= before.keyspace == p.keyspace;
        if (!again) store_drop_keyspace(kv->store, p.keyspace);
    }
}

/* The rows stay in the store until the flush is final. */
static void note_flush(struct view *v, u8 db)
{
    struct kv *kv = v->kv;
    struct database_undo undo = {
        .meter_was_partial = kv->meter.is_partial, .db = db, .next_keyspace = kv->next_keyspace};

    kv_db_copy(kv, &kv->dbs[db], &undo.flushed);
    undo_note_database(v, &undo);
}

bool view_flush(struct view *v, u8 first, u32 count)
{
    struct kv *kv = v->kv;
    const struct kv_options *o = &kv->options;
    u32 left = o->keyspace_count - (kv->next_keyspace - o->keyspace_first), wanted = 0;
    bool is_final = !undo_covers_databases(v);

    for (u32 db = first; db < first + count; db++) wanted += kv->dbs[db].keys > 0;
    if (wanted > left) return false;
    if (wanted && is_final) history_forget(kv);
    for (u32 db = first; db < first + count; db++) {
        struct kv_db *d = &kv->dbs[db];
        if (d->keys == 0) continue;
        if (is_final)
            drop_rows(kv, (u8)db);
        else
            note_flush(v, (u8)db);
        lose_contents(d);
        if (db == 0 && !MUTANT(index_survives_flush)) kv_note_all_changed(kv);
        if (db == 0 && kv->images) images_note_database(v);
        d->created_ver = 0;
        kv_db_renew(kv, d, kv->next_keyspace++);
        if (is_final && store_was_cut(kv->store)) kv_own(kv, false);
    }
    if (kv->meter.is_partial) kv_meter_begin(kv);
    if (wanted) tell_all(kv, FEED_ELEMENTS);
    tell_all(kv, FEED_CHANGED); /* as Redis does, also of an empty database */
    return true;
}

static void exchange(struct kv_db *a, struct kv_db *b)
{
    struct kv_db kept = *a;

    *a = *b;
    *b = kept;
}

void view_swap(struct view *v, u8 a, u8 b)
{
    struct kv *kv = v->kv;
    struct kv_db *first = &kv->dbs[a], *second = &kv->dbs[b];

    if (undo_covers_databases(v))
        undo_note_database(v, &(struct database_undo){.is_swap = true,
                                                      .meter_was_partial = kv->meter.is_partial,
                                                      .db = a,
                                                      .other = b,
                                                      .gone_ver = first->gone_ver,
                                                      .other_gone_ver = second->gone_ver});
    else
        history_forget(kv);
    lose_contents(first);
    lose_contents(second);
    exchange(first, second);
    if (a == 0 || b == 0) kv_note_all_changed(kv);
    if ((a == 0 || b == 0) && kv->images) images_note_database(v);
    /* What was lost stays with the number, all else goes with the contents. */
    u64 gone_ver = first->gone_ver;
    first->gone_ver = second->gone_ver;
    second->gone_ver = gone_ver;
    if (kv->meter.is_partial) kv_meter_begin(kv);
    tell_all(kv, FEED_ELEMENTS);
    tell_all(kv, FEED_CHANGED);
}

void database_restore(struct kv *kv, struct database_undo *d)
{
    if (d->is_swap) {
        exchange(&kv->dbs[d->db], &kv->dbs[d->other]);
        kv->dbs[d->db].gone_ver = d->gone_ver;
        kv->dbs[d->other].gone_ver = d->other_gone_ver;
    } else {
        kv_db_done(&kv->dbs[d->db]);
        kv->dbs[d->db] = d->flushed;
        kv->next_keyspace = d->next_keyspace;
    }
    if (d->meter_was_partial || kv->meter.is_partial) kv_meter_begin(kv);
}

void database_discard(struct kv *kv, struct database_undo *d)
{
    if (d->is_swap) return;
    exchange(&kv->dbs[d->db], &d->flushed); /* drop_rows walks the partition's own databases */
    drop_rows(kv, d->db);
    exchange(&kv->dbs[d->db], &d->flushed);
    kv_db_done(&d->flushed);
}
