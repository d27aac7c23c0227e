/* See fence.h. */
#include "feature/links/fence.h"

#include "base/escape.h"
#include "base/hex.h"
#include "feature/catalogue/propose.h"
#include "feature/catalogue/request.h"
#include "feature/links/mirror.h"
#include "frontend/redis/dispatch.h"
#include "model/core/hidden.h"

#include <stdio.h>

#define POLL_PAUSE    NANOS_SEC
#define REFUSED_PAUSE (10 * NANOS_SEC) /* the other cluster audits each refusal */
#define RETURNED      " has returned to a state from before its switch"

enum source_state { SOURCE_LACKS_SWITCH, SOURCE_KNOWS_SWITCH, SOURCE_IS_FENCED };

struct source_report {
    u64 lineage;
    u8 state;
};

/* ---- The former source ---- */

bool fence_check_absent(struct job *job, const struct link *l)
{
    return !link_is_fence(&l->definition) ||
           job_fail(job, LINK_ERROR "this keyspace" RETURNED ", and is read-only because the other "
                                    "cluster takes the writes; save the keys that you need, drop "
                                    "the link with --force, and link again with replace=yes");
}

static bool serve_state(struct catalogue_request *r)
{
    struct link reverse = {.home = r->keyspace, .definition.token = get_u64(buf_bytes(&r->text))};
    struct link_definition owning;
    struct problem problem;
    struct buf report = {0};

    if (!link_read_cursor(&r->job, &reverse)) return false;
    const struct core *map = job_map(&r->job);
    const struct core_keyspace *k = core_keyspace(map, r->keyspace);
    const struct core_definition *d = core_owning_link_of(map, r->keyspace);
    if (!k) return job_fail(&r->job, "ERR the keyspace was dropped");
    bool has_link = d && d->owner.len && link_parse(d->text, &owning, &problem);
    enum source_state state = SOURCE_KNOWS_SWITCH;
    if (!reverse.version && !(has_link && owning.token == reverse.definition.token))
        state = SOURCE_LACKS_SWITCH;
    else if (has_link && link_is_fence(&owning))
        state = SOURCE_IS_FENCED;
    buf_append_u64(&report, core_keyspace_lineage(map, k));
    buf_append_u8(&report, (u8)state);
    resp_bulk(&r->w, buf_str(&report));
    buf_done(&report);
    return true;
}

void fence_serve_state(struct call *call, str token)
{
    u64 number;

    if (hex_read(token, (u8 *)&number, sizeof number))
        buf_append_u64(&catalogue_request_start(call, serve_state)->text, number);
    else
        resp_error(&call->w, "ERR syntax error");
}

/* The fence has its own token, and its own name if another keyspace's link has the usual name. */
static bool define_fence(struct job *job, struct link *fence)
{
    u64 reverse_token = fence->definition.token;
    str reverse_name = fence->name;
    char name[LINK_NAME_BYTES_MAX];

    if (!link_name_is_valid(fence->name)) return job_fail(job, "ERR the name is invalid");
    fence->definition.token = env_random(job->door->env);
    (void)snprintf(name, sizeof name, "fence-%08x", (u32)fence->definition.token);
    if (!fence->epoch && link_named(job_map(job), fence->name)) fence->name = str_of(name);
    bool ok = link_define(job, fence, LINK_YIELDED) && link_send_guard(job, fence);
    fence->definition.token = reverse_token;
    fence->name = reverse_name;
    return ok;
}

/* A keyspace with a complete link is no primary. The cursor comes last, so that the new primary repeats
 * an interrupted request. */
bool fence_establish(struct job *job, struct link *fence)
{
    if (!link_read_cursor(job, fence)) return false;
    if (fence->version) return true;
    const struct core_definition *d = core_owning_link_of(job_map(job), fence->keyspace);
    bool has_link = d && link_phase_of(d) != LINK_PREPARING;
    if (has_link && (link_phase_of(d) == LINK_SWITCHING || link_phase_of(d) >= LINK_ENDING))
        return job_fail(job, "TRYAGAIN the keyspace's link is switching or ending");
    return (has_link || define_fence(job, fence)) &&
           link_commit(job, fence, NULL, &(struct link_cursor){.stage = LINK_STOPPED});
}

/* ---- The record ---- */

str fence_decode_record(str record, struct link *l)
{
    struct reader r = reader_of(record);

    l->lineage = reader_u64(&r);
    str conflict = reader_str(&r, reader_u16(&r));
    (void)snprintf(l->cursor.error, sizeof l->cursor.error, "%.*s", STR_ARG(conflict));
    return r.bad ? STR("") : str_from(r.at, reader_left(&r));
}

static bool save_record(struct job *job, const struct link *l, u64 epoch, const char *conflict)
{
    struct buf text = {0};

    buf_append_u64(&text, l->lineage);
    buf_append_u16(&text, (u16)strlen(conflict));
    buf_append_text(&text, conflict);
    link_encode(&l->definition, &text);
    bool ok = catalogue_propose(job, &(struct catalogue_change){.keyspace = l->keyspace,
                                                                .kind = CORE_FORMER_SOURCE,
                                                                .name = l->name,
                                                                .owner = l->owner,
                                                                .text = buf_str(&text),
                                                                .epoch = epoch});
    buf_done(&text);
    return ok;
}

static bool ask_state(struct link_runner *r, struct source_report *out)
{
    u64 token = switch_reverse_token(&r->link.definition);
    struct commands list = {0};
    struct resp_writer w = link_begin_hello(&r->job, &r->link, 2, &list);
    char hex[2 * sizeof token];
    str reply, whole, report;

    hex_write((const u8 *)&token, sizeof token, hex);
    resp_bulk_text(&w, "SWITCHED");
    resp_bulk(&w, str_from(hex, sizeof hex));
    if (!link_send(r->remote, &list, r->link.definition.timeout, &reply)) return false;
    if (!resp_take_bulk(&reply, &whole, &report) || report.len != sizeof(u64) + 1)
        return job_reply_is_malformed(&r->job);
    *out = (struct source_report){get_u64(report.at), report.at[sizeof(u64)]};
    return true;
}

bool fence_record_source(struct link_runner *r)
{
    struct link *l = &r->link;
    struct source_report source = {0};

    if (core_cluster(job_map(&r->job))->version < core_kind(CORE_FORMER_SOURCE)->level) return true;
    if (!ask_state(r, &source)) return link_hello_has_no_options(&r->job);
    const struct core_definition *old = core_definition_named(job_map(&r->job), l->keyspace,
                                                              CORE_FORMER_SOURCE, l->name);
    l->lineage = source.lineage;
    return save_record(&r->job, l, old ? old->changed : 0, "");
}

/* ---- The runner of a record ---- */

/* A changed record gets a new runner. */
static bool report_conflict(struct link_runner *r, const char *conflict)
{
    return !strcmp(r->link.cursor.error, conflict) ||
           save_record(&r->job, &r->link, r->link.epoch, conflict);
}

/* The switch is not complete, or the roles were exchanged again. */
static bool follows_former_source(const struct link_runner *r)
{
    const struct core_definition *d = core_owning_link_of(job_map(&r->job), r->link.keyspace);
    struct link_definition owning;
    struct problem problem;

    return d && link_parse(d->text, &owning, &problem) &&
           (link_sides_equal(&owning.peer, &r->link.definition.peer) ||
            str_equal(owning.from.text, r->link.definition.from.text));
}

/* The subscription of the lost reverse link has no reader. */
static bool send_fence(struct link_runner *r)
{
    struct link_id id = link_id_of(switch_reverse_token(&r->link.definition));
    struct commands list = {0};
    char conflict[JOB_ERROR_BYTES];

    if (!switch_send_yield(&r->job, &r->link, r->remote, "FENCE", &(str){0})) {
        (void)snprintf(conflict, sizeof conflict,
                       LINK_ERROR "the former source" RETURNED ", and may take writes: %.280s",
                       r->job.error);
        (void)report_conflict(r, conflict);
        return job_fail(&r->job, "%s", conflict);
    }
    COMMANDS_ADD(&list, STR("Q.FEED"), STR("UNSUBSCRIBE"), str_of(id.text));
    return job_send(&r->job, r->link.keyspace, &list);
}

/* A restored keyspace has a new id, but keeps its lineage. */
static bool poll_source(struct link_runner *r)
{
    struct source_report source = {0};

    if (follows_former_source(r)) return report_conflict(r, "");
    if (!r->remote) r->remote = link_connect(&r->job, &r->link, LINK_FOR_FENCE);
    if (!r->remote || !link_select(r->remote, &r->link) || !ask_state(r, &source)) return false;
    if (source.lineage != r->link.lineage || source.state == SOURCE_KNOWS_SWITCH)
        return report_conflict(r, "");
    if (source.state == SOURCE_LACKS_SWITCH) return send_fence(r);
    return report_conflict(r, LINK_ERROR "the former source" RETURNED ", and may have writes that "
                                         "this keyspace lacks; the former source is read-only now, "
                                         "see `quorate link status` there");
}

static void log_warning(const struct link_runner *r, const char *message, const char *error)
{
    struct buf text = {0};

    escape_word(&text, str_of(error));
    env_log(r->job.door->env, LOG_WARN, "%s link=%.*s error=%.*s", message, STR_ARG(r->link.name),
            STR_ARG(buf_str(&text)));
    buf_done(&text);
}

/* An unreachable former source is no conflict: a move to another cluster ends that way. */
void fence_run(struct job *job)
{
    struct link_runner *r = CONTAINER_OF(job, struct link_runner, job);
    bool was_refused = false;

    if (r->link.cursor.error[0]) log_warning(r, "a link fails", r->link.cursor.error);
    do {
        bool ok = poll_source(r);
        bool is_refused = !ok && (strstr(job->error, "WRONGPASS") || strstr(job->error, "NOPERM"));
        if (is_refused && !was_refused)
            log_warning(r, "a former source refuses the check of its state", job->error);
        was_refused = is_refused;
        if (ok) continue;
        link_release(r->remote);
        r->remote = NULL;
    } while (job_sleep(job, was_refused ? REFUSED_PAUSE : POLL_PAUSE));
    link_release(r->remote);
}
