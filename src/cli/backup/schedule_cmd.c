/* `quorate schedule`: the schedules that `quorate backup agent` runs. */
#include "base/percent.h"
#include "base/units.h"
#include "cli/backup/schedule_agent.h"
#include "cli/client/backoff.h"
#include "cli/common/commands.h"
#include "cli/common/verbs.h"
#include "server/survey/schedules.h"

#include <stdio.h>

/* A report of the agent can make the node's compare-and-set fail, and then nothing has changed. */
static int change(struct verb_call *call, const char *suffix, const char *done)
{
    struct backoff wait = {.pause_ms = 50, .timeout = 10 * NANOS_SEC};
    struct buf path = {0}, form = {0};
    struct problem problem;
    bool ok;

    buf_append_text(&path, "/v1/schedules/");
    percent_append(&path, str_of(call->words[0]), PERCENT_UNRESERVED);
    buf_printf(&path, "%s%c", suffix, 0);
    buf_printf(&form, "dry-run=%d", call->dry_run);
    for (u32 i = 0; i < call->row_count; i++) {
        buf_append_u8(&form, '&');
        percent_append(&form, str_of(call->rows[i]), PERCENT_PATH "=");
    }
    buf_append_u8(&form, 0);
    do {
        ok = schedule_ask(call, (const char *)buf_bytes(&path), (const char *)buf_bytes(&form),
                          &problem);
    } while (!strcmp(problem.code, "STALE") && backoff_wait(&wait));
    buf_done(&path);
    buf_done(&form);
    if (!ok) return call_fail(call, problem.code, "%s", problem.text);
    if (call->json)
        printf("{\"epoch\":%lu}\n", json_get_u64(&call->answer, 0, "epoch"));
    else if (call->dry_run)
        printf("nothing was done; it would be accepted\n");
    else
        printf("schedule %s is %s\n", call->words[0], done);
    return 0;
}

static int set(struct verb_call *call)
{
    return change(call, "", "set; quorate backup agent runs it");
}

static int drop(struct verb_call *call)
{
    return change(call, "/drop", "dropped; its backups stay");
}

static void print_schedule(const struct json *j, u32 item)
{
    static const char *const texts[] = {"to", "include", "exclude"};
    static const char *const durations[] = {"every-ms", "keep-ms", "rehearse-ms", "lease-ms"};
    str agent = json_get_str(j, item, "agent"), problem = json_get_str(j, item, "problem");
    struct buf ages = {0};

    survey_say_schedule(j, item, &ages);
    printf("%.*s\n ", STR_ARG(buf_str(&ages)));
    buf_done(&ages);
    for (size_t i = 0; i < ARRAY_LEN(texts); i++)
        if (json_get(j, item, texts[i]))
            printf(" %s=%.*s", texts[i], STR_ARG(json_get_str(j, item, texts[i])));
    for (size_t i = 0; i < ARRAY_LEN(durations); i++) {
        u64 ms = json_get_u64(j, item, durations[i]);
        if (ms)
            printf(" %.*s=%s", (int)strcspn(durations[i], "-"), durations[i],
                   units_exact_duration(ms * NANOS_MS).at);
    }
    u32 archive = json_get(j, item, "archive");
    if (archive)
        printf(" archive=on archive-backlog=%s",
               units_exact_bytes(json_get_u64(j, archive, "backlog-bytes")).at);
    printf("\n  %s%.*s\n", agent.len ? "agent " : "no agent", STR_ARG(agent));
    if (problem.len) printf("  %.*s\n", STR_ARG(problem));
    if (archive && json_get(j, archive, "problem"))
        printf("  the archive is behind: %.*s\n", STR_ARG(json_get_str(j, archive, "problem")));
}

static int list(struct verb_call *call)
{
    if (!call_get(call, "/v1/cluster")) return call_status(call);
    u32 all = json_get(&call->answer, 0, "schedules");
    if (!all) printf("there are no schedules\n");
    for (u32 i = 0; all && (i = json_each(&call->answer, all, i));)
        print_schedule(&call->answer, i);
    return 0;
}

static const struct verb verbs[] = {
    {"set",
     "NAME to=DIR every=DURATION keep=DURATION [rehearse=DURATION] [include=NAMES] [exclude=NAMES] "
     "[lease=DURATION] [archive=on|off] [archive-backlog=SIZE]",
     "create a schedule, or replace all its options", 1, 1, VERB_ROWS | VERB_POSTS | VERB_TELLS,
     set, NULL},
    {"list", "", "show each schedule with its agent, and the ages of its last backup and rehearsal",
     0, 0, 0, list, NULL},
    {"drop", "NAME", "delete a schedule, but none of its backups", 1, 1, VERB_POSTS | VERB_TELLS,
     drop, NULL},
};

const struct noun schedule_noun = {
    "schedule",
    "Take, rehearse and expire backups at intervals. The cluster stores the schedule, and quorate "
    "backup agent runs it.",
    verbs, ARRAY_LEN(verbs),
    "  quorate schedule set hourly to=/var/backups/quorate every=1h keep=7d rehearse=1d\n"
    "  quorate schedule list\n"};
