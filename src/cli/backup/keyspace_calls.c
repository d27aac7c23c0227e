#include "cli/backup/keyspace_calls.h"

#include "base/percent.h"

u32 keyspace_item(const struct json *j, u32 root, str name)
{
    u32 all = json_get(j, root, "keyspaces");

    for (u32 k = json_each(j, all, 0); k; k = json_each(j, all, k))
        if (str_equal(json_get_str(j, k, "name"), name)) return k;
    return 0;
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
