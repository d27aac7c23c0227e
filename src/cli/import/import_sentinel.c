/* Whether Sentinel could fail the source over during a switch. A Sentinel sends PUBLISH and PING
 * over one connection. CLIENT PAUSE WRITE blocks the PUBLISH and so the PINGs behind it: the master
 * looks dead, and a replica is promoted that takes writes which never reach the keyspace.
 *
 * The import does not contact Sentinels, so it cannot read their settings. It refuses to pause a
 * watched master unless the operator states that failover is disabled. That holds even if no replica
 * is connected: Sentinel also promotes one that has lost its link a while ago. See import.h. */
#include "cli/import/import.h"

#include "cli/client/dial.h"
#include "runtime/env/env_real.h"

#include <poll.h>

#define HELLO_CHANNEL "__sentinel__:hello" /* each Sentinel subscribes, and publishes every 2 s */
#define LISTEN        (5 * NANOS_SEC)

enum { MARGIN_S = 3600 }; /* to stop the source, after the pause */

enum watch { UNWATCHED, WATCHED, WATCH_UNKNOWN };

void import_note_hello(struct import *m, const str *words, u32 count)
{
    m->sentinel_hellos += count == 3 && str_is_word(words[0], "publish") &&
                          str_equal(words[1], STR(HELLO_CHANNEL));
}

static bool ask_source(struct import *m, const str *words, u32 count, struct buf *reply)
{
    struct loader *l = &m->feeds[0].ask;

    l->db = 0;
    return loader_ask_words(l, words, count, reply) || import_fail(m, "%s", l->problem);
}

/* Without the right to PUBSUB NUMSUB, INFO can still show that no channel has a subscriber. */
static bool ask_subscribers(struct import *m, enum watch *out)
{
    struct buf reply = {0};
    bool ok = ask_source(m, (str[]){STR("PUBSUB"), STR("NUMSUB"), STR(HELLO_CHANNEL)}, 3, &reply);

    if (ok && str_begins(buf_str(&reply), STR("*2\r\n"))) {
        *out = memmem(buf_bytes(&reply), reply.len, "\r\n:0\r\n", 6) ? UNWATCHED : WATCHED;
    } else if (ok) {
        ok = import_ask_info(&m->feeds[0], "stats", &reply);
        str channels = import_info_field(buf_str(&reply), "pubsub_channels");
        *out = str_equal(channels, STR("0")) ? UNWATCHED : WATCH_UNKNOWN;
    }
    buf_done(&reply);
    return ok;
}

/* A master replicates each PUBLISH. Those of the backlog may be of a Sentinel that is gone. */
static bool listen_for_hello(struct import *m, enum watch *out)
{
    bool ok = import_catch_up(m);
    u64 before = m->sentinel_hellos;
    nanos end = env_real_mono() + LISTEN;

    while (ok && m->sentinel_hellos == before && env_real_mono() < end) {
        if (!import_lag(m)) dial_ready(m->stop_fd, POLLIN, 20);
        ok = import_stopped(m) ? import_fail(m, "stopped") : import_goes_on(m);
    }
    ok = ok && import_catch_up(m);
    *out = m->sentinel_hellos == before ? UNWATCHED : WATCHED;
    return ok;
}

/* The timeout is no number, so only the kind of error counts. */
static bool ask_may_pause(struct import *m, bool *out)
{
    struct buf reply = {0};
    bool ok = ask_source(m, (str[]){STR("CLIENT"), STR("PAUSE"), STR("-"), STR("WRITE")}, 4,
                         &reply);

    *out = !import_is_denied(buf_str(&reply));
    buf_done(&reply);
    return ok;
}

static bool refuse_switch(struct import *m, enum watch watch)
{
    bool may_pause;

    if (!ask_may_pause(m, &may_pause)) return false;
    if (!may_pause) return true; /* the operator stops the writers, and Sentinel sees nothing */
    return import_fail(
        m,
        "no switch: %s. Sentinel would consider the paused master dead and promote a replica, "
        "whose writes would be lost. Send `SENTINEL SET NAME down-after-milliseconds %lu` to every "
        "Sentinel, then run the same command with --failover-disabled",
        watch == WATCHED ? "Sentinel watches the source"
                         : "the source has replicas, and Sentinel may watch it "
                           "(grant +pubsub|numsub to let the import find out)",
        ((u64)m->o.pause_s + MARGIN_S) * 1000);
}

/* The nodes of a cluster watch each other over their bus, which a pause does not block. */
static bool needs_check(const struct import *m)
{
    return !m->o.failover_disabled && !m->slot_owners;
}

bool import_announce_sentinels(struct import *m)
{
    enum watch watch = UNWATCHED;

    if (needs_check(m) && !ask_subscribers(m, &watch)) return false;
    if (watch != WATCHED) return true;
    if (m->o.switches && !m->o.dry_run) return refuse_switch(m, watch);
    fprintf(stderr,
            "import: Sentinel watches the source; --switch will need --failover-disabled\n");
    return true;
}

bool import_check_sentinels(struct import *m)
{
    const struct import_feed *f = &m->feeds[0];
    enum watch watch = UNWATCHED;

    if (needs_check(m) && !ask_subscribers(m, &watch)) return false;
    if (watch == WATCH_UNKNOWN && f->follow && !listen_for_hello(m, &watch)) return false;
    if (watch == UNWATCHED || (watch == WATCH_UNKNOWN && !f->has_replicas)) return true;
    return refuse_switch(m, watch);
}
