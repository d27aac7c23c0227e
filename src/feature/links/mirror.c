/* See mirror.h. This file has the checks and the scans.
 *
 * A scan fills the spare database with a backfill and with the later changes of the keys that it has
 * passed. Clients read the previous copy until the two are swapped. */
#include "feature/links/mirror.h"

#include "feature/links/feature.h"
#include "frontend/redis/door_state.h"
#include "model/kv/redis/subscription_commands.h"
#include "model/kv/redis/view_guard.h"

#define GREETING_INTERVAL (10 * NANOS_SEC)

/* ---- Checks ---- */

/* A view and a mirror use database 1 for themselves, and have no other keys. */
static bool greet(struct job *job, u32 keyspace, struct link_greeting *out)
{
    const struct core *map = job_map(job);

    return core_view_of(map, keyspace) || core_owning_link_of(map, keyspace) ||
           link_count_keys(job, keyspace, 1, &out->other_keys);
}

static bool check_source(struct job *job, const struct link_greeting *source)
{
    if (source->follows_caller)
        return job_fail(job, "ERR the source is a mirror or a cache of this keyspace");
    if (source->value_bytes_max > (i64)job->door->config->value_bytes_max)
        return job_fail(job,
                        "ERR a mirror needs a --value-max of at least its source's, which is %lld",
                        (long long)source->value_bytes_max);
    return !source->other_keys ||
           job_fail(job, "ERR a mirror has only database 0, and the source has %lld keys in others",
                    (long long)source->other_keys);
}

/* Effects change trees below the level at which images are taken. */
static bool check_subscriptions(struct job *job, u32 keyspace)
{
    struct commands list = {0};
    str rest;
    i64 count;

    COMMANDS_ADD(&list, STR("Q.FEED"), STR("SUBSCRIPTIONS"));
    if (!job_send(job, keyspace, &list)) return false;
    if (!resp_take_number(job->replies, '*', &count, &rest)) return job_reply_is_malformed(job);
    for (struct listed_subscription s; kv_take_listed_subscription(&rest, &s);)
        if (!str_begins(s.name, STR(LINK_SUBSCRIPTION_PREFIX)))
            return job_fail(job,
                            "ERR a mirror cannot feed consumers, and the keyspace has the "
                            "subscription '%.*s'",
                            STR_ARG(s.name));
    return true;
}

static bool check_data(struct job *job, const struct link *l)
{
    bool replaces = l->definition.replaces;
    i64 keys;

    if (!link_feed_check_no_consumers(job, l->keyspace) || !check_subscriptions(job, l->keyspace) ||
        !link_count_keys(job, l->keyspace, replaces, &keys))
        return false;
    return !keys ||
           job_fail(job, "ERR %s",
                    replaces ? "a mirror has only database 0, and the keyspace has keys in "
                               "others"
                             : "the keyspace is not empty; replace=yes discards its keys");
}

/* ---- The runner ---- */

/* A partition that has lost changes refuses to count its keys. */
bool mirror_check_complete(struct link_runner *r)
{
    struct commands list = {0};

    COMMANDS_ADD(&list, STR("DBSIZE"));
    if (job_send(&r->job, r->link.keyspace, &list)) return true;
    return job_error_is(&r->job, KV_MIRROR_LACKS_CHANGES) &&
           link_feed_lose(&r->job, "the mirror has accepted a loss of log entries");
}

/* A restored link has no guard yet. */
static bool begin_scan(struct link_runner *r)
{
    struct mirror *m = r->state;
    struct link_cursor next;

    m->has_scan_end = m->has_drain_end = m->is_checked = false;
    return link_send_guard(&r->job, &r->link) &&
           link_feed_begin_scan(r, &m->feed, "EFFECTS", &next) &&
           link_commit_spare(&r->job, &r->link, "CLEAR", &next);
}

static bool scan(struct link_runner *r)
{
    struct mirror *m = r->state;
    struct link *l = &r->link;

    if (!m->has_scan_end) {
        if (!link_feed_backfill(r, &m->has_scan_end)) return false;
        if (m->has_scan_end && !link_feed_barrier(&r->job, l, r->remote, &m->scan_end))
            return false;
    }
    if (!mirror_follow(r, false)) return false;
    if (!m->has_scan_end || m->is_inside_fetch ||
        change_place_compare(&l->cursor.place, &m->scan_end) < 0)
        return true;
    struct link_cursor next = l->cursor;
    next.stage = LINK_FOLLOWING;
    next.applied = next.place;
    r->scans = 0;
    return link_commit_spare(&r->job, l, "SWAP", &next);
}

static bool follow(struct link_runner *r)
{
    const struct link *l = &r->link;
    struct mirror *m = r->state;
    bool is_switching = l->definition.phase == LINK_SWITCHING;

    if (l->definition.phase == LINK_STARTING) return link_define(&r->job, &r->link, LINK_ACTIVE);
    if (!m->is_checked && !(m->is_checked = mirror_check_complete(r))) return false;
    return mirror_follow(r, !is_switching) && (!is_switching || switch_step(r));
}

/* A source at level 3 may report no gap to a cursor without a position. So only the runner that
 * began a scan may fetch from 0: an earlier copy of the cursor would take the scan for complete. */
static bool needs_new_scan(const struct link_runner *r)
{
    const struct link_cursor *cursor = &r->link.cursor;

    return cursor->stage == LINK_UNSUBSCRIBED ||
           (cursor->stage == LINK_SCANNING && !cursor->place.hlc && !r->scans);
}

/* The handshake is repeated, because it reports the keys that no change brings. */
static bool step(struct link_runner *r)
{
    struct mirror *m = r->state;
    nanos now = job_now(&r->job);

    if (!m->greeted_at) m->greeted_at = now;
    if (now >= m->greeted_at + GREETING_INTERVAL) {
        m->greeted_at = now;
        m->is_checked = false;
        return link_greet(r->remote, &r->link);
    }
    if (r->link.definition.phase == LINK_YIELDED) return switch_await_reverse(r);
    if (needs_new_scan(r)) return begin_scan(r);
    return (r->link.cursor.stage == LINK_SCANNING ? scan(r) : follow(r)) || link_feed_recover(r);
}

static bool stop(struct job *job, struct link *l, const struct link_cursor *next)
{
    if (l->cursor.stage == LINK_DRAINED && !switch_subscribe_reverse(job, l)) return false;
    if (l->cursor.scan && l->cursor.stage < LINK_FOLLOWING)
        return link_commit_spare(job, l, "CLEAR", next);
    return link_commit(job, l, NULL, next);
}

const struct link_mode link_mode_mirror = {.name = "mirror",
                                           .kind = CORE_MIRROR,
                                           .state_bytes = sizeof(struct mirror),
                                           .check_keyspace = link_feed_check_keyspace,
                                           .greet = greet,
                                           .check_source = check_source,
                                           .check_data = check_data,
                                           .step = step,
                                           .stop = stop,
                                           .leave = link_feed_leave};
