#include "cli/backup/restore_target.h"

#include "base/percent.h"
#include "cli/backup/flags.h"
#include "cli/backup/keyspace_calls.h"
#include "model/core/hidden.h"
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
    if (!ok) call_fail(t->call, "FAILED", "%s", client.sink.problem);
    restore_client_close(&client);
    if (!ok || has_live_keys) return ok;
    t->replaces = t->cluster->has_hidden;
    *has_keys = !t->replaces;
    return true;
}

bool restore_target_begin(struct restore_target *t, str topic_id)
{
    const struct json *j = &t->call->answer;
    struct buf body = {0};

    if (!t->replaces) return true;
    if (topic_id.len) buf_append_text(&body, "topic-id=");
    percent_append(&body, topic_id, "");
    bool ok = keyspace_post(t->call, t->name, "/stage", buf_str(&body));
    buf_done(&body);
    u64 id = ok ? json_get_u64(j, 0, "id") : 0;
    if (!ok || !keyspace_get(t->call, t->name)) return false;
    u32 all = json_get(j, 0, "hidden"), original = keyspace_item(j, 0, t->name);
    for (u32 k = 0; all && original && (k = json_each(j, all, k));) {
        if (json_get_u64(j, k, "id") != id) continue;
        (void)snprintf(t->loaded, sizeof t->loaded, "%.*s", STR_ARG(json_get_str(j, k, "name")));
        t->original = json_get_u64(j, original, "id");
        return true;
    }
    return !call_fail(t->call, "FAILED", "this node does not know the copy of %.*s yet; try again",
                      STR_ARG(t->name));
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

bool restore_target_end(struct restore_target *t, bool is_complete)
{
    char body[32];

    if (!t->original) return is_complete;
    if (!is_complete || !look_at_original(t)) {
        (void)keyspace_post(t->call, str_of(t->loaded), "/drop", STR("erase=1"));
        return false;
    }
    (void)snprintf(body, sizeof body, "replaces=%lu", t->original);
    if (keyspace_post(t->call, str_of(t->loaded), "/switch", str_of(body))) return true;
    const struct json *j = &t->call->answer;
    t->is_unfenced = j->count && str_equal(json_get_str(j, 0, "error"), STR("UNFENCED"));
    return t->is_unfenced;
}
