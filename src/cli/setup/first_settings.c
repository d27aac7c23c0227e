#include "cli/setup/first_settings.h"

#include "cli/client/admin.h"
#include "cli/client/backoff.h"
#include "cli/common/put_file.h"
#include "cli/common/read_file.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#define BEGUN_FILE "/etc/quorate/first-settings.begun"

enum { REQUEST_MS = 15000, PATIENCE_S = 120, BACKUP_S = 90 };

enum outcome { ACCEPTED, NEEDS_LOGIN, FAILED };

static enum outcome ask(const struct http_place *node, const char *path, const char *form,
                        struct json *out, struct problem *problem)
{
    struct backoff retry = {
        .pause_ms = 50, .pause_ms_max = 1000, .timeout = PATIENCE_S * NANOS_SEC};
    struct http_answer a;

    do {
        struct http_request q = cli_admin_request(node, path, form, REQUEST_MS);
        cli_admin_ask_leader(&q, &a);
        if (cli_admin_decode(&q, out, &a)) return ACCEPTED;
        if (a.status == 401 && !strcmp(q.place.host, node->host)) return NEEDS_LOGIN;
    } while (!a.refused && a.status != 400 && backoff_wait(&retry));
    (void)problem_set(problem, "%s: %s", path, a.problem);
    return FAILED;
}

/* A backup is due until its run ends, so one that is neither due nor complete has failed. */
static bool has_first_run_ended(const struct json *j, u32 schedule)
{
    if (!json_get(j, schedule, "backup-age-ms")) return !json_get_true(j, schedule, "backup-due");
    return json_get(j, schedule, "rehearsal-age-ms") ||
           json_get_true(j, schedule, "rehearsal-failed");
}

/* `quorate status` warns until the first backup is rehearsed. A failed one does not stop the set-up. */
static enum outcome wait_for_backup(const struct http_place *node, struct json *j,
                                    struct problem *problem)
{
    struct backoff wait = {.pause_ms = 200, .timeout = BACKUP_S * NANOS_SEC};
    u32 schedule;
    str state;

    do {
        enum outcome outcome = ask(node, "/v1/cluster", NULL, j, problem);
        if (outcome != ACCEPTED) return outcome;
        u32 all = json_get(j, 0, "schedules");
        schedule = all ? json_each(j, all, 0) : 0;
        state = schedule ? json_get_str(j, schedule, "problem") : STR("no schedule");
        if (!state.len) return ACCEPTED;
    } while (!(schedule && has_first_run_ended(j, schedule)) && backoff_wait(&wait));
    (void)fprintf(stderr,
                  "quorate install: warning: %.*s; see `journalctl -u 'quorate-backup@*'` on the "
                  "first host\n",
                  STR_ARG(state));
    return ACCEPTED;
}

static enum outcome send_lines(const struct http_place *node, char *text, struct problem *problem)
{
    enum outcome outcome = ACCEPTED;
    struct json answer = {0};

    for (char *form; outcome == ACCEPTED && (form = strsep(&text, "\r\n"));) {
        const char *path = strsep(&form, " ");
        if (form) outcome = ask(node, path, form, &answer, problem);
        if (!strcmp(path, FIRST_SETTINGS_WAIT)) outcome = wait_for_backup(node, &answer, problem);
    }
    json_done(&answer);
    return outcome;
}

/* NEEDS_LOGIN from the local node means that the last request has taken effect, perhaps from another host. */
bool first_settings_send(const struct http_place *node, const char *file, struct problem *problem)
{
    struct json users = {0};
    struct buf text = {0};
    enum outcome outcome = ask(node, "/v1/users", NULL, &users, problem);
    bool is_due = outcome == ACCEPTED &&
                  (json_get_true(&users, 0, "open") || access(BEGUN_FILE, F_OK) == 0);

    json_done(&users);
    if (is_due) {
        bool may_begin = (read_file(file, 64 * KIB, &text) ||
                          problem_set(problem, "%s: %m", file)) &&
                         (create_file(BEGUN_FILE, STR(""), 0600) || errno == EEXIST ||
                          problem_set(problem, BEGUN_FILE ": %m"));
        buf_append_u8(&text, 0);
        outcome = may_begin ? send_lines(node, (char *)buf_bytes(&text), problem) : FAILED;
    }
    buf_done(&text);
    if (outcome != FAILED) unlink(BEGUN_FILE);
    return outcome != FAILED;
}
