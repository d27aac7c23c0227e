#include "cli/backup/keyspace_calls.h"

#include "base/hex.h"
#include "base/percent.h"
#include "model/core/hidden.h"

u32 keyspace_item(const struct json *j, u32 root, str name)
{
    u32 all = json_get(j, root, "keyspaces");

    for (u32 k = json_each(j, all, 0); k; k = json_each(j, all, k))
        if (str_equal(json_get_str(j, k, "name"), name)) return k;
    return 0;
}

str keyspace_public_name(const struct json *j, u32 k)
{
    return json_get_str(j, k, json_get(j, k, "public-name") ? "public-name" : "name");
}

u64 keyspace_lineage(const struct json *j, u32 root, u32 k)
{
    struct core_uuid cluster;

    if (json_get(j, k, "lineage")) return json_get_u64(j, k, "lineage");
    if (!hex_read(json_get_str(j, root, "cluster"), cluster.bytes, sizeof cluster.bytes)) return 0;
    return core_first_lineage(&cluster, (u32)json_get_u64(j, k, "id"));
}

bool keyspace_get(struct verb_call *call, str name)
{
    struct buf path = {0};

    buf_append_text(&path, "/v1/keyspaces?kafka=1&only=");
    percent_append(&path, name, "-_.");
    buf_append_u8(&path, 0);
    bool ok = call_get(call, (const char *)buf_bytes(&path));
    buf_done(&path);
    return ok;
}

bool keyspace_post(struct verb_call *call, str name, const char *tail, str body)
{
    struct buf path = {0};

    buf_append_text(&path, "/v1/keyspaces/");
    percent_append(&path, name, "-_.:@");
    buf_append_text(&path, tail);
    buf_append_u8(&path, 0);
    bool ok = call_post_plain(call, (const char *)buf_bytes(&path), body);
    buf_done(&path);
    return ok;
}
