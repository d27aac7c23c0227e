/* See sketch.h. */
#include "model/core/sketch.h"

#include "model/core/core_internal.h"

/* ---- What exists ---- */

struct core *core_sketch_new(u32 level, const u64 settings[CORE_CLUSTER_SETTINGS],
                             const struct core_topic_config *topic_defaults)
{
    struct core *c = core_new(NULL);

    c->founded = true;
    c->cluster = (struct core_cluster){.version = level,
                                       .next_keyspace = CORE_KEYSPACE,
                                       .next_part = CORE_GROUP,
                                       .topic_defaults = *topic_defaults};
    memcpy(c->cluster.settings, settings, sizeof c->cluster.settings);
    return c;
}

void core_sketch_node(struct core *c, u32 id, str rack, enum core_node_state state)
{
    struct core_call call = {.core = c, .cmd = &(struct core_command){.op = CORE_NODE_JOIN}};
    struct core_node_spec spec = {
        .rack = str_from(rack.at, size_min(rack.len, CORE_RACK_BYTES_MAX)),
        .listeners = listeners_fixed(STR(""), STR(""))};

    c->cluster.next_node = id;
    (void)core_admit_node(&call, &spec, (u8)state);
}

void core_sketch_keyspace(struct core *c, str name, const struct core_keyspace *resolved)
{
    struct core_call call = {.core = c, .cmd = &(struct core_command){.op = CORE_KS_CREATE}};
    const str anywhere[CORE_TEXT_SETTINGS] = {0};
    bool has_room = core_nodes_up_for_voters(c, resolved);
    struct core_keyspace *k = core_make_keyspace(&call, name, resolved->settings,
                                                 has_room ? resolved->texts : anywhere);

    for (u32 s = 0; !has_room && s < CORE_TEXT_SETTINGS; s++)
        k->texts[s] = str_copy(resolved->texts[s]);
    if (k->id == CORE_KEYSPACE_DEFAULT) c->cluster.next_keyspace = CORE_KEYSPACE_FIRST;
}

bool core_sketch_topic(struct core *c, const struct core_topic_change *create, struct buf *reason)
{
    const struct core_topic_change plain = {
        .action = CORE_TOPIC_CREATE,
        .name = create->name,
        .partitions = create->partitions,
        .replicas = (u32)u64_min(create->replicas, core_nodes_up(c))};
    struct core_command cmd;
    struct buf body = {0};

    core_topic_command(&plain, &body, &cmd);
    bool is_created = core_sketch_try(c, &cmd, reason);
    buf_done(&body);
    if (!is_created) return false;
    struct core_keyspace *k = core_find_keyspace(c, core_topic_named(c, create->name)->id);
    k->settings[CORE_REPLICAS] = create->replicas;
    k->topic_config = create->set;
    str_free(&k->texts[CORE_DATACENTRES]);
    k->texts[CORE_DATACENTRES] = str_copy(create->datacentres);
    return !create->residency.len ||
           core_resolve_keyspace_setting(CORE_RESIDENCY, create->residency,
                                         &k->settings[CORE_RESIDENCY]);
}

/* ---- Commands ---- */

bool core_sketch_try(struct core *c, const struct core_command *cmd, struct buf *reason)
{
    struct buf payload = {0}, bytes = {0};
    struct core_reply reply;

    core_command_encode(cmd, &payload);
    err e = core_apply(c, buf_str(&payload), &bytes);
    if (!e) e = core_reply_decode(buf_str(&bytes), &reply);
    assert(!e);
    buf_append_str(reason, reply.reason);
    buf_done(&payload);
    buf_done(&bytes);
    return reply.status == CORE_OK;
}

static struct core_call begin_resolving(const struct core_command *cmd)
{
    struct core_call call = {.core = core_new(NULL), .cmd = cmd};

    call.core->cluster.version = UINT32_MAX;
    return call;
}

/* The empty map lacks nodes, which is no fault of the settings. */
static bool end_resolving(struct core_call *call, struct buf *reason)
{
    bool is_valid = call->status == CORE_OK || call->status == CORE_UNSAFE;

    if (!is_valid) buf_append_str(reason, buf_str(&call->reason));
    buf_done(&call->reason);
    core_free(call->core);
    return is_valid;
}

bool core_resolve_settings(const struct core_command *cmd, u64 out[CORE_CLUSTER_SETTINGS],
                           struct buf *reason)
{
    struct core_call call = begin_resolving(cmd);

    core_settings_default(out);
    (void)core_settings_take(&call, out);
    return end_resolving(&call, reason);
}

bool core_resolve_keyspace(const struct core_command *create, struct core_keyspace *out,
                           struct buf *reason)
{
    struct core_call call = begin_resolving(create);

    *out = (struct core_keyspace){0};
    core_keyspace_settings_default(out->settings);
    if (core_keyspace_settings_take(&call, out->settings, out->texts, true)) {
        core_derive_settings(out->settings);
        if (out->settings[CORE_MODEL] == CORE_MODEL_BUCKET)
            (void)core_bucket_complete_settings(&call, out->settings);
    }
    return end_resolving(&call, reason);
}
