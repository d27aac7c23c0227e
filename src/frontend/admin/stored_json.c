/* GET /v1/stored. A figure that the node does not measure is absent.
 *
 *   {"kinds":[{"name":"keys","what":"...",...}],
 *    "stored":[{"kind":"keys","owner":"orders","groups":4,"intact":[7,9],"here":2,"memory-bytes":8192}]} */
#include "frontend/admin/stored_json.h"

#include "server/node/owner_report.h"
#include "server/stored/stored.h"

static const char *describe_place(enum stored_place place)
{
    switch (place) {
    case STORED_IN_REPLICAS: return "One in each replica.";
    case STORED_WITH_MAIN_DATA: return "With the main data of the keyspace.";
    case STORED_IN_STAND_INS: return "One for each absent replica, on another node.";
    case STORED_IN_POOL: return "One fragment on each member of a chunk group.";
    case STORED_IN_METADATA: return "One in each replica of the metadata service.";
    case STORED_ON_NODE: return "Each node has its own.";
    }
    return "";
}

static const char *describe_backup(enum stored_backup backup)
{
    switch (backup) {
    case STORED_BACKUP_FROM_LEADER: return "From each leader, at one timestamp.";
    case STORED_BACKUP_MERGED: return "From a replica that has caught up with the reachable ones.";
    case STORED_BACKUP_FROM_MAJORITY: return "From a majority of the replicas.";
    case STORED_BACKUP_BLOBS: return "As whole objects.";
    case STORED_BACKUP_DOCUMENTS: return "As the admin API lists them.";
    case STORED_BACKUP_WITH_MAIN_DATA: return "With the main data.";
    case STORED_BACKUP_LEFT_OUT: return "Left out.";
    case STORED_BACKUP_SIGNED: return "From one member, with a checkpoint that 2f + 1 have signed.";
    }
    return "";
}

static void put_kind(struct buf *out, const struct stored_kind *kind)
{
    const char *const members[][2] = {
        {"name", kind->name},         {"what", kind->what},
        {"bytes", kind->bytes},       {"copies", describe_place(kind->place)},
        {"freed-by", kind->freed_by}, {"backup", describe_backup(kind->backup)},
        {"restore", kind->restore},   {"scrub", kind->scrub},
        {"erase", kind->erase},       {"flows", kind->flows}};
    bool first = true;

    json_begin_element(out);
    for (u32 i = 0; i < ARRAY_LEN(members); i++)
        json_put_text(out, &first, members[i][0], str_of(members[i][1]));
    buf_append_u8(out, '}');
}

/* `owner` is NULL for the data of the node itself. Data with members is listed even without a copy
 * here, so that a reader learns of groups that no node has. */
static void put_owner(struct buf *out, const struct node *n, const struct stored_kind *kind,
                      const struct core_keyspace *owner)
{
    u32 groups = owner ? owner->part_count : 1, here = 0;
    struct stored_copy sum = {0}, copy;
    struct buf intact = {0};
    bool first = true;

    for (u32 i = 0; i < groups; i++) {
        if (!stored_measure(kind, n, owner ? owner->parts[i] : NULL, &copy)) continue;
        here++;
        sum.disk_bytes = stored_add_bytes(sum.disk_bytes, copy.disk_bytes);
        sum.memory_bytes = stored_add_bytes(sum.memory_bytes, copy.memory_bytes);
        if (owner && copy.is_intact)
            buf_printf(&intact, "%s%lu", intact.len ? "," : "", owner->parts[i]->id);
    }
    if (!here && !stored_has_members(kind)) return;
    json_begin_element(out);
    json_put_text(out, &first, "kind", str_of(kind->name));
    if (owner) json_put_text(out, &first, "owner", core_str(&owner->name));
    if (stored_has_members(kind))
        buf_printf(out, ",\"groups\":%u,\"intact\":[%.*s]", groups, STR_ARG(buf_str(&intact)));
    json_put_number(out, &first, "here", here);
    if (sum.disk_bytes != STORED_UNMEASURED)
        json_put_number(out, &first, "disk-bytes", sum.disk_bytes);
    if (sum.memory_bytes != STORED_UNMEASURED)
        json_put_number(out, &first, "memory-bytes", sum.memory_bytes);
    buf_append_u8(out, '}');
    buf_done(&intact);
}

void admin_get_stored(struct admin_request *r)
{
    const struct core *map = admin_map(r);
    struct buf *out = &r->reply->body;
    u32 count;

    if (!map) return;
    const struct core_keyspace *const *keyspaces = core_keyspaces(map, &count);
    r->reply->type = "application/json";
    buf_append_text(out, "{\"kinds\":[");
    for (const struct stored_kind *kind = stored_kinds; kind->name; kind++) put_kind(out, kind);
    buf_append_text(out, "],\"stored\":[");
    for (const struct stored_kind *kind = stored_kinds; kind->name; kind++) {
        if (kind->place == STORED_ON_NODE) put_owner(out, r->door->node, kind, NULL);
        for (u32 i = 0; i < count; i++)
            if (stored_holder(kind, map, keyspaces[i]) == keyspaces[i])
                put_owner(out, r->door->node, kind, keyspaces[i]);
    }
    buf_append_text(out, "]}\n");
}

void admin_get_owners(struct admin_request *r)
{
    if (!admin_map(r)) return;
    r->reply->type = "application/json";
    owner_report_json(r->door->node, &r->reply->body);
}
