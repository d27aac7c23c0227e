#include "cli/backup/restore_target.h"

#include "base/percent.h"
#include "cli/backup/flags.h"
#include "cli/backup/keyspace_calls.h"
#include "model/core/hidden.h"
#include "model/kv/redis/restore_rows.h"
#include "model/mvcc/backup.h"
#include "runtime/env/env_real.h"

bool restore_cluster_read(struct verb_call *call, struct restore_cluster *out)
{
    if (!call_get(call, "/v1/keyspaces/default/restore")) return false;
    out->may_inherit = json_get_true(&call->answer, 0, "may-inherit");
    out->next_id = json_get_u64(&call->answer, 0, "next-id");
    out->has_hidden = json_get_u64(&call->answer, 0, "level") >= CORE_HIDDEN_LEVEL;
    return true;
}

bool restore_count_nodes_up(struct verb_call *call, u64 *out)
{
    const struct json *j = &call->answer;

    if (!call_get(call, "/v1/nodes")) return false;
    u32 nodes = json_get(j, 0, "nodes");
    *out = 0;
    for (u32 n = json_each(j, nodes, 0); n; n = json_each(j, nodes, n))
        *out += str_equal(json_get_str(j, n, "state"), STR("up"));
    return true;
}

void restore_target_init(struct restore_target *t, struct verb_call *call,
                         const struct restore_cluster *cluster, str name)
{
    *t = (struct restore_target){.call = call, .cluster = cluster, .name = name};
    (void)snprintf(t->loaded, sizeof t->loaded, "%.*s", STR_ARG(name));
}

/* No keyspace takes a write in each microsecond, so the clock is ahead of earlier restores. */
bool restore_target_open(const struct restore_target *t, struct restore_client *out)
{
    bool ok = restore_client_open(out, &t->call->place, str_of(t->loaded));

    size_t len = strlen(out->path);
    if (t->guard) (void)snprintf(out->path + len, sizeof out->path - len, "&guard=%lu", t->guard);
    if (t->is_dry_run) restore_client_begin_dry_run(out, true);
    out->sink.revision_min = env_real_wall_us() + backup_flags(t->call)->bump_revision;
    return ok;
}

bool restore_target_check(struct restore_target *t, bool *has_keys)
{
    struct restore_client client;
    bool has_live_keys = true;

    bool ok = restore_target_open(t, &client) && client.model->has_keys(&client.sink, has_keys);
    if (ok && *has_keys && client.model->has_live_keys)
        ok = client.model->has_live_keys(&client.sink, &has_live_keys);
    if (client.is_guarded) *has_keys = has_live_keys = true;
    if (!ok) call_fail(t->call, "FAILED", "%s", client.sink.problem);
    restore_client_close(&client);
    if (!ok || has_live_keys) return ok;
    t->replaces = t->cluster->has_hidden;
    *has_keys = !t->replaces;
    return true;
}

/* Empty: the list has no hidden keyspace with this id. */
static str hidden_name(const struct json *list, u64 id)
{
    u32 all = json_get(list, 0, "hidden");

    for (u32 k = 0; all && (k = json_each(list, all, k));)
        if (json_get_u64(list, k, "id") == id) return json_get_str(list, k, "name");
    return STR("");
}

static bool stage(struct restore_target *t, str topic_id)
{
    const struct json *j = &t->call->answer;
    struct buf body = {0};

    if (topic_id.len) buf_append_text(&body, "topic-id=");
    percent_append(&body, topic_id, "");
    bool ok = keyspace_post(t->call, t->name, "/stage", buf_str(&body));
    buf_done(&body);
    u64 id = ok ? json_get_u64(j, 0, "id") : 0;
    if (!ok || !keyspace_get(t->call, t->name)) return false;
    u32 original = keyspace_item(j, 0, t->name);
    str copy = hidden_name(j, id);
    if (!original || !copy.len)
        return !call_fail(t->call, "FAILED",
                          "this node does not know the copy of %.*s yet; try again",
                          STR_ARG(t->name));
    (void)snprintf(t->loaded, sizeof t->loaded, "%.*s", STR_ARG(copy));
    t->original = json_get_u64(j, original, "id");
    return true;
}

/* Clients have used the original during the load. An original without a quorum can be replaced. */
static bool look_at_original(const struct restore_target *t)
{
    struct restore_client copy, original = {0};
    bool has_keys = false;

    bool ok = restore_target_open(t, &copy) &&
              restore_client_open(&original, &t->call->place, t->name);
    if (ok && !backup_flags(t->call)->replace)
        ok = original.model->has_live_keys(&original.sink, &has_keys);
    if (ok && copy.model == mvcc_backup_format.model &&
        !mvcc_restore_overtake(&copy.sink, &original.sink)) {
        ok = !copy.sink.problem[0];
        if (ok)
            (void)fprintf(
                stderr,
                "the revision of %.*s is unknown (%s), so the clock alone sets the new one\n",
                STR_ARG(t->name), original.sink.problem);
    }
    if (!ok) call_fail(t->call, "FAILED", "%s%s", copy.sink.problem, original.sink.problem);
    if (ok && has_keys)
        ok = !call_fail(
            t->call, "FAILED",
            "clients have written to %.*s during the restore: stop them, or use --replace",
            STR_ARG(t->name));
    restore_client_close(&copy);
    restore_client_close(&original);
    return ok;
}

static bool switch_to_copy(struct restore_target *t, bool is_complete)
{
    char body[32];

    if (!is_complete || !look_at_original(t)) {
        (void)keyspace_post(t->call, str_of(t->loaded), "/drop", STR("erase=1"));
        return false;
    }
    (void)snprintf(body, sizeof body, "replaces=%lu", t->original);
    if (keyspace_post(t->call, str_of(t->loaded), "/switch", str_of(body))) return true;
    const struct json *j = &t->call->answer;
    bool is_unfenced = j->count && str_equal(json_get_str(j, 0, "error"), STR("UNFENCED"));
    t->is_unfenced |= is_unfenced;
    return is_unfenced;
}

/* ---- Guards and pauses ---- */

static bool set_state(const struct restore_target *t, const char *state)
{
    char body[80];

    (void)snprintf(body, sizeof body, "%s&guard=%lu", state, t->guard);
    return keyspace_post(t->call, str_of(t->loaded), "/restore-state", str_of(body));
}

/* On a full disk the cluster may have deleted the original already. */
static bool delete_original(struct restore_target *t)
{
    u64 id = t->original;

    t->original = 0;
    if (!keyspace_get(t->call, t->name)) return false;
    str name = hidden_name(&t->call->answer, id);
    return !name.len || keyspace_post(t->call, name, "/drop", STR("erase=1&keep-key=1"));
}

static bool install_placeholder(struct restore_target *t, str topic_id)
{
    t->is_guarded = stage(t, topic_id) && switch_to_copy(t, set_state(t, "state=guarded"));
    if (t->is_guarded) return delete_original(t);
    t->original = 0;
    return false;
}

static bool set_guard(struct restore_target *t)
{
    t->guard = 0;
    if (set_state(t, "state=guarded")) t->guard = json_get_u64(&t->call->answer, 0, "epoch");
    return t->guard;
}

bool restore_target_renew_guard(struct restore_target *t) { return !t->guard || set_guard(t); }

/* The node checks the guard when a batch arrives, so each flush is a batch. */
static bool flush_default(const struct restore_target *t)
{
    const str functions[] = {STR("FUNCTION"), STR("FLUSH")};
    struct restore_client c;

    bool ok = restore_target_open(t, &c) && restore_send_words(&c.sink, 0, &STR("FLUSHALL"), 1) &&
              c.sink.flush(&c.sink, NULL) && restore_send_words(&c.sink, 0, functions, 2) &&
              c.sink.flush(&c.sink, NULL);
    if (!ok)
        call_fail(t->call, "FAILED", "%s; default %s", c.sink.problem,
                  t->is_dry_run ? "is unchanged" : "refuses clients: restore again with --replace");
    restore_client_close(&c);
    return ok;
}

/* Below level 4 there is no dry run, and the guard is refused. */
static bool guard_and_flush(struct restore_target *t)
{
    struct restore_target trial = *t;

    trial.is_dry_run = true;
    t->is_guarded = (!t->cluster->has_hidden || flush_default(&trial)) && set_guard(t);
    return t->is_guarded && flush_default(t);
}

/* An etcd keyspace and Kafka's coordinator have nothing to pause. */
static bool pause_jobs(const struct restore_target *t)
{
    const struct json *j = &t->call->answer;

    if (!backup_flags(t->call)->replace && !backup_flags(t->call)->as) return true;
    if (!keyspace_get(t->call, t->name)) return false;
    str model = json_get_str(j, keyspace_item(j, 0, t->name), "model");
    if (!t->cluster->has_hidden || str_equal(model, STR("etcd")) ||
        str_equal(t->name, STR("kafka:coordinator")))
        return true;
    if (!set_state(t, "state=paused&accept-risk=1")) return false;
    (void)fprintf(stderr, "retention and background jobs of %.*s wait for quorate restore resume\n",
                  STR_ARG(t->name));
    return true;
}

/* A load would notice the missing right only after the old data is gone. */
static bool may_write_all_keys(const struct restore_target *t)
{
    struct restore_client c;
    bool ok = restore_target_open(t, &c);

    restore_client_close(&c);
    if (!ok) return !call_fail(t->call, "FAILED", "%s", c.sink.problem);
    return !c.lacks_keys ||
           !call_fail(t->call, "NOPERM",
                      "%.*s is unchanged: a restore without a second copy needs a user "
                      "who may read and write all of its data",
                      STR_ARG(t->name));
}

bool restore_target_deletes_first(const struct restore_target *t)
{
    return t->replaces && t->cluster->has_hidden &&
           (backup_flags(t->call)->no_staging || str_equal(t->name, STR("default")));
}

bool restore_target_begin(struct restore_target *t, str topic_id)
{
    if (!t->replaces) return pause_jobs(t);
    if (str_equal(t->name, STR("default"))) return may_write_all_keys(t) && guard_and_flush(t);
    if (backup_flags(t->call)->no_staging &&
        !(may_write_all_keys(t) && install_placeholder(t, topic_id)))
        return false;
    return stage(t, topic_id);
}

bool restore_target_end(struct restore_target *t, bool is_complete)
{
    is_complete = is_complete && (!t->replaces || pause_jobs(t));
    if (!t->original) return is_complete;
    return switch_to_copy(t, is_complete) && (!t->is_guarded || delete_original(t));
}

static bool resume(struct verb_call *call, str name)
{
    if (!keyspace_post(call, name, "/restore-state",
                       str_of(call->accept_risk ? "state=none&accept-risk=1" : "state=none")))
        return false;
    if (!call->json) printf("%.*s is resumed\n", STR_ARG(name));
    return true;
}

int restore_resume(struct verb_call *call)
{
    u32 count = 0, resumed = 0;

    for (; count < call->word_count; count++) resumed += resume(call, str_of(call->words[count]));
    if (!call->word_count) {
        if (!call_get(call, "/v1/cluster")) return call_status(call);
        struct json cluster = call->answer;
        call->answer = (struct json){0};
        u32 all = json_get(&cluster, 0, "restores");
        for (u32 k = 0; all && (k = json_each(&cluster, all, k)); count++)
            resumed += resume(call, json_get_str(&cluster, k, "name"));
        json_done(&cluster);
    }
    if (resumed < count) return 1;
    if (call->json) printf("{\"resumed\":%u}\n", count);
    if (!call->json && !count) printf("no keyspace is paused\n");
    return 0;
}
