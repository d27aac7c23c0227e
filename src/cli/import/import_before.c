/* Keys that the keyspace had before the import. Each stays the keyspace's own until the source has
 * a key of that name and --on-conflict replace gives it up. From then on it follows the source like
 * any other key, also when the source deletes it. See import.h. */
#include "cli/import/import.h"

#include <errno.h>

enum { REPLACED = 1 }; /* a mark in m->before */
enum { CONFLICTS_NAMED = 5 };

bool import_is_own(const struct import *m, u8 db, str key)
{
    const struct import_key *k = import_keys_find(&m->before, db, key);

    return k && k->mark != REPLACED;
}

bool import_protects(struct import *m, u8 db, str key)
{
    if (m->o.on_conflict == CONFLICT_REPLACE || !import_is_own(m, db, key)) return false;
    struct import_key *k = import_keys_add(&m->aside, db, key);
    k->mark = m->o.on_conflict == CONFLICT_SKIP ? KEY_SKIPPED : KEY_IN_THE_WAY;
    return true;
}

void import_note_replaced(struct import *m, u8 db, str key)
{
    if (m->o.on_conflict != CONFLICT_REPLACE || !import_is_own(m, db, key)) return;
    import_keys_find(&m->before, db, key)->mark = REPLACED;
    m->before_changed = true;
}

bool import_save_before(struct import *m)
{
    if (m->before_changed && !keys_write(m->o.dir, "before", &m->before))
        return import_fail(m, "cannot write into %s: %s", m->o.dir, strerror(errno));
    m->before_changed = false;
    return true;
}

bool import_judge_conflicts(struct import *m, const struct import_keys *conflicts)
{
    struct buf names = {0};
    u64 at = 0, named = 0;

    if (!conflicts->count) return true;
    if (m->o.on_conflict != CONFLICT_FAIL) {
        if (m->o.dry_run)
            import_say(m, "%lu keys are here already and would be %s", conflicts->count,
                       m->o.on_conflict == CONFLICT_SKIP ? "kept" : "replaced");
        return true;
    }
    for (struct import_key *k; named++ < CONFLICTS_NAMED && (k = import_keys_next(conflicts, &at));)
        buf_printf(&names, " %.*s", (int)size_min(k->len, 60), (const char *)k->bytes);
    import_fail(m,
                "%lu keys are here already, nothing was written:%.*s. Use --on-conflict replace to "
                "overwrite them, or --on-conflict skip to keep them",
                conflicts->count, STR_ARG(buf_str(&names)));
    buf_done(&names);
    return false;
}

/* The marks are saved behind the deletes and before any replay, so a resumed import deletes no key
 * that it has already written to. */
bool import_clear_log_conflicts(struct import *m)
{
    u64 at = 0;
    bool ok = true;

    if (m->o.on_conflict != CONFLICT_REPLACE) return true;
    m->to.take = NULL;
    for (struct import_key *k; ok && (k = import_keys_next(&m->log_conflicts, &at));) {
        str key = str_from(k->bytes, k->len);
        m->wrote = true;
        m->to.db = k->db;
        ok = loader_put_words(&m->to, (str[]){STR("DEL"), key}, 2, 0);
        import_note_replaced(m, k->db, key);
    }
    if (!ok || !loader_drain(&m->to)) return import_fail(m, "%s", m->to.problem);
    return import_save_before(m);
}
