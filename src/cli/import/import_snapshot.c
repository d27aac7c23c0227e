/* The keys of a dump file into the keyspace: import.h. The file is read twice: first all of it, so that one that is damaged, or whose keys
 * are here already, changes nothing. */
#include "cli/import/import.h"

#include "runtime/env/env_real.h"
#include "model/kv/redis/rdb_file.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#define SAVE_EVERY NANOS_SEC

bool import_map_file(struct import *m, const char *path, str *out)
{
    struct stat s;
    int fd = open(path, O_RDONLY | O_CLOEXEC);

    *out = STR("");
    if (fd < 0 || fstat(fd, &s)) {
        if (fd >= 0) close(fd);
        return import_fail(m, "cannot read %s: %s", path, strerror(errno));
    }
    void *at = s.st_size ? mmap(NULL, (size_t)s.st_size, PROT_READ, MAP_SHARED, fd, 0) : NULL;
    close(fd);
    if (at == MAP_FAILED) return import_fail(m, "cannot read %s: %s", path, strerror(errno));
    if (at) *out = str_from(at, (size_t)s.st_size);
    if (at) madvise(at, (size_t)s.st_size, MADV_SEQUENTIAL);
    return true;
}

void import_unmap_file(str bytes)
{
    if (bytes.len) munmap((void *)(uintptr_t)bytes.at, bytes.len);
}

/* ---- looking ---- */

static void count_functions(struct import *m, u64 functions)
{
    if (functions && m->o.dry_run) import_say(m, "%lu libraries of functions", functions);
}

bool import_look(struct import *m, str file)
{
    struct rdb_file f;
    struct rdb_record r;
    struct import_keys conflicts = {0};
    u64 functions = 0, unsupported = 0;
    u8 db;
    bool ok = rdb_file_open(&f, file);

    while (rdb_file_next(&f, &r)) {
        functions += r.kind == RDB_RECORD_FUNCTIONS;
        if (r.kind == RDB_RECORD_MODULE) import_note_module(m, r.module, r.value);
        if (r.kind > RDB_RECORD_MODULE_KEY) continue;
        if (!import_db(m, r.db, &db)) {
            m->left += import_is_wanted(m, r.db);
            continue;
        }
        m->all_keys++;
        m->all_bytes += r.value.len;
        import_note_timed_value(m, r.key, r.type);
        if (r.kind == RDB_RECORD_MODULE_KEY) {
            import_set_aside(m, db, r.key, KEY_UNSUPPORTED);
            import_keys_add(&m->foreign_types, 0, str_of(r.foreign));
            unsupported++;
        }
        if (!import_is_own(m, db, r.key)) continue;
        import_keys_add(&conflicts, db, r.key);
        import_note_replaced(m, db, r.key);
        if (m->o.on_conflict == CONFLICT_SKIP) import_set_aside(m, db, r.key, KEY_SKIPPED);
    }
    ok = ok && !f.problem[0];
    if (!ok) import_fail(m, "%s", f.problem);
    if (ok) count_functions(m, functions);
    ok = ok && import_judge_conflicts(m, &conflicts);
    if (ok && unsupported && !m->o.skips_unsupported && !m->o.dry_run)
        ok = import_fail(m, "%lu keys have a type that Quorate lacks%s", unsupported,
                         m->wrote || m->goes_on ? "" : ", nothing was written");
    rdb_file_done(&f);
    import_keys_done(&conflicts);
    return ok;
}

/* ---- loading ---- */

static bool load_key(struct import_feed *f, const struct rdb_record *r)
{
    struct import *m = f->import;
    struct buf held = {0};
    struct import_value v = {
        .key = r->key, .value = r->value, .type = r->type, .idle_s = r->idle_s, .used = r->used};

    if (!import_db(m, r->db, &v.db)) return true;
    if (r->kind == RDB_RECORD_MODULE_KEY) return true; /* import_look has set it aside */
    const struct import_key *aside = import_keys_find(&m->aside, v.db, r->key);
    if (aside && aside->mark == KEY_SKIPPED) return true;
    if (r->expires && !m->holds_times && r->expire_ms <= (i64)(env_real_wall_us() / 1000)) {
        m->expired++;
        return true;
    }
    if (r->expires) v.expire_ms = import_time_here(m, v.db, r->key, r->expire_ms);
    m->bytes += r->value.len;
    if (import_hold_fields(m, &v.type, v.value, &held)) v.value = buf_str(&held);
    bool ok = import_put_value(m, &v, r->at);
    buf_done(&held);
    return ok;
}

/* What was answered before this moment is not loaded again. */
static bool save(struct import_feed *f, u64 at, u64 db)
{
    struct import *m = f->import;

    f->saved_at = env_real_mono();
    if (!import_end_values(m) || !import_save_before(m)) return false;
    f->state.record_at = at;
    f->state.record_db = db;
    f->state.keys = m->keys;
    return !f->dir[0] ||
           (keys_write(f->dir, "aside", &m->aside) && state_write(f->dir, &f->state)) ||
           import_fail(m, "cannot write into %s: %s", f->dir, strerror(errno));
}

bool import_load(struct import_feed *f, str file)
{
    struct import *m = f->import;
    struct rdb_file rdb;
    struct rdb_record r;
    bool ok = rdb_file_open(&rdb, file);

    m->phase = IMPORT_LOADS;
    m->wrote = true;
    if (f->state.record_at) rdb_file_go(&rdb, f->state.record_at, f->state.record_db);
    f->saved_at = env_real_mono();
    while (ok && rdb_file_next(&rdb, &r)) {
        if (f->saved_at + SAVE_EVERY < env_real_mono()) ok = save(f, r.at, r.db);
        if (!ok) break;
        if (r.kind == RDB_RECORD_FUNCTIONS)
            ok = import_load_library(m, r.value);
        else if (r.kind <= RDB_RECORD_MODULE_KEY)
            ok = load_key(f, &r);
        import_show(m, false);
    }
    if (ok && rdb.problem[0]) ok = import_fail(m, "%s", rdb.problem);
    f->state.loaded = ok;
    ok = ok && save(f, (u64)(rdb.r.at - file.at), 0);
    rdb_file_done(&rdb);
    return ok;
}
