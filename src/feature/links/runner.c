/* The loop of a link's runner, what follows a failure, and the end of a link. The runner keeps nothing
 * across a failure or a change of the definition: it reads the cursor again. */
#include "feature/links/links.h"

#include "base/escape.h"
#include "feature/links/fence.h"
#include "frontend/redis/door_state.h"

#include <stdio.h>

#define PAUSE_MIN      (20 * NANOS_MS)
#define PAUSE_MAX      NANOS_SEC
#define QUIET_FAILURES 4 /* in a row, before the cursor reports them */

/* The stopped cursor fences every other runner. Only then may the keyspace take writes. */
static bool finish(struct job *job, struct link *l)
{
    const struct link_mode *mode = l->definition.mode;
    struct link_cursor next = l->cursor;

    next.stage = LINK_STOPPED;
    next.error[0] = 0;
    if (l->cursor.stage != LINK_STOPPED &&
        !(mode->stop ? mode->stop(job, l, &next) : link_commit(job, l, NULL, &next)))
        return false;
    return (l->definition.phase == LINK_ENDED || link_define(job, l, LINK_ENDED)) &&
           link_send_guard(job, l) && link_undefine(job, l);
}

static void run_until_failure(struct link_runner *r)
{
    struct link *l = &r->link;

    if (!link_read_cursor(&r->job, l)) return;
    while (l->definition.phase < LINK_ENDING && l->cursor.stage < LINK_DRAINED) {
        if (!fence_check_absent(&r->job, l)) return;
        bool dials = !r->remote && !l->definition.mode->is_dialed && !l->definition.mode->probe;
        if (dials && !(r->remote = link_connect(&r->job, l, LINK_FOR_UPKEEP))) return;
        if (!l->definition.mode->step(r)) return;
        if (!l->cursor.error[0]) r->failures = 0;
    }
    if (!finish(&r->job, l)) return;
    while (job_sleep(&r->job, NANOS_NEVER)) {
    }
}

static void log_failure(struct link_runner *r, const char *error)
{
    struct buf text = {0};

    escape_word(&text, str_of(error));
    env_log(r->job.door->env, LOG_WARN, "a link fails link=%.*s error=%.*s", STR_ARG(r->link.name),
            STR_ARG(buf_str(&text)));
    buf_done(&text);
}

/* The cursor reports a lasting failure, so that any node can show it. */
static void report_failure(struct link_runner *r)
{
    struct link *l = &r->link;
    char error[JOB_ERROR_BYTES];

    links_of(r->job.door)->stats.failures++;
    if (++r->failures < QUIET_FAILURES || job_error_is(&r->job, "ABORTED by=another-runner"))
        return;
    memcpy(error, r->job.error, sizeof error);
    if (r->failures == QUIET_FAILURES) log_failure(r, error);
    if (!link_read_cursor(&r->job, l) || l->cursor.stage == LINK_STOPPED ||
        !strcmp(l->cursor.error, error))
        return;
    memcpy(l->cursor.error, error, sizeof error);
    (void)link_commit(&r->job, l, NULL, &l->cursor);
}

static void run(struct job *job)
{
    struct link_runner *r = CONTAINER_OF(job, struct link_runner, job);
    const struct link_mode *mode = r->link.definition.mode;

    do {
        run_until_failure(r);
        if (mode->free_state) mode->free_state(r->state);
        memset(r->state, 0, mode->state_bytes);
        link_release(r->remote);
        r->remote = NULL;
        job_disconnect(job);
        if (!job->is_cancelled) report_failure(r);
    } while (job_sleep(job, u64_min(PAUSE_MIN << u64_min(r->failures, 8), PAUSE_MAX)));
}

/* A switch can be cancelled while the source prepares the reverse link, and then no request completes
 * it. The partitions' leaders remove the guard. */
static void remove_if_cancelled(struct job *job)
{
    struct link *l = &CONTAINER_OF(job, struct link_runner, job)->link;

    while (job_sleep(job, PAUSE_MAX / 4))
        if (link_read_cursor(job, l) && l->cursor.stage == LINK_STOPPED)
            (void)link_undefine(job, l);
}

struct link_runner *link_runner_start(struct redis_door *d, const struct core *map,
                                      const struct core_definition *definition)
{
    struct link_runner *r = mem_zalloc(sizeof *r);

    r->job = (struct job){.run = run, .name = "link"};
    if (!link_init_stored(&r->link, map, definition)) return r;
    if (definition->kind == CORE_MIRROR && r->link.definition.phase == LINK_PREPARING)
        r->job.run = remove_if_cancelled;
    else if (!r->link.owner.len)
        return r;
    else if (r->link.is_record)
        r->job.run = fence_run;
    r->state = mem_zalloc(r->link.definition.mode->state_bytes + 1);
    job_start(d, &r->job);
    return r;
}

void link_runner_stop(struct link_runner *r)
{
    job_cancel(&r->job);
    link_done(&r->link);
    mem_free(r->state);
    mem_free(r);
}

bool link_runner_is_failing(const struct link_runner *r)
{
    return !r->job.fiber || !r->link.owner.len || r->link.cursor.error[0] ||
           r->failures >= QUIET_FAILURES;
}
