/* The end of an import from a server. All keys are compared while writes go on. From then on every
 * replicated write marks its keys dirty, and dirty keys are compared again, in rounds that get
 * shorter. The last round runs while the source is paused. See import.h. */
#include "cli/import/import_replica.h"

#include "base/hash.h"
#include "cli/client/dial.h"
#include "runtime/env/env_real.h"

#include <poll.h>

enum {
    NEAR_MS = 600000, /* keys that end in this time are looked at a second time */
    LAST_MS = 120000, /* and in this one, in the last moment */
    FULL_PASSES = 3,  /* before the pause, while writes change keys that nobody can name */
    ROUNDS = 6,       /* over dirty keys, before the pause */
    FEW_KEYS = 1000,  /* are left to the pause */
    COPIES = 4,       /* of a key that still differs while nobody writes */
    QUIET_MS = 2000,
};

static u64 wall_ms(void) { return env_real_wall_us() / 1000; }

/* ---- up to the last write ---- */

struct position { /* in a master's replication stream */
    char replid[41];
    u64 offset;
};

static bool ask_position(struct import_feed *f, struct position *out)
{
    struct buf reply = {0};
    i64 offset = 0;
    bool ok = import_ask_info(f, "replication", &reply);
    str replid = import_info_field(buf_str(&reply), "master_replid");

    if (ok && !str_to_i64(import_info_field(buf_str(&reply), "master_repl_offset"), &offset))
        ok = import_fail(f->import, "the source's INFO has no replication offset");
    snprintf(out->replid, sizeof out->replid, "%.*s", STR_ARG(replid));
    out->offset = (u64)offset;
    buf_done(&reply);
    return ok;
}

static bool has_reached(const struct import_feed *f, const struct position *p)
{
    return (!p->replid[0] || strcmp(p->replid, f->replica->replid) == 0) &&
           f->replica->offset + f->applied >= p->offset;
}

static bool catch_up(struct import_feed *f)
{
    struct import *m = f->import;
    struct position wanted, now;
    nanos asked_at = env_real_mono();

    if (!ask_position(f, &wanted)) return false;
    while (!has_reached(f, &wanted)) {
        if (!import_goes_on(m)) return false;
        if (import_stopped(m)) return import_fail(m, "stopped");
        if (!import_lag(m)) dial_ready(m->stop_fd, POLLIN, 1);
        import_show(m, false);
        if (env_real_mono() < asked_at + NANOS_SEC) continue;
        if (!ask_position(f, &now)) return false;
        if (strcmp(now.replid, wanted.replid) != 0) wanted = now; /* the source has restarted */
        asked_at = env_real_mono();
    }
    return true;
}

bool import_catch_up(struct import *m)
{
    bool ok = true;

    for (u32 i = 0; ok && i < m->feed_count; i++) ok = catch_up(&m->feeds[i]);
    for (u32 i = 0; ok && i < m->feed_count; i++) ok = follow_settle(m->feeds[i].follow);
    return ok;
}

struct write_mark {
    u64 value;       /* differs between two marks if the source has taken a write in between */
    bool is_partial; /* a master does not report its writes */
};

/* A save lowers the count of unsaved changes, so the time of the last save belongs to the mark. That
 * time has whole seconds: another save in the same second would not change it. A mark taken within
 * that second includes the server's clock, and so equals no other. */
static bool mark_unsaved_changes(struct import_feed *f, struct write_mark *mark)
{
    struct buf reply = {0};
    i64 now_us = 0, changes = 0, saved_s = 0;
    bool ok = import_ask_info(f, "server", &reply);
    bool is_known = str_to_i64(import_info_field(buf_str(&reply), "server_time_usec"), &now_us);

    ok = ok && import_ask_info(f, "persistence", &reply);
    is_known = is_known &&
               str_to_i64(import_info_field(buf_str(&reply), "rdb_changes_since_last_save"),
                          &changes) &&
               str_to_i64(import_info_field(buf_str(&reply), "rdb_last_save_time"), &saved_s);
    buf_done(&reply);
    mark->is_partial |= !is_known;
    if (!is_known) return ok;
    mark->value = hash_mix(hash_mix(mark->value, (u64)changes), (u64)saved_s);
    if (saved_s == now_us / 1000000) mark->value = hash_mix(mark->value, (u64)now_us);
    return ok;
}

/* A lease does not prove that no write has come: anybody's CLIENT UNPAUSE ends it. */
static bool mark_writes(struct import *m, struct write_mark *mark)
{
    bool ok = true;

    *mark = (struct write_mark){0};
    if (m->feeds[0].follow) {
        ok = import_catch_up(m);
        mark->value = m->changes;
        return ok;
    }
    for (u32 i = 0; ok && i < m->feed_count; i++) ok = mark_unsaved_changes(&m->feeds[i], mark);
    return ok;
}

/* Somebody else stops the writers. */
static bool wait_for_quiet(struct import *m)
{
    u64 changes = m->changes;
    nanos since = env_real_mono();

    while (since + QUIET_MS * NANOS_MS > env_real_mono()) {
        if (!import_goes_on(m)) return false;
        if (import_stopped(m)) return import_fail(m, "stopped");
        dial_ready(m->stop_fd, POLLIN, 5);
        if (m->changes != changes) since = env_real_mono();
        changes = m->changes;
    }
    return true;
}

/* ---- sets of keys ---- */

/* Replaces *keys by those of them that differ. With `copies`, these have been copied. */
static bool keep_different(struct import *m, struct import_keys *keys, bool copies)
{
    struct import_keys different = {0};
    bool ok = import_compare_keys(m, keys,
                                  &(struct comparison){.copies = copies, .doubtful = &different});

    import_keys_done(keys);
    *keys = different;
    return ok;
}

/* Keys that the keyspace has refused are named already, and need no other try. */
static void drop_refused(const struct import *m, struct import_keys *keys)
{
    struct import_keys kept = {0};
    u64 at = 0;

    for (struct import_key *k; (k = import_keys_next(keys, &at));) {
        str key = str_from(k->bytes, k->len);
        const struct import_key *aside = import_keys_find(&m->aside, k->db, key);
        if (!aside || aside->mark == KEY_BY_VALUE) import_keys_add(&kept, k->db, key);
    }
    import_keys_done(keys);
    *keys = kept;
}

static void add_all(struct import_keys *into, const struct import_keys *keys)
{
    u64 at = 0;

    for (struct import_key *k; (k = import_keys_next(keys, &at));)
        if (k->db < IMPORT_DATABASES) import_keys_add(into, k->db, str_from(k->bytes, k->len));
}

static bool set_groups(struct import *m, const struct import_keys *keys)
{
    bool ok = true;

    for (u32 i = 0; ok && i < m->feed_count; i++) ok = import_set_groups(&m->feeds[i], keys);
    return ok;
}

/* ---- while writes go on ---- */

/* Copies the keys that differ although nothing has written to them since they were compared. All
 * of `suspects` become dirty, so that the next round checks them. */
static bool repair(struct import *m, struct import_keys *suspects)
{
    struct import_keys idle = {0};
    u64 at = 0;
    bool ok = import_catch_up(m);

    for (struct import_key *k; (k = import_keys_next(suspects, &at));) {
        str key = str_from(k->bytes, k->len);
        if (!import_keys_find(&m->dirty, k->db, key)) import_keys_add(&idle, k->db, key);
    }
    import_keys_done(suspects);
    ok = ok && set_groups(m, &idle) && keep_different(m, &idle, true);
    drop_refused(m, &idle);
    import_keys_merge(&m->dirty, &idle);
    return ok;
}

static bool compare_everything(struct import *m)
{
    bool ok = true;

    m->phase = IMPORT_COMPARES;
    m->tracks_dirty = m->all_dirty = true;
    for (u32 pass = 0; ok && m->all_dirty && pass < FULL_PASSES; pass++) {
        struct import_keys suspects = {0};
        ok = import_catch_up(m);
        import_keys_done(&m->dirty);
        m->all_dirty = false;
        ok = ok && import_compare_all(m, &(struct comparison){.doubtful = &suspects});
        add_all(&suspects, &m->aside);
        ok = ok && repair(m, &suspects);
        import_keys_done(&suspects);
    }
    return ok;
}

/* Rounds over the dirty keys, for as long as they get fewer. */
static bool shrink_dirty(struct import *m)
{
    u64 before = UINT64_MAX;

    for (u32 round = 0; round < ROUNDS; round++) {
        if (!import_catch_up(m)) return false;
        if (m->dirty.count < FEW_KEYS || m->dirty.count >= before) break;
        struct import_keys keys = m->dirty;
        before = keys.count;
        m->dirty = (struct import_keys){0};
        bool ok = keep_different(m, &keys, false) && repair(m, &keys);
        import_keys_done(&keys);
        if (!ok) return false;
    }
    return true;
}

/* ---- while nobody writes ---- */

/* Copies those of *keys that differ until a comparison finds them equal, and leaves the others. */
static bool make_equal(struct import *m, struct import_keys *keys)
{
    bool ok = true;

    for (u32 copy = 0; ok && keys->count && copy < COPIES; copy++) {
        ok = keep_different(m, keys, true);
        drop_refused(m, keys);
    }
    return ok && keep_different(m, keys, false);
}

/* A second opinion, which also notices another client's writes to the keyspace. A paused source
 * still counts its expired keys. */
static bool counts_agree(struct import *m, bool *agree)
{
    u64 there, here = 0, count, at = 0;

    if (!import_count_source(m, &there)) return false;
    for (u8 db = 0; db < IMPORT_DATABASES; db++) {
        if (!import_fills(m, db)) continue;
        if (!loader_count_keys(&m->to, db, &count))
            return import_fail(m, "cannot count the keys of the keyspace");
        here += count;
    }
    for (struct import_key *k; (k = import_keys_next(&m->aside, &at));)
        here += k->db < IMPORT_DATABASES && k->mark > KEY_SKIPPED;
    *agree = m->before.count || (here <= there && there <= here + import_count_ended(m));
    return true;
}

static bool copy_everything(struct import *m, struct import_keys *different)
{
    struct comparison c = {.copies = true, .doubtful = different};
    struct import_keys aside = {0};

    add_all(&aside, &m->aside); /* one that is on neither side any more is no loss */
    bool ok = import_compare_all(m, &c) && import_compare_keys(m, &aside, &c);
    import_keys_done(&aside);
    drop_refused(m, different);
    return ok;
}

/* Leaves in *keys what could not be made equal. */
static bool last_round(struct import *m, struct import_keys *keys)
{
    struct import_keys streams = {0};
    bool is_all_dirty = m->all_dirty, agree = false;

    m->all_dirty = false;
    import_keys_merge(keys, &m->dirty);
    add_all(&streams, &m->unreplicated);
    bool ok = import_release_near(m, 0) && (!is_all_dirty || import_release_times(m, 0)) &&
              keep_different(m, &streams, false) && set_groups(m, &streams);
    import_keys_merge(keys, &streams);
    ok = ok && make_equal(m, keys) && (is_all_dirty || counts_agree(m, &agree));
    if (ok && !agree) ok = copy_everything(m, keys) && make_equal(m, keys);
    return ok && import_compare_libraries(m) && (!m->indexes_changed || import_compare_indexes(m));
}

static bool pause_source(struct import *m)
{
    bool refused = false;
    bool ok = import_check_topology(m, true) && import_pause_begin(m, &refused);

    if (ok && refused)
        fprintf(stderr,
                "import: the source can't be paused: stop the programs that write to it now\n");
    return ok;
}

static bool has_stayed_quiet(struct import *m, u64 mark)
{
    struct write_mark now;

    return mark_writes(m, &now) &&
           ((now.value == mark && !(m->feeds[0].follow && m->all_dirty)) ||
            import_fail(m, "the source may have taken a write after the last comparison; run the "
                           "same command again"));
}

/* The source stays paused only after a switch that has lost nothing. */
static bool conclude(struct import *m, bool ok, struct import_keys *different, u64 mark,
                     nanos begun)
{
    u64 at = 0;

    for (struct import_key *k; ok && (k = import_keys_next(different, &at));)
        import_set_aside(m, k->db, str_from(k->bytes, k->len), KEY_DIFFERENT);
    import_keys_done(different);
    ok = ok && import_count_source(m, &m->compared);
    if (ok && import_count_missing(m))
        ok = import_fail(m,
                         "no switch, because the import is incomplete; the source is not paused");
    if (ok && import_check_topology(m, true) && import_pause_hand_over(m) &&
        has_stayed_quiet(m, mark) && import_pause_has_time(m)) {
        import_pause_leave(m);
        import_say_switched(m, (env_real_mono() - begun) / NANOS_MS);
        return true;
    }
    import_pause_cancel(m);
    return false;
}

bool import_switch(struct import *m)
{
    struct import_keys different = {0};
    bool is_settled = false;
    bool ok = compare_everything(m) && import_compare_indexes(m) && import_check_sentinels(m) &&
              shrink_dirty(m) && import_catch_up(m);

    m->phase = IMPORT_SWITCHES;
    /* To look at all takes a while, too. */
    ok = ok && import_release_times(m, wall_ms() + NEAR_MS + m->all_keys / 2) && shrink_dirty(m);
    ok = ok && import_catch_up(m) && import_release_near(m, wall_ms() + LAST_MS) &&
         import_catch_up(m);
    nanos begun = env_real_mono();
    ok = ok && pause_source(m);
    while (ok && !is_settled) {
        ok = (m->pause || wait_for_quiet(m)) && import_catch_up(m);
        u64 changes = m->changes;
        ok = ok && last_round(m, &different) && import_catch_up(m) && import_pause_has_time(m);
        is_settled = !import_pause_has_lapsed(m) && m->changes == changes && !m->all_dirty;
    }
    return conclude(m, ok, &different, m->changes, begun);
}

/* ---- without its writes ---- */

bool import_by_passes(struct import *m)
{
    struct import_keys different = {0};
    struct write_mark first = {0}, last = {0};
    u64 before = UINT64_MAX;
    bool ok = true, is_settled = false;

    m->phase = IMPORT_COMPARES;
    m->wrote = true;
    while (ok && !is_settled && !import_stopped(m)) {
        ok = copy_everything(m, &different) && import_compare_libraries(m) &&
             import_compare_indexes(m);
        ok = import_save_before(m) && ok; /* also after Ctrl-C */
        u64 copied = different.count;
        import_keys_done(&different);
        if (ok) fprintf(stderr, "import: a pass has copied %lu keys that were different\n", copied);
        is_settled = m->o.switches && (copied * 2 > before || copied < FEW_KEYS);
        before = copied;
        if (ok && !is_settled) dial_ready(m->stop_fd, POLLIN, copied ? 10 : 1000);
    }
    if (!ok || !is_settled) return ok;
    if (!import_check_topology(m, true) || !import_check_sentinels(m)) return false;
    m->phase = IMPORT_SWITCHES;
    nanos begun = env_real_mono();
    ok = pause_source(m);
    for (is_settled = false; ok && !is_settled;) {
        import_keys_done(&different);
        ok = mark_writes(m, &first) && copy_everything(m, &different);
        /* Without a pause or a mark, only a pass that finds no difference shows that writes have ended. */
        is_settled = (m->pause && !first.is_partial) || !different.count;
        ok = ok && make_equal(m, &different) && import_compare_libraries(m) &&
             import_compare_indexes(m) && import_save_before(m) && mark_writes(m, &last) &&
             import_pause_has_time(m);
        is_settled &= !import_pause_has_lapsed(m) && last.value == first.value;
    }
    if (ok && last.is_partial)
        fprintf(stderr, "import: the source's INFO does not count writes: the last pass found no "
                        "difference, but a write during that pass could go unnoticed\n");
    return conclude(m, ok, &different, last.value, begun);
}

/* ---- --verify ---- */

/* A key that is written or expires between two reads may seem different once, and hardly twice. */
bool import_verify(struct import *m)
{
    struct import_keys different = {0};
    struct comparison c = {.doubtful = &different};
    u64 at = 0, named = 0;

    m->phase = IMPORT_COMPARES;
    bool ok = import_compare_all(m, &c) && import_compare_libraries(m) && import_compare_indexes(m);
    for (u32 look = 0; ok && different.count && look < 3; look++)
        ok = keep_different(m, &different, false);
    ok = ok && import_check_topology(m, true);
    u64 seen = c.same + c.other + c.more;
    m->compared = seen - u64_min(seen, different.count);
    for (struct import_key *k;
         ok && named < IMPORT_KEYS_NAMED && (k = import_keys_next(&different, &at)); named++)
        import_tell(m, "import: different: database %u, %.*s", k->db, (int)size_min(k->len, 200),
                    (const char *)k->bytes);
    if (ok && different.count > named)
        import_tell(m, "import: and %lu more", different.count - named);
    if (ok && (different.count || import_count_missing(m)))
        ok = import_fail(m, "source and target differ: %lu keys are different, %lu are the same",
                         different.count, m->compared);
    import_keys_done(&different);
    return ok;
}
