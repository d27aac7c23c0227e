/* From a running server: its snapshot, then its writes as they come: import.h. */
#include "cli/import/import_replica.h"

#include "cli/client/dial.h"
#include "runtime/env/env_real.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

enum { REST_MS = 5, RESTARTS_MAX = 5 };
#define RESTARTS_WINDOW (3600 * NANOS_SEC) /* each restart makes the source fork */
#define TOPOLOGY_EVERY  (2 * NANOS_SEC)

/* ---- what is here already ---- */

static bool note_db(struct import *m, u8 db)
{
    struct buf cursor = {0}, keys = {0};
    bool ok = true;

    do {
        buf_clear(&keys);
        ok = import_scan(&m->to, db, &cursor, &keys) || import_fail(m, "%s", m->to.problem);
        for (struct reader r = reader_of(buf_str(&keys)); ok && reader_left(&r);)
            import_keys_add(&m->before, db, reader_str(&r, reader_u32(&r)));
    } while (ok && !str_equal(buf_str(&cursor), STR("0")));
    buf_done(&cursor);
    buf_done(&keys);
    return ok;
}

static bool is_import_file(const char *name, bool goes_on)
{
    static const char *const names[] = {"before", "aside", "indexes",
                                        "state"}; /* also as they are written: before.new */

    if (!strcmp(name, "lock")) return true;
    for (size_t i = 0; i < ARRAY_LEN(names) && goes_on; i++)
        if (!strncmp(name, names[i], strlen(names[i]))) return true;
    return goes_on && !name[strspn(name, "0123456789")]; /* a folder for each master */
}

/* All that is in the directory goes with the import, so nothing else may be there. */
static bool has_dir_alone(struct import *m)
{
    char path[IMPORT_PATH_MAX + 32];
    bool is_alone = true;
    DIR *dir = opendir(m->o.dir);

    snprintf(path, sizeof path, "%s/before", m->o.dir);
    bool goes_on = access(path, F_OK) == 0;
    for (struct dirent *e; is_alone && dir && (e = readdir(dir));)
        if (e->d_name[0] != '.' && !is_import_file(e->d_name, goes_on))
            is_alone = import_fail(m,
                                   "%s contains other files, like %s: --dir must be a dedicated "
                                   "directory, because the import deletes it at the end",
                                   m->o.dir, e->d_name);
    if (dir) closedir(dir);
    return is_alone;
}

/* Its replicas' processes do not hold the lock. */
static bool take_dir(struct import *m)
{
    char path[IMPORT_PATH_MAX + 32];

    if (mkdir(m->o.dir, 0700) && errno != EEXIST)
        return import_fail(m, "cannot create %s: %s; choose another directory with --dir", m->o.dir,
                           strerror(errno));
    if (!has_dir_alone(m)) return false;
    snprintf(path, sizeof path, "%s/lock", m->o.dir);
    m->lock_fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (m->lock_fd < 0)
        return import_fail(m, "cannot write into %s: %s", m->o.dir, strerror(errno));
    if (flock(m->lock_fd, LOCK_EX | LOCK_NB) == 0) return true;
    close(m->lock_fd);
    m->lock_fd = 0; /* the directory is another one's */
    return import_fail(m, "the same import is already running; it uses %s", m->o.dir);
}

/* Whoever types a wrong address hears so at once; later it is worth waiting. */
static bool greet(struct import *m)
{
    struct buf reply = {0};
    u32 patience = m->to.patience_max;

    m->to.patience_max = 100;
    bool ok = loader_ask_words(&m->to, (str[]){STR("PING")}, 1, &reply);
    m->to.patience_max = patience;
    buf_done(&reply);
    return ok || import_fail(m, "%s", m->to.problem);
}

/* A server gives a named keyspace one database. Else the keyspace gets all, if it has them. In an
 * eventual or causal keyspace all numbers name one database, and only these accept a read quorum. */
static bool choose_databases(struct import *m)
{
    const str probe[] = {STR("AT"), STR("r=1"), STR("EXISTS"), STR("a")};
    struct buf reply = {0};

    bool ok = loader_ask_words(&m->to, probe, ARRAY_LEN(probe), &reply) ||
              import_fail(m, "%s", m->to.problem);
    m->has_one_db = (m->o.keyspace && m->o.is_server) || str_begins(buf_str(&reply), STR(":"));
    buf_done(&reply);
    return ok;
}

/* An import has to list keys and read their digests. Only keyspaces that cannot do so refuse two
 * keys in one EXISTS with ONEKEY. */
bool import_check_keyspace(struct import *m)
{
    struct buf reply = {0};

    if (!greet(m)) return false;
    bool ok = loader_ask_words(&m->to, (str[]){STR("EXISTS"), STR("a"), STR("b")}, 3, &reply) ||
              import_fail(m, "%s", m->to.problem);
    if (ok && str_begins(buf_str(&reply), STR("-ONEKEY")))
        ok = import_fail(
            m, "cannot import into a ledger or a keyspace with leader=none, because its keys "
               "cannot be listed and compared: choose another keyspace with --keyspace");
    buf_done(&reply);
    return ok && choose_databases(m);
}

/* An import goes on with the databases that it began with. Earlier releases filled only one of a
 * named keyspace, and wrote no such file. */
static bool keep_databases(struct import *m)
{
    struct import_keys none = {0};

    if (!m->o.keyspace || m->has_one_db) return true;
    if (m->goes_on) m->has_one_db = !keys_read(m->o.dir, "before-databases", &none);
    return m->goes_on || keys_write(m->o.dir, "before-databases", &none) ||
           import_fail(m, "cannot write into %s: %s", m->o.dir, strerror(errno));
}

/* Once: when the same command goes on, much of it is its own work. */
bool import_note_before(struct import *m)
{
    u64 count = 0;
    bool ok = take_dir(m) && import_check_keyspace(m);

    m->goes_on = ok && keys_read(m->o.dir, "before", &m->before);
    if (m->goes_on) return keep_databases(m) && import_note_libraries(m);
    for (u32 db = 0; ok && db < (m->has_one_db ? 1 : IMPORT_DATABASES); db++) {
        ok = loader_count_keys(&m->to, db, &count) ||
             import_fail(m, "cannot count the keys of the keyspace: %s", m->to.problem);
        if (ok && count) ok = note_db(m, (u8)db);
    }
    return ok &&
           (keys_write(m->o.dir, "before", &m->before) ||
            import_fail(m, "cannot write into %s: %s", m->o.dir, strerror(errno))) &&
           keep_databases(m) && import_note_libraries(m);
}

/* ---- one master ---- */

static bool begin(struct import_feed *f)
{
    struct import *m = f->import;

    if (mkdir(f->dir, 0700) && errno != EEXIST)
        return import_fail(m, "cannot create %s: %s", f->dir, strerror(errno));
    /* One that was begun may have left keys here which its source has no more. */
    if (!f->state.again && !state_read(f->dir, &f->state)) f->state.again = m->goes_on;
    m->keys += f->state.keys;
    keys_read(f->dir, "aside", &m->aside);
    return replica_start(f);
}

/* Its process may have died. False: the source can't go on from where this stands. */
static bool keep_alive(struct import_feed *f)
{
    bool is_alive = replica_is_alive(f);

    if (atomic_load(&f->replica->phase) >= REPLICA_REFUSED) return false;
    if (is_alive) return true;
    replica_stop(f);
    return replica_start(f);
}

static bool begin_anew(struct import_feed *f);

static bool wait_for_snapshot(struct import_feed *f)
{
    struct import *m = f->import;
    nanos since = env_real_mono();

    for (;;) {
        u32 phase = atomic_load(&f->replica->phase);
        m->bytes = atomic_load(&f->replica->snapshot_bytes);
        m->all_bytes = atomic_load(&f->replica->snapshot_all);
        if (phase == REPLICA_FOLLOWS || phase == REPLICA_REFUSED) return true;
        if (import_stopped(m)) return import_fail(m, "stopped");
        if (phase == REPLICA_FAILED)
            return import_fail(
                m,
                "the transfer of the source's snapshot failed %u times (%s); see the source's log",
                f->replica->failed_snapshots, f->replica->problem);
        if (phase == REPLICA_ANEW && !begin_anew(f)) return false;
        if (phase != REPLICA_ASKS) since = env_real_mono();
        if (since + 120 * NANOS_SEC < env_real_mono())
            return import_fail(m, "the source sent no snapshot: %s", f->replica->problem);
        if (!keep_alive(f) && m->problem[0]) return false; /* else the phase says why */
        import_show(m, false);
        dial_ready(m->stop_fd, POLLIN, 50);
    }
}

static void remove_file(const struct import_feed *f, const char *name)
{
    char path[IMPORT_PATH_MAX + 32];

    replica_file(f, name, path);
    unlink(path);
}

static bool load(struct import_feed *f)
{
    struct import *m = f->import;
    char path[IMPORT_PATH_MAX + 32];
    str file;

    mem_copy(f->state.replid, f->replica->replid, sizeof f->state.replid);
    f->state.offset = f->replica->offset;
    if (f->state.loaded) return true;
    replica_file(f, "snapshot.rdb", path);
    if (!import_map_file(m, path, &file)) return false;
    m->bytes = m->all_bytes = 0;
    bool ok = import_look(m, file) && import_compare_indexes(m) &&
              (m->o.dry_run || import_load(f, file));
    import_unmap_file(file);
    if (ok && !m->o.dry_run) remove_file(f, "snapshot.rdb");
    return ok;
}

/* ---- writes ---- */

/* What it had given is not followed by what it gives now: all of its keys again, and those that are gone go. */
static bool begin_anew(struct import_feed *f)
{
    struct import *m = f->import;

    if (!f->restarts || f->restarts_since + RESTARTS_WINDOW < env_real_mono()) {
        f->restarts = 0;
        f->restarts_since = env_real_mono();
    }
    if (++f->restarts > RESTARTS_MAX) {
        m->problem[0] = 0;
        return import_fail(m,
                           "the source has had to send %d new snapshots within an hour: raise its "
                           "repl-backlog-size and client-output-buffer-limit",
                           RESTARTS_MAX);
    }
    fprintf(stderr,
            "import: the source cannot resume replication at this offset (%s): restarting with a "
            "new snapshot\n",
            f->replica->problem[0] ? f->replica->problem : m->problem);
    m->problem[0] = 0;
    if (!import_check_topology(m, false)) return false;
    m->all_dirty = true;
    follow_free(f->follow);
    f->follow = NULL;
    loader_close(&f->calls);
    f->calls = (struct loader){0};
    replica_stop(f);
    f->state = (struct import_state){.again = true};
    f->applied = 0;
    if (m->feed_count == 1) m->keys = m->all_keys = 0;
    remove_file(f, "writes");
    remove_file(f, "state");
    return begin(f);
}

static bool is_refused(const struct import_feed *f)
{
    return atomic_load(&f->replica->phase) == REPLICA_REFUSED;
}

static bool fail_refused(struct import_feed *f)
{
    return import_fail(f->import,
                       "the source no longer allows replication (%s); run the same command to "
                       "continue by comparing keys",
                       f->replica->problem);
}

static bool open_follow(struct import_feed *f)
{
    struct import *m = f->import;
    char path[IMPORT_PATH_MAX + 32];

    if (!wait_for_snapshot(f)) return false;
    if (is_refused(f)) return fail_refused(f);
    /* The writes that follow a snapshot assume that no other key exists. */
    if (f->state.again && !f->state.record_at && !m->o.dry_run) {
        for (u8 db = 0; db < IMPORT_DATABASES; db++)
            if (!import_remove_keys_of(f, db)) return false;
        f->state.again = false;
    }
    if (!load(f)) return false;
    /* An earlier release may have begun this load without removing them: the switch does then. */
    f->state.again = false;
    replica_file(f, "writes", path);
    f->follow = follow_new(f, path, 0);
    return f->follow;
}

static bool follow_feed(struct import_feed *f, bool *left)
{
    bool ok = f->follow && follow_some(f->follow, atomic_load(&f->replica->end), left);

    if (ok && keep_alive(f)) return true;
    if (f->follow && !ok && !follow_must_begin_anew(f->follow)) return false;
    if (!f->replica) return false; /* its process could not be started */
    return is_refused(f) ? fail_refused(f) : begin_anew(f) && open_follow(f);
}

bool import_goes_on(struct import *m)
{
    bool left = false;

    for (u32 i = 0; i < m->feed_count; i++)
        if (m->feeds[i].follow && !follow_feed(&m->feeds[i], &left)) return false;
    nanos begun = env_real_mono();
    if (!m->o.is_server || begun < m->topology_due_at) return true;
    bool ok = import_pause_has_time(m) && import_check_topology(m, false);
    if (ok && m->libraries_changed) ok = import_compare_libraries(m);
    if (ok && m->indexes_changed) ok = import_compare_indexes(m);
    /* With many or distant masters, checks take at most a tenth of the time. */
    m->topology_due_at = begun + u64_max(TOPOLOGY_EVERY, 10 * (env_real_mono() - begun));
    return ok;
}

u64 import_lag(struct import *m)
{
    u64 lag = 0;

    for (u32 i = 0; i < m->feed_count; i++)
        if (m->feeds[i].replica)
            lag += atomic_load(&m->feeds[i].replica->end) - m->feeds[i].applied;
    return lag;
}

static bool is_settled(const struct import *m)
{
    for (u32 i = 0; i < m->feed_count; i++)
        if (!loader_is_idle(&m->feeds[i].calls)) return false;
    return true;
}

static bool follow_until_stopped(struct import *m)
{
    m->phase = IMPORT_FOLLOWS;
    while (!import_stopped(m)) {
        if (!import_goes_on(m)) return false;
        import_show(m, false);
        if (!import_lag(m)) dial_ready(m->stop_fd, POLLIN, is_settled(m) ? 100 : REST_MS);
        if (m->o.switches && import_lag(m) < 1 << 20) return import_switch(m);
    }
    for (u32 i = 0; i < m->feed_count; i++) {
        m->feeds[i].calls.stop_fd = 0;
        m->feeds[i].calls.stopped = false;
        if (!follow_drain(m->feeds[i].follow)) return false;
    }
    return true;
}

/* ---- all ---- */

static bool begin_all(struct import *m)
{
    bool ok = true;

    for (u32 i = 0; ok && i < m->feed_count; i++) {
        struct import_feed *f = &m->feeds[i];
        snprintf(f->dir, sizeof f->dir, "%.*s/%u", IMPORT_PATH_MAX - 16, m->o.dir, i + 1);
        ok = begin(f);
    }
    return ok;
}

/* Without a snapshot, the source is asked for each key that is here. */
static bool look_for_conflicts(struct import *m)
{
    struct import_keys conflicts = {0};
    u64 at = 0;
    bool ok = true, is_there;

    if (m->o.on_conflict != CONFLICT_FAIL && !m->o.dry_run) return true;
    for (struct import_key *k; ok && (k = import_keys_next(&m->before, &at));) {
        ok = import_source_has(m, k->db, str_from(k->bytes, k->len), &is_there);
        if (ok && is_there) import_keys_add(&conflicts, k->db, str_from(k->bytes, k->len));
    }
    ok = ok && import_judge_conflicts(m, &conflicts);
    import_keys_done(&conflicts);
    return ok;
}

static bool import_without_replicas(struct import *m, const struct import_feed *refused)
{
    fprintf(stderr,
            "import: the source does not allow replication (%s): keys are compared and copied in "
            "repeated passes\n",
            refused->replica->problem);
    for (u32 i = 0; i < m->feed_count; i++) replica_stop(&m->feeds[i]);
    m->holds_times = false;
    m->has_no_snapshot = true;
    if (!look_for_conflicts(m)) return false;
    if (m->o.dry_run) return import_count_source(m, &m->all_keys) && import_compare_indexes(m);
    /* An earlier run may have followed the source, and held the deadlines. */
    return (!m->goes_on || import_release_times(m, 0)) && import_by_passes(m);
}

bool import_server(struct import *m)
{
    m->holds_times = true;
    bool ok = import_announce_sentinels(m) && import_note_before(m) && begin_all(m);

    for (u32 i = 0; ok && i < m->feed_count; i++) {
        ok = wait_for_snapshot(&m->feeds[i]);
        if (ok && is_refused(&m->feeds[i])) return import_without_replicas(m, &m->feeds[i]);
    }
    for (u32 i = 0; ok && m->o.dry_run && i < m->feed_count; i++)
        ok = wait_for_snapshot(&m->feeds[i]) && load(&m->feeds[i]);
    if (m->o.dry_run) return ok;
    if (ok && m->goes_on) ok = import_hold_times(m);
    m->indexes_changed = m->goes_on;
    for (u32 i = 0; ok && i < m->feed_count; i++) ok = open_follow(&m->feeds[i]);
    return ok && follow_until_stopped(m);
}

static void close_session(struct import_feed *f)
{
    struct buf reply = {0};

    if (f->state.session[0] && f->calls.ring)
        (void)!loader_ask_words(&f->calls,
                                (str[]){STR("Q.SESSION"), STR("CLOSE"), str_of(f->state.session)},
                                3, &reply);
    buf_done(&reply);
}

void import_stop(struct import *m, bool whole)
{
    for (u32 i = 0; i < m->feed_count; i++) {
        struct import_feed *f = &m->feeds[i];
        if (whole) close_session(f);
        follow_free(f->follow);
        f->follow = NULL;
        if (f->replica) replica_stop(f);
        loader_close(&f->calls);
        loader_close(&f->ask);
        loader_close(&f->getkeys);
    }
    loader_close(&m->pieces);
}
