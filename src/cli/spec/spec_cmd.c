/* See spec_cmd.h, and docs/how-to/apply.md. */
#include "cli/spec/spec_cmd.h"

#include "cli/client/who.h"
#include "cli/common/read_file.h"
#include "cli/common/values.h"
#include "cli/spec/execute.h"
#include "cli/spec/fetch.h"
#include "cli/spec/flags.h"
#include "cli/spec/report.h"
#include "wire/resp/resp.h"

#include <errno.h>
#include <sodium.h>
#include <stdio.h>

enum { EXIT_OK, EXIT_DIFFERENT = 1, EXIT_FAILED = 1, EXIT_INVALID = 2 };

/* ---- quorate spec ---- */

static int spec_run(struct verb_call *call)
{
    struct spec_client client = {.call = call};
    struct spec cluster = {0};
    struct buf text = {0};
    bool ok = spec_fetch(&client, NULL, &cluster);

    if (!ok && client.error) (void)call_fail(call, client.error, "%s", client.problem);
    if (ok && call->json) spec_put_json(&cluster, &text);
    if (ok && !call->json) spec_write(&cluster, &text);
    if (ok && (fwrite(buf_bytes(&text), 1, text.len, stdout) != text.len || fflush(stdout)))
        ok = !call_fail(call, "FAILED", "cannot write the spec: %s", strerror(errno));
    if (ok) spec_warn_of_unread(call, &cluster);
    if (ok && cluster.level >= 2 && !(cluster.sections & BIT(SPEC_USER)))
        (void)fprintf(
            stderr, "quorate spec: warning: users and roles need +admin.users, and are left out\n");
    buf_done(&text);
    spec_done(&cluster);
    spec_client_done(&client);
    return ok ? EXIT_OK : EXIT_FAILED;
}

/* ---- One comparison of the file with the cluster ---- */

struct round {
    const struct spec *file;
    struct spec_client client;
    struct spec cluster;
    struct spec_plan plan;
    struct spec_report report;
    struct spec_problems problems;
    bool corrects_drift;
};

static struct round *round_new(struct verb_call *call, const struct spec *file)
{
    struct round *r = mem_zalloc(sizeof *r);

    r->file = file;
    r->client.call = call;
    r->report.call = call;
    return r;
}

static void round_free(struct round *r)
{
    spec_report_done(&r->report);
    spec_plan_done(&r->plan);
    spec_done(&r->cluster);
    spec_client_done(&r->client);
    mem_free(r);
}

static int fail(struct round *r)
{
    if (r->client.error) spec_report_failure(&r->report, r->client.error, r->client.problem);
    return EXIT_FAILED;
}

/* Without a password, a certificate or a token may name the user. */
static str find_caller(struct round *r)
{
    str whole, name;

    if (who_password() || !spec_next(&r->cluster, SPEC_USER, NULL) ||
        spec_command(&r->client, STR("0"), WORDS(STR("ACL"), STR("WHOAMI"))))
        return str_of(who_name());
    str reply = call_reply(r->client.call);
    return resp_take_bulk(&reply, &whole, &name) ? spec_keep(&r->cluster.arena, name)
                                                 : str_of(who_name());
}

static void fill_random(void *bytes, size_t count) { randombytes_buf(bytes, count); }

static int make_plan(struct round *r, bool is_only_shown)
{
    const struct verb_call *call = r->client.call;
    const struct spec_flags *flags = call->flags;

    if (!spec_fetch(&r->client, r->file, &r->cluster) ||
        !spec_fetch_facts(&r->client, r->file, &r->cluster))
        return fail(r);
    const struct spec_options options = {.prune = flags->prune,
                                         .accept_risk = call->accept_risk,
                                         .accepts_any_loss = is_only_shown,
                                         .corrects_drift = r->corrects_drift,
                                         .losses = flags->losses,
                                         .loss_count = flags->loss_count,
                                         .caller = find_caller(r),
                                         .has_password = who_password(),
                                         .random = fill_random};
    if (spec_plan_make(r->file, &r->cluster, &options, &r->plan, &r->problems)) return EXIT_OK;
    spec_report_problems(&r->report, &r->problems);
    return EXIT_INVALID;
}

static bool read_spec(struct verb_call *call, struct spec *out)
{
    const struct spec_flags *flags = call->flags;
    struct spec_problems *problems = mem_zalloc(sizeof *problems);
    struct buf text = {0};

    if (!flags->file)
        (void)spec_fail(problems, 0, "-f FILE is missing; see quorate %s --help", call->noun->name);
    else if (!read_file(strcmp(flags->file, "-") ? flags->file : "/dev/stdin", SPEC_FILE_BYTES_MAX,
                        &text))
        (void)spec_fail(problems, 0, "cannot read %s: %s", flags->file, strerror(errno));
    else if (spec_read(buf_str(&text), out, problems))
        (void)spec_read_files(out, flags->file, problems);
    bool ok = !problems->count;
    if (!ok) spec_report_problems(&(struct spec_report){.call = call}, problems);
    mem_free(problems);
    buf_done(&text);
    return ok;
}

/* ---- quorate diff ---- */

static int diff_run(struct verb_call *call)
{
    struct spec file = {0};
    struct round *r = round_new(call, &file);
    int status = EXIT_INVALID;

    if (read_spec(call, &file) && make_plan(r, true) == EXIT_OK) {
        for (u32 i = 0; i < r->plan.count; i++) spec_report_step(&r->report, &r->plan.steps[i]);
        spec_report_unlisted(&r->report, &r->plan);
        spec_report_success(&r->report, "to apply");
        spec_warn_of_unread(call, &r->cluster);
        status = r->plan.count ? EXIT_DIFFERENT : EXIT_OK;
    }
    round_free(r);
    spec_done(&file);
    return status;
}

/* ---- quorate apply ---- */

static int fail_step(struct round *r, const struct spec_step *step)
{
    struct spec_client *c = &r->client;
    char place[32] = "";

    if (!c->error) return EXIT_FAILED;
    if (step->line) (void)snprintf(place, sizeof place, " (line %u)", step->line);
    (void)spec_client_fail(c, c->error, "%s%s: %s; %s%u of %u changes are applied",
                           spec_label(step->id).text, place, c->problem,
                           strcmp(c->error, "UNKNOWN") ? "" : "its outcome is unknown, and ",
                           r->report.count, r->plan.count);
    return fail(r);
}

/* `timeout` is that of --wait, or 0. The wait needs the login, so it precedes a step that may end it. */
static int send_plan(struct round *r, nanos timeout)
{
    struct spec_client *c = &r->client;
    const struct spec_step *steps = r->plan.steps;

    for (u32 i = 0; i < r->plan.count; i++)
        if (!spec_check_rights(c, &r->cluster, &steps[i])) return fail_step(r, &steps[i]);
    for (u32 i = 0; i < r->plan.count; i++) {
        if (steps[i].may_end_login && timeout && !spec_wait(c, r->file, timeout))
            return fail_step(r, &steps[i]);
        if (steps[i].may_end_login) timeout = 0;
        if (!spec_execute(c, &steps[i])) return fail_step(r, &steps[i]);
        spec_report_step(&r->report, &steps[i]);
    }
    return !timeout || spec_wait(c, r->file, timeout) ? EXIT_OK : fail(r);
}

/* A node of an older release lacks the route. */
static void record_drift(struct round *r)
{
    char body[32];

    (void)snprintf(body, sizeof body, "drift=%u", r->report.count);
    (void)spec_post(&r->client, "/v1/events", str_of(body));
}

static int apply_once(struct verb_call *call, const struct spec *file, nanos timeout, bool is_first)
{
    struct round *r = round_new(call, file);

    r->corrects_drift = !is_first;
    int status = make_plan(r, false);
    if (status == EXIT_OK && is_first) spec_warn_of_unread(call, &r->cluster);
    if (status == EXIT_OK) status = send_plan(r, timeout);
    if (!is_first && r->report.count) record_drift(r);
    if (status == EXIT_OK && is_first) spec_report_unlisted(&r->report, &r->plan);
    if (status == EXIT_OK && (is_first || r->report.count))
        spec_report_success(&r->report, is_first ? "applied" : "applied to correct drift");
    round_free(r);
    return status;
}

static bool read_duration(struct verb_call *call, const char *flag, const char *text, nanos *out)
{
    return !text || (value_duration(text, out) && *out >= NANOS_MS && *out <= 86400 * NANOS_SEC) ||
           !call_fail(call, "USAGE", "%s takes a duration of 1ms to 1d, such as 30s", flag);
}

static bool check_flags(struct verb_call *call)
{
    const struct spec_flags *flags = call->flags;
    const char *problem = NULL;

    if (flags->timeout && !flags->wait) problem = "--timeout needs --wait";
    if (flags->interval && !flags->watch) problem = "--interval needs --watch";
    if (flags->watch && flags->loss_count)
        problem = "--accept-loss holds for one run, and cannot be combined with --watch";
    return !problem || !call_fail(call, "USAGE", "%s", problem);
}

/* After the first round, --watch reports a failure and goes on. */
static int apply_run(struct verb_call *call)
{
    const struct spec_flags *flags = call->flags;
    nanos timeout = 600 * NANOS_SEC, interval = 10 * NANOS_SEC;
    struct spec file = {0};
    int status = EXIT_INVALID;

    if (check_flags(call) && read_duration(call, "--timeout", flags->timeout, &timeout) &&
        read_duration(call, "--interval", flags->interval, &interval) && read_spec(call, &file))
        status = apply_once(call, &file, flags->wait ? timeout : 0, true);
    while (status == EXIT_OK && flags->watch) {
        tool_sleep_ms(NULL, (u32)(interval / NANOS_MS));
        (void)apply_once(call, &file, 0, false);
    }
    spec_done(&file);
    return status;
}

/* ---- The commands ---- */

#define MANUAL "See docs/how-to/apply.md."

static const struct verb spec_verbs[] = {{NULL, "", "", 0, 0, VERB_TELLS, spec_run, NULL}};
static const struct verb diff_verbs[] = {
    {NULL, "-f FILE", "", 0, 0, VERB_TELLS, diff_run, &diff_flags}};
static const struct verb apply_verbs[] = {
    {NULL, "-f FILE", "", 0, 0, VERB_TELLS, apply_run, &apply_flags}};

const struct noun spec_noun = {
    "spec",
    "Print the cluster's settings, keyspaces, topics, buckets, users and definitions as a YAML "
    "file\nfor quorate apply. Passwords and access keys are left out. " MANUAL,
    spec_verbs, ARRAY_LEN(spec_verbs), "  quorate spec > cluster.yaml\n"};

const struct noun diff_noun = {
    "diff",
    "Show what quorate apply would change. The exit status is 0 for no change, 1 for changes, and "
    "2\nfor an error. " MANUAL,
    diff_verbs, ARRAY_LEN(diff_verbs),
    "  quorate diff -f cluster.yaml\n"
    "  quorate diff -f cluster.yaml --prune --json\n"};

const struct noun apply_noun = {
    "apply",
    "Change the cluster to match a spec file. The whole file is checked first; a mistake ends the\n"
    "command with status 2, and changes nothing. An interrupted run can be repeated.\n" MANUAL,
    apply_verbs, ARRAY_LEN(apply_verbs),
    "  quorate apply -f cluster.yaml --wait\n"
    "  quorate apply -f cluster.yaml --prune --accept-loss old-orders\n"
    "  quorate apply -f cluster.yaml --watch --interval 1m\n"};
