#include "model/core/buckets.h"

#include "model/core/core_internal.h"
#include "wire/s3/request.h"

#include <stdio.h>

/* ---- Reads ---- */

bool core_is_bucket(const struct core_keyspace *k)
{
    return k && k->settings[CORE_MODEL] == CORE_MODEL_BUCKET;
}

static bool is_pool(const struct core_keyspace *k)
{
    return k && k->settings[CORE_MODEL] == CORE_MODEL_POOL;
}

const struct core_keyspace *core_bucket_named(const struct core *c, str name)
{
    const struct core_keyspace *k = core_keyspace_named(c, name);

    return core_is_bucket(k) ? k : NULL;
}

const struct core_definition *core_bucket_link(const struct core *c, u32 bucket)
{
    u32 count;
    const struct core_definition *const *all = core_definitions(c, bucket, &count);

    for (u32 i = 0; i < count; i++)
        if (all[i]->kind == CORE_LINK && core_is_bucket(core_keyspace(c, bucket))) return all[i];
    return NULL;
}

bool core_keyspace_was_dropped(const struct core *c, u32 keyspace)
{
    return keyspace < c->cluster.next_keyspace && !core_find_keyspace(c, keyspace);
}

static struct erasure_code code_of_setting(u64 value)
{
    return (struct erasure_code){(u8)(value >> 8), (u8)value};
}

struct erasure_code core_code_of(const struct core_keyspace *bucket_or_pool)
{
    return code_of_setting(bucket_or_pool->settings[CORE_CODE]);
}

/* A pool is named after its code and its datacentres: 4+2, or 4+2@fra,ams. */
static struct core_text pool_name(const struct core_keyspace *bucket)
{
    struct erasure_code code = core_code_of(bucket);
    str datacentres = bucket->texts[CORE_DATACENTRES];
    struct core_text name;

    name.len = (u8)snprintf((char *)name.bytes, sizeof name.bytes, "%u+%u%s%.*s", code.data,
                            code.parity, datacentres.len ? "@" : "", STR_ARG(datacentres));
    return name;
}

const struct core_keyspace *core_pool_named(const struct core *c, str name)
{
    struct hash_link *l = hash_table_find(&c->keyspace_names, core_name_hash(name));

    for (; l; l = hash_table_next(l)) {
        const struct core_keyspace *k = CONTAINER_OF(l, struct core_keyspace, by_name);
        if (is_pool(k) && str_equal(core_str(&k->name), name)) return k;
    }
    return NULL;
}

const struct core_keyspace *core_pool_of(const struct core *c, const struct core_keyspace *bucket)
{
    struct core_text name = pool_name(bucket);

    return core_pool_named(c, core_str(&name));
}

/* A group of copies has fewer voters than its code while the cluster has fewer nodes. */
u32 core_chunk_write_quorum(struct erasure_code code, u32 voters)
{
    assert(voters >= code.data);
    return code.data + (voters - code.data + 1) / 2;
}

u32 core_chunk_list_quorum(struct erasure_code code, u32 voters)
{
    return voters - core_chunk_write_quorum(code, voters) + 1;
}

bool core_member_is_given_up(const struct core *c, const struct core_member *m)
{
    return core_find_node(c, m->node)->state == CORE_REMOVED || core_member_is_lost(c, m);
}

/* ---- Settings ---- */

bool core_code_parse(str text, u64 *out)
{
    const u8 *plus = text.len ? memchr(text.at, '+', text.len) : NULL;
    i64 data, parity;

    if (!plus) return false;
    size_t before = (size_t)(plus - text.at);
    if (!str_to_i64(str_from(text.at, before), &data) ||
        !str_to_i64(str_from(plus + 1, text.len - before - 1), &parity) || (u64)data > UINT8_MAX ||
        (u64)parity > UINT8_MAX)
        return false;
    *out = CORE_CODE_SETTING((u64)data, (u64)parity);
    return core_code_is_valid(*out);
}

bool core_code_is_valid(u64 value)
{
    struct erasure_code code = code_of_setting(value);

    return value <= UINT16_MAX && erasure_code_is_valid(code) && (code.data == 1 || code.parity);
}

void core_code_print(u64 value, struct buf *out)
{
    buf_printf(out, "%u+%u", code_of_setting(value).data, code_of_setting(value).parity);
}

static bool names_setting(const struct core_command *cmd, enum core_keyspace_setting s)
{
    for (u32 i = 0; i < cmd->row_count; i++)
        if (str_equal(cmd->rows[i].name, str_of(core_keyspace_setting_name(s)))) return true;
    return false;
}

/* Fewer fragments than an erasure code has would not be the data. Fewer copies are. */
static bool has_nodes_for(struct core_call *call, struct erasure_code code, u32 up)
{
    u32 needed = code.data > 1 ? code.data + code.parity : 1;

    if (up >= needed) return true;
    core_refuse(call, CORE_UNSAFE, "code=%u+%u needs %u nodes, and %u are up", code.data,
                code.parity, needed, up);
    return false;
}

bool core_bucket_complete_settings(struct core_call *call, u64 s[CORE_KEYSPACE_SETTINGS])
{
    struct erasure_code code = code_of_setting(s[CORE_CODE]);

    if (!s3_is_bucket_name(call->cmd->name)) {
        core_refuse(call, CORE_INVALID, "%s", s3_errors[S3_BAD_BUCKET_NAME].message);
        return false;
    }
    if (s[CORE_PARTITIONS] && names_setting(call->cmd, CORE_PARTITIONS)) {
        core_refuse(call, CORE_INVALID, "a bucket always has partitions=range");
        return false;
    }
    s[CORE_PARTITIONS] = 0;
    if (code.data > 1 && !names_setting(call->cmd, CORE_REPLICAS))
        s[CORE_REPLICAS] = 2u * code.parity + 1;
    return has_nodes_for(call, code, core_nodes_up(call->core));
}

bool core_bucket_settings_fit(struct core_call *call, const u64 s[CORE_KEYSPACE_SETTINGS])
{
    struct erasure_code code = code_of_setting(s[CORE_CODE]);
    u32 needed = 2u * code.parity + 1;

    if (code.data == 1 || s[CORE_REPLICAS] >= needed) return true;
    core_refuse(call, CORE_INVALID,
                "code=%u+%u needs replicas=%u or more, so that the metadata survives as many "
                "losses as the data",
                code.data, code.parity, needed);
    return false;
}

/* ---- Pools ---- */

bool core_pool_is_unused(const struct core *c, const struct core_keyspace *k)
{
    for (u32 i = 0; is_pool(k) && i < c->keyspace_count; i++)
        if (core_is_bucket(c->keyspaces[i]) &&
            c->keyspaces[i]->settings[CORE_CODE] == k->settings[CORE_CODE] &&
            str_equal(c->keyspaces[i]->texts[CORE_DATACENTRES], k->texts[CORE_DATACENTRES]))
            return false;
    return is_pool(k);
}

void core_drop_unused_pools(struct core_call *call)
{
    struct core *c = call->core;

    for (u32 i = c->keyspace_count; i-- > 0;)
        if (core_pool_is_unused(c, c->keyspaces[i])) core_delete_keyspace(call, c->keyspaces[i]);
}

u8 core_chunk_free_position(const struct core_part *p)
{
    u32 taken = 0;

    for (u32 i = 0; i < p->member_count; i++) taken |= 1U << p->members[i].position;
    return (u8)__builtin_ctz(~taken);
}

static void create_pool(struct core_call *call, const struct core_keyspace *bucket)
{
    struct erasure_code code = core_code_of(bucket);
    struct core_text name = pool_name(bucket);
    const str texts[CORE_TEXT_SETTINGS] = {[CORE_DATACENTRES] = bucket->texts[CORE_DATACENTRES]};
    u64 settings[CORE_KEYSPACE_SETTINGS];

    if (core_pool_of(call->core, bucket)) return;
    core_keyspace_settings_default(settings);
    settings[CORE_MODEL] = CORE_MODEL_POOL;
    settings[CORE_CODE] = bucket->settings[CORE_CODE];
    settings[CORE_REPLICAS] = code.data + code.parity;
    settings[CORE_PARTITIONS] = call->core->cluster.settings[CORE_CHUNK_GROUPS];
    if (has_nodes_for(call, code, core_nodes_up_for_voters(call->core, bucket)) &&
        core_has_room_for(call, settings[CORE_PARTITIONS]))
        core_make_keyspace(call, core_str(&name), settings, texts);
}

/* ---- Commands ---- */

/* Like the default keyspace, the bucket gets its three replicas as nodes join. */
static void create_bucket(struct core_call *call)
{
    const struct core_command *asked = call->cmd;
    struct core_command create = {.op = CORE_KS_CREATE,
                                  .flags = core_nodes_up(call->core) < 3 ? CORE_ACCEPT_RISK : 0,
                                  .name = asked->name,
                                  .unreachable = asked->unreachable,
                                  .row_count = 1,
                                  .rows = {{STR("model"), STR("bucket")}}};

    call->cmd = &create;
    core_do_ks_create(call);
    call->cmd = asked;
}

void core_do_bucket(struct core_call *call)
{
    const struct core_command *cmd = call->cmd;
    struct core_keyspace *k = core_find_keyspace(call->core, cmd->keyspace);

    if (cmd->kind == CORE_BUCKET_CREATE)
        create_bucket(call);
    else if (!core_is_bucket(k) || k->hidden == CORE_DROPPED)
        core_refuse(call, CORE_NO_SUCH, "there is no bucket %u", cmd->keyspace);
    else if (cmd->kind == CORE_BUCKET_CREATE_POOL)
        create_pool(call, k);
    else if (cmd->epoch != k->changed && !MUTANT(bucket_dropped_after_reopening))
        core_refuse(call, CORE_STALE, "the bucket has changed meanwhile");
    else if (cmd->kind == CORE_BUCKET_DROP && core_bucket_link(call->core, k->id))
        core_refuse(call, CORE_UNSAFE, "the bucket has a link to another cluster");
    else if (cmd->kind == CORE_BUCKET_DROP)
        core_drop_by_setting(call, k);
    else if (cmd->kind == CORE_BUCKET_REOPEN)
        core_save_keyspace(call, k);
    else
        core_refuse(call, CORE_INVALID, "a bucket has no action %u", cmd->kind);
}
