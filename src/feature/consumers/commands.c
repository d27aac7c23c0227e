/* The Q.CONSUMER commands that change the catalogue. */
#include "feature/catalogue/request.h"

#include "feature/catalogue/guard.h"
#include "feature/catalogue/propose.h"
#include "feature/consumers/cycles.h"
#include "feature/consumers/feature.h"
#include "feature/consumers/runner.h"
#include "frontend/redis/dispatch.h"
#include "frontend/redis/rights.h"
#include "model/core/flows.h"
#include "model/core/hidden.h"
#include "server/access/tokens.h"

#include <stdio.h>

#define START_POLL (5 * NANOS_MS)

/* ---- Requests ---- */

static void start_with_text(struct call *call, bool (*serve)(struct catalogue_request *r), str text)
{
    if (catalogue_check_keyspace(call, "consumers need"))
        buf_append_str(&catalogue_request_start(call, serve)->text, text);
}

/* consumer_done in any case. */
static bool find_consumer(struct catalogue_request *r, struct consumer *out)
{
    const struct core_definition *d = consumer_named(job_map(&r->job), r->keyspace, r->name);

    *out = (struct consumer){0};
    if (!d) return job_fail(&r->job, "ERR this keyspace has no such consumer");
    return consumer_init(out, d) || job_fail(&r->job, "ERR the consumer's definition is invalid");
}

static struct catalogue_change define(const struct consumer *c)
{
    return (struct catalogue_change){.keyspace = c->keyspace,
                                     .kind = c->kind,
                                     .name = c->name,
                                     .owner = c->owner,
                                     .epoch = c->epoch};
}

/* ---- DROP name ---- */

/* The source may not have been restored. If this fails, Q.FEED SUBSCRIPTIONS still lists the name. */
static void remove_restored_subscription(struct job *job, const struct consumer *c)
{
    struct commands list = {0};
    u32 source;

    if (c->definition.is_from_topic || !consumer_find_source(job, c, &source)) return;
    COMMANDS_ADD(&list, STR("Q.FEED"), STR("UNSUBSCRIBE"), str_of(c->restored_id));
    (void)job_send(job, source, &list);
}

/* The dropped cursor fences a runner that has not heard of the change. The leaders of the source
 * remove the subscription. */
static bool remove_consumer(struct job *job, struct consumer *c)
{
    struct catalogue_change undefine = define(c);
    struct commands list = {0};

    undefine.removes = true;
    if (!catalogue_propose(job, &undefine)) return false;
    if (!c->owner.len || consumer_is_inherited(c)) remove_restored_subscription(job, c);
    bool may_have_skips = c->kind == CORE_VIEW ||
                          (c->definition.action == ACTION_FUNCTION &&
                           consumer_read_cursor(job, c) && c->cursor.skipped.counts[0]);
    COMMANDS_ADD(&list, STR("Q.CONSUMER"), STR("ADVANCE"), str_of(c->token), STR("0"), STR(""));
    if (!job_send(job, c->keyspace, &list))
        return job_fail(job,
                        "UNKNOWN the consumer is dropped, but its last transaction may still "
                        "commit: %s",
                        job->error);
    if (c->kind == CORE_VIEW && job_map(job)) /* otherwise the leaders remove the guard */
        (void)catalogue_send_guard(job, c->keyspace,
                                   redis_policies_guard(job_map(job), c->keyspace));
    if (may_have_skips && consumer_level_has_fmt_2(job_map(job))) {
        skipped_put_cleanup(&(struct skipped){0}, c->definition.controls.token, &list);
        (void)job_send(job, c->keyspace, &list); /* otherwise the sets stay as ordinary keys */
    }
    return true;
}

/* The dead letters of any other consumer are covered by the copy record of its keyspace. */
static bool record_dead_letters(struct job *job, struct consumer *c)
{
    const struct core_keyspace *own = core_keyspace(job_map(job), c->keyspace);
    char label[CORE_TEXT_BYTES_MAX + 1];
    u32 source;

    if (!own || !consumer_forwards(&c->definition)) return true;
    (void)snprintf(label, sizeof label, COPY_DEAD_LETTERS "%.*s", STR_ARG(core_str(&own->name)));
    if (!consumer_find_source(job, c, &source)) return true;
    return (consumer_read_cursor(job, c) && !c->cursor.dead_letters) ||
           catalogue_record_copy(job, source, label, "a dropped trigger");
}

static bool serve_drop(struct catalogue_request *r)
{
    struct consumer c;
    bool ok = (find_consumer(r, &c) || c.kind) && record_dead_letters(&r->job, &c) &&
              remove_consumer(&r->job, &c);

    consumer_done(&c);
    return ok;
}

void door_q_consumer_drop(struct call *call) { start_with_text(call, serve_drop, STR("")); }

/* ---- CREATE name type option... ---- */

static bool has_consumers_that_write(const struct core *map, u32 keyspace)
{
    struct consumer_definition d;
    struct problem problem;
    u32 count;
    const struct core_definition *const *all = core_definitions(map, keyspace, &count);

    for (u32 i = 0; i < count; i++)
        if (is_consumer_kind(all[i]->kind) && consumer_parse(all[i]->text, &d, &problem) &&
            d.action != ACTION_PUBLISH)
            return true;
    return false;
}

/* The source of a consumer that would miss a swap of all its keys. Else NULL. */
static const struct core_keyspace *source_needing_changes(const struct core *map,
                                                          const struct consumer_definition *d)
{
    bool sees_swaps = d->type == CONSUMER_VIEW || d->action == ACTION_PUBLISH;

    return sees_swaps || d->is_from_topic ? NULL : core_keyspace_named(map, d->source);
}

static bool has_reader_needing_changes(const struct core *map, u32 keyspace)
{
    struct consumer_definition d;
    struct problem problem;
    u32 keyspace_count, count;
    const struct core_keyspace *const *keyspaces = core_keyspaces(map, &keyspace_count);

    for (u32 k = 0; k < keyspace_count; k++) {
        const struct core_definition *const *all = core_definitions(map, keyspaces[k]->id, &count);
        for (u32 i = 0; i < count; i++)
            if (is_consumer_kind(all[i]->kind) && consumer_parse(all[i]->text, &d, &problem) &&
                source_needing_changes(map, &d) == core_keyspace(map, keyspace))
                return true;
    }
    return false;
}

static bool check_names(struct catalogue_request *r, const struct consumer_definition *d)
{
    struct job *job = &r->job;
    u32 source;

    return consumer_find_source(job, &(struct consumer){.definition = *d}, &source) &&
           (!d->url.len || consumer_check_url(job, d->url)) &&
           (!d->topic.len || consumer_find_keyspace(job, d->topic, true)) &&
           (!d->emit_topic.len || consumer_find_keyspace(job, d->emit_topic, true)) &&
           (!d->join_key.len || consumer_find_keyspace(job, d->join_keyspace, false));
}

const char *consumer_conflict(const struct core *map, u32 keyspace, str name,
                              const struct consumer_definition *d)
{
    if (consumer_named(map, keyspace, name))
        return "this keyspace has another consumer of that name";
    if (core_owning_link_of(map, keyspace))
        return "this keyspace is a mirror or a cache of another cluster";
    if (consumer_closes_cycle(map, keyspace, name, d))
        return "the consumer's results would reach its own source; choose another keyspace, or "
               "prefixes that differ";
    const struct core_keyspace *source = source_needing_changes(map, d);
    if ((source && core_view_of(map, source->id)) ||
        (d->type == CONSUMER_VIEW && has_reader_needing_changes(map, keyspace)))
        return "only a view or publish= can read a view, because a build replaces all its keys at "
               "once";
    if (d->action != ACTION_PUBLISH && core_view_of(map, keyspace))
        return "this keyspace is a view already";
    if (d->type == CONSUMER_VIEW && has_consumers_that_write(map, keyspace))
        return "a view needs a keyspace that no other consumer writes";
    if ((d->publishes_snapshot || d->publishes_tombstones) && !consumer_level_has_fmt_2(map))
        return "snapshot= and tombstones= need format level 4; upgrade all nodes, then run "
               "`quorate version raise`";
    if (d->action == ACTION_CALL && !consumer_level_has_fmt_2(map))
        return "call= needs format level 4; upgrade all nodes, then run `quorate version raise`";
    return NULL;
}

static bool check_target(struct catalogue_request *r, const struct consumer_definition *d)
{
    const struct core *map = job_map(&r->job);

    if (!core_keyspace(map, r->keyspace)) return job_fail(&r->job, "ERR the keyspace was dropped");
    if (core_is_paused(core_keyspace(map, r->keyspace)))
        return job_fail(&r->job, "ERR a restore has paused this keyspace: quorate restore resume");
    const char *conflict = consumer_conflict(map, r->keyspace, r->name, d);
    if (conflict) return job_fail(&r->job, "ERR %s", conflict);
    return d->type != CONSUMER_VIEW || consumer_check_empty(&r->job, r->keyspace);
}

/* Once the cursor names its source, no later change can be missed. A consumer that cannot begin is
 * removed again. */
static bool await_start(struct job *job, struct consumer *c)
{
    nanos deadline = job_now(job) + job->door->config->request_timeout;
    char error[sizeof job->error];

    while (job_now(job) < deadline && job_sleep(job, START_POLL)) {
        if (!consumer_read_cursor(job, c)) continue;
        if (c->cursor.source) return true;
        (void)job_fail(job, "%s", c->cursor.error);
        if (!c->cursor.error[0] || job_error_is_transient(job)) continue;
        memcpy(error, job->error, sizeof error);
        return remove_consumer(job, c) && job_fail(job, "%s", error);
    }
    return job_fail(job, "UNKNOWN the consumer is defined, but has not begun yet; see `quorate "
                         "consumer list`");
}

/* A client sends the same CREATE again after an unknown outcome. */
static bool is_repeated(struct catalogue_request *r, const struct consumer_definition *wanted)
{
    const struct core_definition *d = consumer_named(job_map(&r->job), r->keyspace, r->name);
    struct consumer_definition old;
    struct problem problem;

    return d && consumer_parse(d->text, &old, &problem) && old.type == wanted->type &&
           str_equal(old.options, wanted->options) && str_equal(core_str(&d->owner), r->user);
}

static bool propose_new(struct catalogue_request *r, struct consumer_definition *d)
{
    struct buf text = {0};

    d->has_new_rules = consumer_level_has_fmt_2(job_map(&r->job));
    consumer_encode_changed(d, &text);
    struct catalogue_change create = {.keyspace = r->keyspace,
                                      .kind = d->type == CONSUMER_VIEW ? CORE_VIEW : CORE_CONSUMER,
                                      .name = r->name,
                                      .owner = r->user,
                                      .text = buf_str(&text)};
    bool ok = catalogue_propose(&r->job, &create);
    buf_done(&text);
    return ok;
}

static bool serve_create(struct catalogue_request *r)
{
    struct consumer_definition d;
    struct problem problem;
    struct consumer c;

    if (!consumer_name_is_valid(r->name))
        return job_fail(&r->job, "ERR a name has 1 to %d letters, digits, '_', '-' and '.'",
                        CONSUMER_NAME_BYTES_MAX);
    if (!consumer_parse(buf_str(&r->text), &d, &problem))
        return job_fail(&r->job, "ERR %s", problem.text);
    if (!is_repeated(r, &d) && (!check_names(r, &d) || !check_target(r, &d) || !propose_new(r, &d)))
        return false;
    bool ok = (find_consumer(r, &c) ||
               job_fail(&r->job,
                        "UNKNOWN the consumer was defined, but this node does not see it")) &&
              await_start(&r->job, &c);
    consumer_done(&c);
    return ok;
}

/* A consumer runs as its owner, long after a token has expired. False: the error is written. */
static bool check_owner(struct call *call)
{
    const struct principal *p = redis_principal(call->client);

    if (!p->bearer || access_credentials_id(call->door->access, p->name)) return true;
    resp_error(&call->w, "NOPERM the owner of a consumer must be a stored user: give the user of "
                         "ACL WHOAMI its rights with `quorate user set`");
    return false;
}

void door_q_consumer_create(struct call *call)
{
    enum consumer_type type = consumer_type_named(call->argv[3]);

    if (!type) {
        resp_error(&call->w, "ERR the type is TRIGGER, VIEW or PROCESSOR");
        return;
    }
    if (!check_owner(call) || !catalogue_check_size(call, "a definition")) return;
    struct buf text = {0};
    consumer_encode(type, env_random(call->door->env), call->argv + 4, call->argc - 4, &text);
    start_with_text(call, serve_create, buf_str(&text));
    buf_done(&text);
}

/* ---- PAUSE, RESUME, SKIP, REBUILD, VERIFY and ADOPT name ---- */

/* Any change of the definition restarts the runner, which then tries a failing record again. */
static bool change_controls(struct catalogue_request *r, struct consumer *c, str verb)
{
    struct consumer_controls *controls = &c->definition.controls;
    struct catalogue_change change = define(c);
    bool rebuilds = str_is_word(verb, "rebuild"), verifies = str_is_word(verb, "verify");

    if ((rebuilds || verifies) && c->kind != CORE_VIEW)
        return job_fail(&r->job, "ERR only a view can be rebuilt or verified");
    if (str_is_word(verb, "adopt")) {
        if (!c->owner.len &&
            consumer_closes_cycle(job_map(&r->job), c->keyspace, c->name, &c->definition))
            return job_fail(&r->job, "ERR the consumer's results would reach its own source");
        controls->requests.adoptions += !c->owner.len;
        change.owner = r->user;
    } else if (!c->owner.len) {
        return job_fail(&r->job, "ERR the consumer was restored, and needs Q.CONSUMER ADOPT first");
    }
    if (str_is_word(verb, "pause") || str_is_word(verb, "resume"))
        controls->is_paused = str_is_word(verb, "pause");
    controls->requests.rebuilds += rebuilds;
    controls->requests.verifications += verifies;
    controls->requests.skips += str_is_word(verb, "skip");
    struct buf text = {0};
    consumer_encode_changed(&c->definition, &text);
    change.text = buf_str(&text);
    bool ok = catalogue_propose(&r->job, &change);
    buf_done(&text);
    return ok;
}

static bool serve_control(struct catalogue_request *r)
{
    struct consumer c;
    bool ok = find_consumer(r, &c) && change_controls(r, &c, buf_str(&r->text));

    consumer_done(&c);
    return ok;
}

static void control(struct call *call, str verb) { start_with_text(call, serve_control, verb); }

void door_q_consumer_adopt(struct call *call)
{
    if (check_owner(call)) control(call, STR("adopt"));
}

void door_q_consumer_pause(struct call *call) { control(call, STR("pause")); }
void door_q_consumer_rebuild(struct call *call) { control(call, STR("rebuild")); }
void door_q_consumer_resume(struct call *call) { control(call, STR("resume")); }
void door_q_consumer_skip(struct call *call) { control(call, STR("skip")); }
void door_q_consumer_verify(struct call *call) { control(call, STR("verify")); }
