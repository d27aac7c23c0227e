/* See runner.h. This file has the loop, the commit, and what follows a failure. */
#include "feature/consumers/runner.h"

#include "frontend/redis/door_state.h"

#include <stdio.h>

#define FETCH_COUNT_FIRST 1000
#define PAUSE_MIN         (10 * NANOS_MS)
#define PAUSE_MAX         NANOS_SEC
#define QUIET_FAILURES    5 /* transient ones in a row, before the cursor reports them */

/* ---- The commit ---- */

static bool send_with_cursor(struct runner *r, struct commands *list, const struct cursor *next)
{
    struct consumer *c = &r->consumer;

    if (!job_send(&r->job, c->keyspace, list)) return false;
    if (next != &c->cursor) cursor_copy(&c->cursor, next);
    c->version++;
    return true;
}

static void put_advance(const struct runner *r, const struct cursor *next, const char *spare,
                        struct commands *out)
{
    struct buf state = {0};

    cursor_encode(next, &state);
    const str words[] = {STR("Q.CONSUMER"),         spare ? STR("SPARE") : STR("ADVANCE"),
                         str_of(r->consumer.token), NUMBER_STR(r->consumer.version),
                         buf_str(&state),           str_of(spare ? spare : "")};
    commands_add(out, words, spare ? 6 : 5);
    buf_done(&state);
}

bool runner_commit(struct runner *r, struct commands *effects, const struct cursor *next)
{
    struct commands list = {0};
    bool has_effects = effects && effects->count;

    if (has_effects) {
        COMMANDS_ADD(&list, STR("MULTI"));
        commands_append(&list, effects);
    }
    put_advance(r, next, NULL, &list);
    if (has_effects) COMMANDS_ADD(&list, STR("EXEC"));
    if (effects) commands_done(effects);
    return send_with_cursor(r, &list, next);
}

bool runner_commit_with_spare(struct runner *r, const struct cursor *next, const char *what)
{
    struct commands list = {0};

    put_advance(r, next, what, &list);
    return send_with_cursor(r, &list, next);
}

/* ---- The source ---- */

static bool begin_at(struct runner *r, u32 source,
                     bool (*begin)(struct runner *r, u32 source, struct cursor *next))
{
    struct consumer *c = &r->consumer;
    bool is_view = c->kind == CORE_VIEW;
    struct cursor next;

    /* A new subscription has nothing pending, so readers would take the old keys for current. It also
     * scans from the start, so the spare must be empty even if this attempt fails halfway. */
    if (is_view && c->cursor.source && !view_begin_build(r, &c->cursor, BUILD_FIRST)) return false;
    cursor_init(&next);
    cursor_copy(&next, &c->cursor);
    next.served.adoptions = c->definition.controls.requests.adoptions;
    next.error[0] = next.failed_at[0] = 0;
    next.stopped_epoch = 0;
    bool ok = (!is_view || view_check_keyspace(r)) && begin(r, source, &next) &&
              (is_view ? view_begin_build(r, &next, BUILD_FIRST) : runner_commit(r, NULL, &next));
    cursor_done(&next);
    return ok;
}

/* A view is rebuilt. Any other consumer stops until an operator accepts the loss. */
static bool handle_loss(struct runner *r, u32 source)
{
    struct consumer *c = &r->consumer;

    if (c->kind == CORE_VIEW) return begin_at(r, source, source_begin);
    if (r->skips_source) {
        r->skips_source = false;
        return begin_at(r, source, source_skip_loss);
    }
    snprintf(c->cursor.error, sizeof c->cursor.error, "%s", r->job.error);
    c->cursor.failed_at[0] = 0;
    c->cursor.stopped_epoch = c->epoch;
    return runner_commit(r, NULL, &c->cursor);
}

/* ---- The loop ---- */

static bool process_records(struct runner *r)
{
    struct consumer *c = &r->consumer;

    if (c->kind == CORE_VIEW && (!view_check_keyspace(r) || !view_serve_requests(r))) return false;
    return runner_continue_build(r) && view_delete_old_skips(r) && runner_close_windows(r) &&
           source_read(r, !c->cursor.build && !c->cursor.error[0]) &&
           (c->definition.action == ACTION_CALL && r->records.count ? runner_call(r)
                                                                    : runner_apply(r)) &&
           source_acknowledge(r);
}

static bool step(struct runner *r)
{
    const struct cursor *cursor = &r->consumer.cursor;
    u32 source;
    bool ok;

    if (!consumer_find_source(&r->job, &r->consumer, &source)) return false;
    if (!cursor->source) return begin_at(r, source, source_begin);
    if (cursor->source == CURSOR_WAS_LOST)
        ok = job_fail(&r->job, "TOOLATE the cursor is lost; after a skip, the consumer processes "
                               "the topic again from its oldest record");
    else if (consumer_is_inherited(&r->consumer))
        ok = begin_at(r, source, r->consumer.kind == CORE_VIEW ? source_begin : source_inherit);
    else if (cursor->source == source)
        ok = process_records(r);
    else
        ok = job_fail(&r->job, "TOOLATE the source was dropped and created again");
    return ok || (source_has_lost_records(r) && handle_loss(r, source));
}

/* A request to skip is about the failure that the cursor reports now. */
static void take_skip_request(struct runner *r)
{
    struct cursor *cursor = &r->consumer.cursor;
    u32 asked = r->consumer.definition.controls.requests.skips;

    if (cursor->served.skips == asked) return;
    cursor->served.skips = asked;
    memcpy(r->skip_at, cursor->failed_at, sizeof r->skip_at);
    r->skips_source = cursor->stopped_epoch && !cursor->failed_at[0];
}

static bool is_halted(const struct consumer *c)
{
    return c->is_dropped || c->definition.controls.is_paused || c->cursor.stopped_epoch == c->epoch;
}

static void run_until_failure(struct runner *r)
{
    r->build = (struct build_progress){0};
    r->closed_until_ms = TIME_NONE;
    r->unacknowledged_bytes = 1;
    r->has_appended_all = r->consumer.definition.action != ACTION_PUBLISH;
    if (!consumer_read_cursor(&r->job, &r->consumer)) return;
    take_skip_request(r);
    while (!is_halted(&r->consumer)) {
        if (!step(r)) return;
        if (!r->consumer.cursor.error[0]) r->failures = 0;
    }
    job_disconnect(&r->job);
    while (job_sleep(&r->job, NANOS_NEVER)) {
    }
}

/* The cursor reports a lasting failure, so that any node can show it. */
static void report_failure(struct runner *r)
{
    struct consumer *c = &r->consumer;
    char error[sizeof r->job.error];

    if (job_error_is(&r->job, "ABORTED by=another-runner")) return;
    if (job_error_is_transient(&r->job) && r->failures < QUIET_FAILURES) return;
    memcpy(error, r->job.error, sizeof error);
    job_disconnect(&r->job);
    r->job.user = (str){0}; /* the owner may be the reason */
    if (consumer_read_cursor(&r->job, c) && !is_halted(c) && strcmp(c->cursor.error, error) != 0) {
        snprintf(c->cursor.error, sizeof c->cursor.error, "%s", error);
        c->cursor.failed_at[0] = 0;
        c->cursor.stopped_epoch = 0;
        (void)runner_commit(r, NULL, &c->cursor);
    }
    r->job.user = c->owner;
}

static void run(struct job *job)
{
    struct runner *r = CONTAINER_OF(job, struct runner, job);

    do {
        run_until_failure(r);
        r->failures++;
        report_failure(r);
        job_disconnect(job);
    } while (job_sleep(job, u64_min(PAUSE_MIN << u64_min(r->failures - 1, 8), PAUSE_MAX)));
}

struct runner *runner_start(struct redis_door *d, const struct core_definition *definition)
{
    struct runner *r = mem_zalloc(sizeof *r);
    bool is_valid = consumer_init(&r->consumer, definition);

    r->fetch_count = FETCH_COUNT_FIRST;
    r->job = (struct job){.run = run,
                          .name = r->consumer.id,
                          .user = r->consumer.owner,
                          .home = r->consumer.keyspace};
    /* A restored consumer has no owner, and waits until a user adopts it. */
    if (is_valid && r->consumer.owner.len) job_start(d, &r->job);
    return r;
}

void runner_stop(struct runner *r)
{
    job_cancel(&r->job);
    consumer_done(&r->consumer);
    buf_done(&r->records.bytes);
    mem_free(r->records.at);
    mem_free(r->records.skipped.at);
    mem_free(r->sweep.offsets);
    mem_free(r->lanes);
    mem_free(r->is_idle);
    mem_free(r);
}

bool runner_is_failing(const struct runner *r)
{
    return !r->job.fiber || r->consumer.cursor.error[0] || r->failures >= QUIET_FAILURES;
}
