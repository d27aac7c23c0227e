/* Builds a view in its spare database. A backfill adds the source's keys to the subscription, so the
 * view and its spare follow one stream of records and are always at the same position. When the
 * backfill has ended, the runner swaps the spare in, or compares it with the view.
 *
 * The snapshot of a published keyspace is such a backfill, without a spare. */
#include "feature/consumers/runner.h"

#include "feature/catalogue/guard.h"
#include "model/kv/redis/cursors.h"
#include "model/kv/redis/subscription_commands.h"
#include "replica/machine/cache.h"

#include <stdio.h>

#define COMPARED_AT_ONCE 500

bool view_check_keyspace(struct runner *r)
{
    const struct consumer *c = &r->consumer;
    const struct core *map = job_map(&r->job);
    const struct core_keyspace *k = map ? core_keyspace(map, c->keyspace) : NULL;

    if (k && k->settings[CORE_MAXMEMORY] && k->settings[CORE_POLICY] != CACHE_NOEVICTION)
        return job_fail(&r->job,
                        "ERR a view needs a keyspace that evicts no keys: policy=noeviction");
    if (c->cursor.source) return true;
    /* Without the guard, a node with an older map could write a key after the check. */
    return catalogue_send_guard(&r->job, c->keyspace,
                                (struct view_guard){c->made, .is_on = true}) &&
           (c->definition.controls.requests.adoptions ||
            consumer_check_empty(&r->job, c->keyspace));
}

bool view_begin_build(struct runner *r, struct cursor *next, enum view_build build)
{
    cursor_begin_build(next, build);
    next->error[0] = next->failed_at[0] = 0;
    next->stopped_epoch = 0;
    if (build == BUILD_FIRST) next->place = (struct change_place){0};
    if (build != BUILD_VERIFY)
        next->served.rebuilds = r->consumer.definition.controls.requests.rebuilds;
    r->build = (struct build_progress){.scan_cursor = "0"};
    return runner_commit_with_spare(r, next, "CLEAR");
}

/* A view that fails at a record cannot stay current, so its rebuild begins after that record. */
bool view_serve_requests(struct runner *r)
{
    struct cursor *cursor = &r->consumer.cursor;
    const struct consumer_requests *asked = &r->consumer.definition.controls.requests;
    bool is_current = cursor->build != BUILD_FIRST && !cursor->failed_at[0];

    if (asked->rebuilds != cursor->served.rebuilds)
        return view_begin_build(r, cursor, is_current ? BUILD_REPLACE : BUILD_FIRST);
    if (asked->verifications != cursor->served.verifications && !cursor->build)
        return view_begin_build(r, cursor, BUILD_VERIFY);
    return true;
}

bool view_delete_old_skips(struct runner *r)
{
    struct consumer *c = &r->consumer;
    struct commands effects = {0};

    if (!c->cursor.skipped.has_garbage) return true;
    skipped_put_cleanup(&c->cursor.skipped, c->definition.controls.token, &effects);
    return runner_commit(r, &effects, &c->cursor);
}

/* ---- The backfill ---- */

static bool begin_again(struct runner *r)
{
    struct cursor *cursor = &r->consumer.cursor;

    if (r->consumer.kind == CORE_VIEW) return view_begin_build(r, cursor, cursor->build);
    cursor_begin_build(cursor, cursor->build);
    return runner_commit(r, NULL, cursor);
}

static bool backfill(struct runner *r)
{
    struct consumer *c = &r->consumer;
    struct commands list = {0};
    const str words[] = {STR("Q.FEED"), STR("BACKFILL"), str_of(c->id),
                         NUMBER_STR(c->cursor.backfill), STR("RESTART")};
    i64 state;
    str rest;

    commands_add(&list, words, c->kind == CORE_VIEW && c->cursor.build == BUILD_FIRST ? 5 : 4);
    if (!job_send(&r->job, c->cursor.source, &list)) return false;
    if (!resp_take_number(r->job.replies, ':', &state, &rest))
        return job_reply_is_malformed(&r->job);
    if (state == BACKFILL_BROKEN)
        return begin_again(r) && job_fail(&r->job, "TRYAGAIN the backfill begins again");
    if (state == BACKFILL_UNFINISHED) return true;
    if (!consumer_read_barrier(&r->job, c, c->cursor.source, &r->build.end)) return false;
    r->build.ended_backfill = c->cursor.backfill;
    return true;
}

/* ---- Verification ---- */

static bool scan_chunk(struct runner *r, str *keys)
{
    struct build_progress *p = &r->build;
    struct commands list = {0};
    str rest, whole, next;
    i64 count;

    COMMANDS_ADD(&list, STR("SELECT"), NUMBER_STR(p->database));
    COMMANDS_ADD(&list, STR("SCAN"), str_of(p->scan_cursor[0] ? p->scan_cursor : "0"), STR("COUNT"),
                 NUMBER_STR(COMPARED_AT_ONCE));
    COMMANDS_ADD(&list, STR("SELECT"), STR("0"));
    if (!job_send(&r->job, r->consumer.keyspace, &list)) return false;
    size_t selected = resp_value_length(r->job.replies);
    rest = str_from(r->job.replies.at + selected, r->job.replies.len - selected);
    rest.len = resp_value_length(rest);
    if (!resp_take_number(rest, '*', &count, &rest) || !resp_take_bulk(&rest, &whole, &next) ||
        !resp_take_number(rest, '*', &count, &rest))
        return job_reply_is_malformed(&r->job);
    snprintf(p->scan_cursor, sizeof p->scan_cursor, "%.*s", STR_ARG(next));
    *keys = str_copy(rest);
    return true;
}

/* The scan of the view finds the keys that differ, and that of the spare the keys that are missing. */
static bool compare_chunk(struct runner *r)
{
    struct build_progress *p = &r->build;
    struct commands list = {0};
    str keys = {0}, whole, key;
    i64 difference;

    if (!scan_chunk(r, &keys)) return false;
    for (str rest = keys; rest.len && resp_take_bulk(&rest, &whole, &key);)
        COMMANDS_ADD(&list, STR("Q.CONSUMER"), STR("COMPARE"), key);
    bool ok = job_send(&r->job, r->consumer.keyspace, &list);
    for (str rest = keys, replies = r->job.replies;
         ok && rest.len && resp_take_bulk(&rest, &whole, &key) &&
         resp_take_number(replies, ':', &difference, &replies);) {
        if (difference != (p->database ? VIEW_LACKS_KEY : VIEW_DIFFERS)) continue;
        if (!p->differences++)
            snprintf(p->different_key, sizeof p->different_key, "%.*s", STR_ARG(key));
    }
    str_free(&keys);
    p->database += !strcmp(p->scan_cursor, "0");
    return ok;
}

static bool continue_verification(struct runner *r)
{
    struct cursor *cursor = &r->consumer.cursor;

    if (r->build.database <= VIEW_SPARE_DATABASE) return compare_chunk(r);
    cursor->build = BUILD_NONE;
    skipped_clear(&cursor->skipped, true);
    cursor->differences = r->build.differences;
    memcpy(cursor->different_key, r->build.different_key, sizeof cursor->different_key);
    cursor->served.verifications = r->consumer.definition.controls.requests.verifications;
    return runner_commit_with_spare(r, cursor, "CLEAR");
}

bool runner_continue_build(struct runner *r)
{
    struct cursor *cursor = &r->consumer.cursor;

    if (!cursor->build) return true;
    if (r->build.ended_backfill != cursor->backfill && !backfill(r)) return false;
    if (r->build.ended_backfill != cursor->backfill ||
        change_place_compare(&cursor->place, &r->build.end) < 0)
        return true;
    if (cursor->build == BUILD_VERIFY) return continue_verification(r);
    cursor->build = BUILD_NONE;
    if (r->consumer.kind != CORE_VIEW) return runner_commit(r, NULL, cursor);
    skipped_swap_in_spare(&cursor->skipped);
    cursor->differences = NEVER_VERIFIED;
    cursor->different_key[0] = 0;
    return runner_commit_with_spare(r, cursor, "SWAP");
}
