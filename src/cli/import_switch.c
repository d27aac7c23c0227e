/* The moment from which programs use the keyspace: the source takes no more writes, what is left of them is done, and both are the same.
 * All that takes long is done before: import.h. */
#include "cli/import_replica.h"

#include "cli/dial.h"
#include "env/env_real.h"
#include "wire/resp/resp.h"

#include <poll.h>
#include <stdlib.h>

enum {
    NEAR_MS = 600000, /* keys that end in this time are looked at a second time */
    LAST_MS = 120000, /* and in this one, in the last moment */
    LOOKS = 6,        /* at keys that are written to while they are compared */
    QUIET_MS = 2000,
};

static bool ask_all(struct import *m, const str *words, u32 count, bool *refused)
{
    struct buf reply = {0};
    bool ok = true;

    *refused = false;
    for (u32 i = 0; ok && i < m->feed_count; i++) {
        ok = import_ask(&m->feeds[i].ask, words, count, &reply) ||
             import_fail(m, "%s", m->feeds[i].ask.problem);
        *refused |= ok && buf_bytes(&reply)[0] == '-';
    }
    buf_done(&reply);
    return ok;
}

static bool pause(struct import *m, bool *refused)
{
    char ms[24];
    int len = snprintf(ms, sizeof ms, "%u", m->o.pause_s * 1000);

    return ask_all(m, (str[]){STR("CLIENT"), STR("PAUSE"), str_from(ms, (size_t)len), STR("WRITE")},
                   4, refused);
}

/* Has nobody written since? The source takes writes again when its pause is over, whatever was done by then. */
static bool is_paused_yet(struct import *m, nanos begun, bool refused)
{
    u64 seconds = (env_real_mono() - begun) / NANOS_SEC;

    return refused || seconds + 1 < m->o.pause_s ||
           import_fail(m, "the source's pause of %u s was too short: --pause gives more",
                       m->o.pause_s);
}

/* ---- up to the last write ---- */

static bool ask_offset(struct import_feed *f, u64 *out)
{
    static const char name[] = "master_repl_offset:";
    struct buf reply = {0};
    bool ok = import_ask(&f->ask, (str[]){STR("INFO"), STR("replication")}, 2, &reply) ||
              import_fail(f->import, "%s", f->ask.problem);

    buf_append_u8(&reply, 0);
    const char *at = strstr((const char *)buf_bytes(&reply), name);
    *out = at ? strtoull(at + sizeof name - 1, NULL, 10) : 0;
    buf_done(&reply);
    return ok;
}

static bool catch_up(struct import_feed *f)
{
    struct import *m = f->import;
    u64 offset;

    if (!ask_offset(f, &offset)) return false;
    while (f->replica->offset + f->applied < offset) {
        if (!import_goes_on(m)) return false;
        if (import_stopped(m)) return import_fail(m, "stopped");
        if (!import_lag(m)) dial_ready(m->stop_fd, POLLIN, 1);
        import_show(m, false);
    }
    return follow_drain(f->follow);
}

static bool catch_up_all(struct import *m)
{
    bool ok = true;

    for (u32 i = 0; ok && i < m->feed_count; i++) ok = catch_up(&m->feeds[i]);
    return ok;
}

/* Somebody else stops the writers. */
static bool wait_for_quiet(struct import *m)
{
    u64 writes = m->writes;
    nanos since = env_real_mono();

    fprintf(stderr, "import: the source can't be paused: stop the programs that write to it now\n");
    while (since + QUIET_MS * NANOS_MS > env_real_mono()) {
        if (!import_goes_on(m)) return false;
        if (import_stopped(m)) return import_fail(m, "stopped");
        dial_ready(m->stop_fd, POLLIN, 5);
        if (m->writes != writes) since = env_real_mono();
        writes = m->writes;
    }
    return true;
}

/* ---- both the same ---- */

static struct import_feed *feed_of(struct import *m, u32 i) { return &m->feeds[i]; }

/* In a cluster each key is one master's: the others answer MOVED, which leaves it out there. */
static bool compare_keys(struct import *m, struct import_keys *keys, struct comparison *c)
{
    bool ok = true;
    struct import_keys all = {0};
    u64 at = 0;

    if (m->feed_count == 1) return import_compare_keys(feed_of(m, 0), keys, c);
    for (struct import_key *k; (k = import_keys_next(keys, &at));)
        if (k->changed) import_keys_add(&all, k->db, str_from(k->bytes, k->len))->changed = true;
    for (u32 i = 0; ok && i < m->feed_count; i++) {
        at = 0;
        for (struct import_key *k; (k = import_keys_next(keys, &at));)
            if (import_keys_find(&all, k->db, str_from(k->bytes, k->len))) k->changed = true;
        ok = import_compare_keys(feed_of(m, i), keys, c);
    }
    import_keys_done(&all);
    return ok;
}

bool import_look_again(struct import *m, struct import_keys *doubtful)
{
    struct import_keys still = {0};
    struct comparison c = {.doubtful = &still};
    bool ok = compare_keys(m, doubtful, &c);

    import_keys_done(doubtful);
    *doubtful = still;
    return ok;
}

static bool set_groups(struct import *m, const struct import_keys *keys)
{
    bool ok = true;

    for (u32 i = 0; ok && i < m->feed_count; i++) ok = import_set_groups(feed_of(m, i), keys);
    return ok;
}

/* All keys, while writes go on. What was written to in this moment is looked at again. */
static bool compare_all(struct import *m, struct import_keys *doubtful, struct comparison *c)
{
    bool ok = true;

    m->phase = IMPORT_COMPARES;
    c->doubtful = doubtful;
    for (u32 i = 0; ok && i < m->feed_count; i++) ok = import_compare_source(feed_of(m, i), c);
    for (u32 look = 0; ok && doubtful->count && look < LOOKS; look++)
        ok = catch_up_all(m) && set_groups(m, doubtful) && import_look_again(m, doubtful);
    return ok;
}

static bool count_both(struct import *m, u64 *there, u64 *here)
{
    u64 count;
    u8 db;

    *there = *here = 0;
    for (u32 i = 0; i < m->feed_count; i++)
        for (u32 d = 0; d < IMPORT_DATABASES; d++) {
            if (!import_db(m, d, &db) || (d && m->feed_count > 1)) continue;
            if (!loader_count_keys(&feed_of(m, i)->ask, d, &count))
                return import_fail(m, "the source does not say how many keys it has");
            *there += count;
            if (i) continue;
            if (!loader_count_keys(&m->to, db, &count))
                return import_fail(m, "the keyspace does not say how many keys it has");
            *here += count;
        }
    return true;
}

/* Both have the same keys, where each was found to be the same. */
static bool check_counts(struct import *m)
{
    struct comparison more = {.copies = true}, rest = {0};
    u64 there, here;

    if (m->before.count) return true; /* the keyspace had keys of its own */
    if (!count_both(m, &there, &here)) return false;
    if (here <= there && there <= here + import_count_ended(m)) return true;
    if (!import_compare_more(m, &more)) return false;
    for (u32 i = 0; i < m->feed_count; i++)
        if (!import_compare_source(feed_of(m, i), &rest)) return false;
    if (rest.other) fprintf(stderr, "%.*s", STR_ARG(buf_str(&m->told)));
    return !rest.other ||
           import_fail(m, "%lu keys are different at the end; the same command compares again",
                       rest.other);
}

/* Nobody writes to the source. */
static bool settle(struct import *m, struct import_keys *doubtful)
{
    struct comparison copies = {.copies = true};
    u64 at = 0;

    for (struct import_key *k; (k = import_keys_next(&m->read, &at));)
        import_keys_add(doubtful, k->db, str_from(k->bytes, k->len))->changed = true;
    return import_release_near(m, 0) && set_groups(m, doubtful) &&
           compare_keys(m, &m->aside, &copies) && compare_keys(m, doubtful, &copies) &&
           check_counts(m);
}

static u64 wall_ms(void) { return env_real_wall_us() / 1000; }

bool import_switch(struct import *m)
{
    struct import_keys doubtful = {0};
    struct comparison c = {0}, copies = {.copies = true};
    bool refused, ignored;

    bool ok = compare_all(m, &doubtful, &c) && compare_keys(m, &m->aside, &copies);
    m->phase = IMPORT_SWITCHES;
    /* To look at all takes a while, too. */
    ok = ok && import_release_times(m, wall_ms() + NEAR_MS + m->all_keys / 2) && catch_up_all(m);
    ok = ok && import_release_near(m, wall_ms() + LAST_MS) && catch_up_all(m);
    nanos begun = env_real_mono();
    ok = ok && pause(m, &refused) && (!refused || wait_for_quiet(m));
    ok = ok && catch_up_all(m) && settle(m, &doubtful) && is_paused_yet(m, begun, refused);
    import_keys_done(&doubtful);
    if (ok) {
        import_say_switched(m, (env_real_mono() - begun) / NANOS_MS, !refused);
        return true;
    }
    for (u32 i = 0; i < m->feed_count; i++) { /* also if somebody wants all this to stop */
        feed_of(m, i)->ask.stop_fd = 0;
        feed_of(m, i)->ask.stopped = false;
    }
    ask_all(m, (str[]){STR("CLIENT"), STR("UNPAUSE")}, 2,
            &ignored); /* the source goes on as it was */
    return false;
}

/* ---- without its writes ---- */

static bool pass(struct import *m, u64 *copied)
{
    struct comparison c = {.copies = true};
    bool ok = true;

    m->phase = IMPORT_COMPARES;
    for (u32 i = 0; ok && i < m->feed_count; i++) ok = import_compare_source(feed_of(m, i), &c);
    ok = ok && import_compare_more(m, &c);
    *copied = c.other + c.more;
    return ok;
}

bool import_by_passes(struct import *m)
{
    u64 copied = 0, before = UINT64_MAX;
    bool refused = false, ok = true;

    while (ok && !import_stopped(m)) {
        ok = pass(m, &copied);
        if (ok) fprintf(stderr, "import: a pass has copied %lu keys that were different\n", copied);
        if (ok && m->o.switches && (copied * 2 > before || copied < 1000))
            break; /* they get no fewer */
        before = copied;
        if (ok) dial_ready(m->stop_fd, POLLIN, copied ? 10 : 1000);
    }
    if (!ok || !m->o.switches || import_stopped(m)) return ok;
    m->phase = IMPORT_SWITCHES;
    nanos begun = env_real_mono();
    ok = pause(m, &refused);
    if (ok && refused)
        fprintf(stderr,
                "import: the source can't be paused: stop the programs that write to it now\n");
    /* With nobody to say that writes have ended, a pass without a difference does. */
    do ok = ok && pass(m, &copied);
    while (ok && refused && copied && !import_stopped(m));
    ok = ok && is_paused_yet(m, begun, refused);
    if (ok) import_say_switched(m, (env_real_mono() - begun) / NANOS_MS, !refused);
    return ok;
}
