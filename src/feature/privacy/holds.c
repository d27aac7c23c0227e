/* Legal holds. A hold is a definition whose text is the name of the subject's record, so backups have
 * the hold and the keyspace cannot be dropped. The subject's partition stores a guard too, because
 * an erasure may come from a node whose map lacks the hold. */
#include "feature/catalogue/propose.h"
#include "feature/catalogue/request.h"
#include "feature/privacy/feature.h"
#include "frontend/redis/commands/subjects.h"
#include "frontend/redis/dispatch.h"
#include "model/consumer/definition.h"
#include "model/kv/subject.h"

static bool send_guard(struct catalogue_request *r, str record, bool is_on)
{
    struct commands list = {0};

    COMMANDS_ADD(&list, STR("Q.SUBJECT"), STR("GUARD"), record, is_on ? STR("1") : STR("0"));
    return job_send(&r->job, r->keyspace, &list);
}

static u32 count_holds(struct catalogue_request *r)
{
    return redis_subjects_count_holds(job_map(&r->job), r->keyspace, r->name);
}

/* Other requests may change the subject's holds meanwhile, so each request ends by making the guard
 * agree with the map. */
static bool update_guard(struct catalogue_request *r, str record, bool is_on)
{
    for (; send_guard(r, record, is_on); is_on = !is_on)
        if (is_on == (count_holds(r) > 0)) return true;
    return false;
}

/* `epoch` stays 0 if the hold does not exist. */
static bool find_hold(struct catalogue_request *r, str record, struct catalogue_change *out)
{
    str name = buf_str(&r->text);
    const struct core_definition *d = core_definition_named(job_map(&r->job), r->keyspace,
                                                            CORE_HOLD, name);

    *out = (struct catalogue_change){.keyspace = r->keyspace,
                                     .kind = CORE_HOLD,
                                     .name = name,
                                     .owner = r->user,
                                     .text = record,
                                     .epoch = d ? d->changed : 0};
    if (!subject_is_valid(r->name)) return job_fail(&r->job, SUBJECT_IS_INVALID);
    if (!consumer_name_is_valid(name))
        return job_fail(&r->job, "ERR a name has 1 to %d letters, digits, '_', '-' and '.'",
                        CONSUMER_NAME_BYTES_MAX);
    return !d || str_equal(d->text, record) ||
           job_fail(&r->job, "ERR another subject has a legal hold of that name");
}

static bool serve_hold(struct catalogue_request *r)
{
    struct subject_name record = subject_name_of(r->name);
    struct catalogue_change hold;

    return find_hold(r, subject_name_str(&record), &hold) && catalogue_propose(&r->job, &hold) &&
           update_guard(r, hold.text, true);
}

static bool serve_release(struct catalogue_request *r)
{
    struct subject_name record = subject_name_of(r->name);
    struct catalogue_change hold;

    if (!find_hold(r, subject_name_str(&record), &hold)) return false;
    if (!hold.epoch) return job_fail(&r->job, "ERR there is no such legal hold");
    hold.removes = true;
    return send_guard(r, hold.text, count_holds(r) > 1) && catalogue_propose(&r->job, &hold) &&
           update_guard(r, hold.text, count_holds(r) > 0);
}

static bool serve_list(struct catalogue_request *r)
{
    u32 count, holds = 0;
    const struct core_definition *const *all = core_definitions(job_map(&r->job), r->keyspace,
                                                                &count);

    for (u32 i = 0; i < count; i++) holds += all[i]->kind == CORE_HOLD;
    resp_array(&r->w, holds);
    for (u32 i = 0; i < count; i++) {
        if (all[i]->kind != CORE_HOLD) continue;
        resp_map(&r->w, 2);
        resp_bulk_text(&r->w, "name");
        resp_bulk(&r->w, core_str(&all[i]->name));
        resp_bulk_text(&r->w, "owner");
        resp_bulk(&r->w, core_str(&all[i]->owner));
    }
    return true;
}

static void start(struct call *call, bool (*serve)(struct catalogue_request *r), str name)
{
    const char *refusal = redis_subjects_refusal(call->client, call->command, call->argv,
                                                 call->argc);

    if (refusal)
        resp_error(&call->w, refusal);
    else
        buf_append_str(&catalogue_request_start(call, serve)->text, name);
}

void door_q_subject_hold(struct call *call) { start(call, serve_hold, call->argv[3]); }
void door_q_subject_holds(struct call *call) { start(call, serve_list, STR("")); }
void door_q_subject_release(struct call *call) { start(call, serve_release, call->argv[3]); }
