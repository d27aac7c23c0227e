/* Whole databases: FLUSHDB, FLUSHALL, SWAPDB, DBSIZE. */
#include "base/mutant.h"
#include "model/kv/notes.h"
#include "model/kv/origin.h"
#include "model/kv/redis/call.h"
#include "model/kv/subject.h"
#include "storage/store/gaps.h"

static bool get_flush_mode(struct kv_call *c)
{
    /* Emptying takes no time either way. */
    if (c->argc == 1) return true;
    if (c->argc == 2 && (str_is_word(c->argv[1], "sync") || str_is_word(c->argv[1], "async")))
        return true;
    kv_reply_syntax_error(c);
    return false;
}

static void flush(struct kv_call *c, u8 first, u32 count)
{
    if (!get_flush_mode(c)) return;
    if (!view_settle(c->view)) return;
    kv_reads_forget(c->machine);
    if (view_flush(c->view, first, count)) {
        /* A transaction runs the command when it prepares, and again when it commits. */
        if (c->view->now_us > c->machine->flushed_us + 1000000)
            c->machine->flushed_us = c->view->now_us;
        for (u32 i = 0; i < count; i++)
            notes_add(c->view, &(struct note){.kind = NOTE_DATABASE, .db = (u8)(first + i)});
        kv_reply_ok(c);
    } else
        resp_error(&c->w,
                   "ERR this partition's databases were emptied as often as its block of ids "
                   "allows; delete the keys, or copy them to a new keyspace");
}

void cmd_flushdb(struct kv_call *c) { flush(c, c->db, 1); }

void cmd_flushall(struct kv_call *c)
{
    const struct kv *kv = c->machine->kv;
    bool keeps_subjects = kv->has_subjects && !MUTANT(flush_drops_subject_keys);

    flush(c, 0, kv->origin ? ORIGIN_DB_ENTRIES : keeps_subjects ? SUBJECT_DB : KV_DATABASES);
}

void cmd_swapdb(struct kv_call *c)
{
    i32 a, b;

    if (!kv_get_int(c, c->argv[1], "invalid first DB index", &a)) return;
    if (!kv_get_int(c, c->argv[2], "invalid second DB index", &b)) return;
    if (a < 0 || a >= KV_DATABASES || b < 0 || b >= KV_DATABASES) {
        resp_error(&c->w, "ERR DB index is out of range");
        return;
    }
    if (!view_settle(c->view)) return;
    kv_reads_forget(c->machine);
    if (a != b) {
        view_swap(c->view, (u8)a, (u8)b);
        notes_add(c->view, &(struct note){.kind = NOTE_DATABASE, .db = (u8)a});
        notes_add(c->view, &(struct note){.kind = NOTE_DATABASE, .db = (u8)b});
    }
    kv_reply_ok(c);
}

void cmd_dbsize(struct kv_call *c)
{
    struct kv_db_stats stats;

    if (!kv_ok(c, store_read_all_gaps(c->machine->kv->store))) return;
    kv_db_stats(c->machine->kv, c->db, &stats);
    resp_integer(&c->w, c->machine->kv->has_subjects && c->db == SUBJECT_DB ? 0 : (i64)stats.keys);
}
