#include "frontend/admin/schedules.h"

#include "frontend/admin/archive.h"
#include "model/core/definitions.h"
#include "model/core/hidden.h"
#include "model/core/topics.h"
#include "server/cluster/backup_schedule.h"
#include "server/node/archive.h"
#include "server/self/metric.h"

#include <ctype.h>

#define ABSENT_BYTES_MAX (4 * KIB)

struct schedule_walk { /* zero to begin */
    u32 next;
    str name;
    struct backup_schedule schedule;
};

static bool next_schedule(const struct admin_door *d, struct schedule_walk *w)
{
    const struct core *map = map_newest(node_map(d->node));
    u32 count = 0;
    const struct core_definition *const *all = map ? core_definitions(map, CORE_KEYSPACE, &count)
                                                   : NULL;

    while (w->next < count) {
        const struct core_definition *found = all[w->next++];
        w->name = core_str(&found->name);
        if (found->kind == CORE_SCHEDULE && schedule_decode(found->text, &w->schedule)) return true;
    }
    return false;
}

static u64 wall_ms(const struct admin_door *d) { return env_wall_us(d->env) / 1000; }

/* ---- Status and metrics ---- */

/* A backup makes an earlier backup fail, so schedules take turns. */
static bool is_another_running(const struct admin_door *d, str name)
{
    for (struct schedule_walk w = {0}; next_schedule(d, &w);)
        if (w.schedule.flags & SCHEDULE_RUNNING && schedule_has_agent(&w.schedule, wall_ms(d)) &&
            !str_equal(w.name, name))
            return true;
    return false;
}

static void put_schedule(const struct admin_door *d, str name, const struct backup_schedule *s,
                         struct buf *out)
{
    u64 now_ms = wall_ms(d);
    const char *problem = schedule_problem(s, now_ms);
    bool first = true;

    json_begin_element(out);
    json_put_text(out, &first, "name", name);
    json_put_text(out, &first, "to", s->to);
    if (s->include.len) json_put_text(out, &first, "include", s->include);
    if (s->exclude.len) json_put_text(out, &first, "exclude", s->exclude);
    json_put_number(out, &first, "every-ms", s->every_ms);
    json_put_number(out, &first, "keep-ms", s->keep_ms);
    json_put_number(out, &first, "rehearse-ms", s->rehearse_ms);
    json_put_number(out, &first, "lease-ms", s->lease_ms);
    json_put_number(out, &first, "now-ms", now_ms);
    if (schedule_has_agent(s, now_ms)) json_put_text(out, &first, "agent", s->agent);
    if (s->complete_ms)
        json_put_number(out, &first, "backup-age-ms", schedule_age_ms(s->complete_ms, now_ms));
    if (s->rehearsed_ms)
        json_put_number(out, &first, "rehearsal-age-ms", schedule_age_ms(s->rehearsed_ms, now_ms));
    json_put_bool(out, &first, "backup-due",
                  schedule_is_backup_due(s, now_ms) && !is_another_running(d, name));
    json_put_bool(out, &first, "rehearsal-due", schedule_is_rehearsal_due(s, now_ms));
    json_put_bool(out, &first, "rehearsal-failed", s->flags & SCHEDULE_REHEARSAL_FAILED);
    if (problem) json_put_text(out, &first, "problem", str_of(problem));
    if (s->archive) admin_put_archive(d, name, s->backlog_bytes, out, &first);
    buf_append_u8(out, '}');
}

void admin_put_schedules(const struct admin_door *d, struct buf *out, bool *first)
{
    if (!next_schedule(d, &(struct schedule_walk){0})) return;
    json_put_name(out, first, "schedules");
    buf_append_u8(out, '[');
    for (struct schedule_walk w = {0}; next_schedule(d, &w);)
        put_schedule(d, w.name, &w.schedule, out);
    buf_append_u8(out, ']');
}

static void put_age(struct buf *out, const char *metric, const char *label, str name, u64 then_ms,
                    u64 now_ms)
{
    buf_printf(out, "quorate_%s{%s=\"%.*s\"} ", metric, label, STR_ARG(name));
    if (then_ms)
        buf_printf(out, "%lu\n", schedule_age_ms(then_ms, now_ms) / 1000);
    else
        buf_append_text(out, "+Inf\n");
}

static void put_keyspace_ages(const struct admin_door *d, const char *metric, bool is_rehearsed,
                              struct buf *out)
{
    u32 count;

    if (!next_schedule(d, &(struct schedule_walk){0})) return;
    const struct core_keyspace *const *all = core_keyspaces(map_newest(node_map(d->node)), &count);
    for (u32 i = 0; i < count; i++) {
        const struct core_keyspace *k = all[i];
        const struct core_text label = core_keyspace_label(k);
        u64 newest_ms = 0;
        if (k->id == CORE_KEYSPACE || k->hidden ||
            (core_keyspace_model(k)->is_internal && !core_is_topic(k)))
            continue;
        for (struct schedule_walk w = {0}; next_schedule(d, &w);) {
            const struct backup_schedule *s = &w.schedule;
            if (schedule_has_keyspace(s, is_rehearsed ? s->absent.rehearsed : s->absent.complete,
                                      k->id, core_str(&label)))
                newest_ms = u64_max(newest_ms, is_rehearsed ? s->rehearsed_ms : s->complete_ms);
        }
        put_age(out, metric, "keyspace", core_str(&label), newest_ms, wall_ms(d));
    }
}

static void put_archive_metrics(const struct admin_door *d, struct buf *out)
{
    struct archive_status status;

    metric_head(out, "archive_lag_seconds", "gauge",
                "Age of the latest point to which a schedule's archive can restore all its "
                "keyspaces; +Inf if there is none.");
    for (struct schedule_walk w = {0}; next_schedule(d, &w);) {
        u64 lag_ms = admin_archive_lag_ms(d, w.name);
        if (w.schedule.archive)
            put_age(out, "archive_lag_seconds", "schedule", w.name,
                    lag_ms == UINT64_MAX ? 0 : 1 + lag_ms, 1);
    }
    metric_head(out, "archive_gaps", "gauge",
                "Periods within a schedule's retention to which some keyspace cannot be restored.");
    for (struct schedule_walk w = {0}; next_schedule(d, &w);)
        if (node_archive_status(d->node, w.name, &status))
            buf_printf(out, "quorate_archive_gaps{schedule=\"%.*s\"} %lu\n", STR_ARG(w.name),
                       status.gaps);
    metric_head(out, "archive_failing_images", "gauge",
                "Keyspaces of which the agent has failed to archive a new image.");
    for (struct schedule_walk w = {0}; next_schedule(d, &w);)
        if (node_archive_status(d->node, w.name, &status))
            buf_printf(out, "quorate_archive_failing_images{schedule=\"%.*s\"} %lu\n",
                       STR_ARG(w.name), status.failing_images);
}

void admin_schedule_metrics(const struct admin_door *d, struct buf *out)
{
    u64 now_ms = wall_ms(d);

    metric_head(out, "backup_age_seconds", "gauge",
                "Age of each schedule's last complete backup; +Inf if there is none.");
    for (struct schedule_walk w = {0}; next_schedule(d, &w);)
        put_age(out, "backup_age_seconds", "schedule", w.name, w.schedule.complete_ms, now_ms);
    metric_head(
        out, "backup_rehearsal_age_seconds", "gauge",
        "Age of each schedule's last backup that passed a rehearsal; +Inf if there is none.");
    for (struct schedule_walk w = {0}; next_schedule(d, &w);)
        put_age(out, "backup_rehearsal_age_seconds", "schedule", w.name, w.schedule.rehearsed_ms,
                now_ms);
    metric_head(
        out, "keyspace_backup_age_seconds", "gauge",
        "Age of the last complete scheduled backup that has the keyspace; +Inf if there is none.");
    put_keyspace_ages(d, "keyspace_backup_age_seconds", false, out);
    metric_head(
        out, "keyspace_rehearsal_age_seconds", "gauge",
        "Age of the last rehearsed scheduled backup that has the keyspace; +Inf if there is none.");
    put_keyspace_ages(d, "keyspace_rehearsal_age_seconds", true, out);
    metric_head(out, "backup_healthy", "gauge",
                "0 if the schedule has no agent, or its backup, rehearsal or expiry is failed, "
                "partial or overdue.");
    for (struct schedule_walk w = {0}; next_schedule(d, &w);)
        buf_printf(out, "quorate_backup_healthy{schedule=\"%.*s\"} %d\n", STR_ARG(w.name),
                   schedule_has_agent(&w.schedule, now_ms) &&
                       !schedule_problem(&w.schedule, now_ms));
    put_archive_metrics(d, out);
}

/* ---- Commands ---- */

/* Begins a compare-and-set. False: there is no such schedule. */
static bool begin_change(struct admin_request *r, const struct core *map, struct core_command *cmd,
                         struct backup_schedule *out)
{
    const struct core_definition *old = core_definition_named(map, CORE_KEYSPACE, CORE_SCHEDULE,
                                                              r->name);

    cmd->op = CORE_DEFINE;
    cmd->kind = CORE_SCHEDULE;
    cmd->keyspace = CORE_KEYSPACE;
    cmd->name = r->name;
    cmd->epoch = old ? old->changed : 0;
    return old && schedule_decode(old->text, out);
}

static bool end_change(struct admin_request *r, const struct backup_schedule *s,
                       const struct problem *problem, struct core_command *cmd)
{
    const char *code = problem->code[0] ? problem->code : "INVALID";

    if (problem_is_set(problem)) {
        admin_refuse(r->reply, strcmp(code, "INVALID") != 0 ? 409 : 400, code, "%s", problem->text);
        return false;
    }
    schedule_encode(s, &r->made);
    cmd->key = buf_str(&r->made);
    return true;
}

static bool refuse_unknown(struct admin_request *r)
{
    admin_refuse(r->reply, 404, "NOSUCH",
                 "there is no schedule %.*s; quorate schedule list shows them", SHOWN(r->name));
    return false;
}

static bool may_set(const struct core_cluster *c, str name, struct problem *problem)
{
    for (size_t i = 0; i < name.len; i++)
        if (i == SCHEDULE_NAME_MAX || !(isalnum(name.at[i]) || (i && name.at[i] == '-')))
            return problem_set(problem,
                               "a schedule's name has up to %d letters, digits and hyphens",
                               SCHEDULE_NAME_MAX);
    if (c->version < core_kind(CORE_SCHEDULE)->level)
        return problem_set_code(
            problem, "VERSION",
            "schedules need format level 4: upgrade all nodes, then run quorate version raise");
    return c->settings[CORE_DROP] != CORE_DROP_UNSET ||
           problem_set(
               problem,
               "first choose what a drop does: quorate settings drop=keep lets you undo a drop, "
               "and drop=erase also makes the keyspace's encrypted backups unreadable");
}

/* A schedule says where all data is copied to, so the caller needs the right to back up too. */
bool admin_make_schedule_set(struct admin_request *r, const struct core *map,
                             struct core_command *cmd)
{
    struct backup_schedule s = {0};
    struct problem problem = {0};
    struct buf options = {0};
    bool names_archive = false;

    if (!admin_may(r, ADMIN_RIGHT_BACKUP, 0)) return false;
    for (struct admin_param *p = r->params->rows; p < r->params->rows + r->params->count; p++) {
        if (p->used) continue;
        p->used = true;
        names_archive |= str_equal(p->name, STR("archive"));
        buf_append_u32(&options, (u32)(p->name.len + 1 + p->value.len));
        buf_append_str(&options, p->name);
        buf_append_u8(&options, '=');
        buf_append_str(&options, p->value);
    }
    /* The new options replace all old ones, but an archive must not end by an omission. */
    if (begin_change(r, map, cmd, &s) && s.archive && !names_archive)
        (void)problem_set_code(&problem, "REFUSED",
                               "schedule %.*s has an archive: repeat all options of `quorate "
                               "schedule list`, or pass archive=off",
                               SHOWN(r->name));
    else if (may_set(core_cluster(map), r->name, &problem))
        (void)schedule_set_options(&s, buf_str(&options), &problem);
    bool ok = end_change(r, &s, &problem, cmd);
    buf_done(&options);
    return ok;
}

bool admin_make_schedule_drop(struct admin_request *r, const struct core *map,
                              struct core_command *cmd)
{
    cmd->flags |= CORE_UNDEFINE;
    return begin_change(r, map, cmd, &(struct backup_schedule){0}) || refuse_unknown(r);
}

/* For struct schedule_absent. A list that is cut short only makes later keyspaces look older. */
static str list_absent(const struct core *map, u8 ids[ABSENT_BYTES_MAX])
{
    u32 count, len = 0;
    const struct core_keyspace *const *all = core_keyspaces(map, &count);

    for (u32 i = 0; i <= count && len < ABSENT_BYTES_MAX; i++) {
        if (i < count && !all[i]->hidden) continue;
        put_u32(ids + len, i < count ? all[i]->id : core_cluster(map)->next_keyspace);
        len += 4;
    }
    return str_from(ids, len);
}

bool admin_make_schedule_report(struct admin_request *r, const struct core *map,
                                struct core_command *cmd)
{
    str agent = admin_param(r->params, "agent"), event = admin_param(r->params, "event");
    struct problem problem = {0};
    struct backup_schedule s;
    u8 absent[ABSENT_BYTES_MAX];

    if (!begin_change(r, map, cmd, &s)) return refuse_unknown(r);
    if (str_equal(event, STR("begin"))) {
        s.absent.begun = list_absent(map, absent);
        cmd->if_epoch = core_cluster(map)->epoch;
        if (is_another_running(r->door, r->name))
            (void)problem_set_code(&problem, "INUSE", "another schedule is taking a backup");
    }
    (void)schedule_report(&s, agent, event, wall_ms(r->door), &problem);
    if (strcmp(problem.code, "NOLEASE") != 0) return end_change(r, &s, &problem, cmd);
    admin_refuse(r->reply, 409, "NOLEASE", "%s", problem.text);
    return false;
}
