/* See audit_data.h. */
#include "frontend/admin/audit_data.h"

#include "frontend/admin/backup_topics.h"
#include "model/core/topics.h"
#include "server/node/audit_data.h"

static const struct core_keyspace *find_keyspace(const struct core *map, str name,
                                                 bool is_of_keyspace)
{
    i64 group;

    if (is_of_keyspace) return admin_backup_keyspace(map, name);
    const struct core_part *p = str_to_i64(name, &group) ? core_part(map, (u64)group) : NULL;
    return p ? core_keyspace(map, p->keyspace) : NULL;
}

void admin_audit_data(struct admin_request *r, const char *route, bool is_of_keyspace)
{
    struct audit *audit = node_audit(r->door->node);
    struct audit_data data = {0};
    struct buf operation = {0};

    if (!audit_follows_data(audit)) return;
    const struct core *map = map_newest(node_map(r->door->node));
    const struct core_keyspace *k = map ? find_keyspace(map, r->name, is_of_keyspace) : NULL;
    if (k)
        data.keyspace = core_str(k->hidden ? &k->public_name : &k->name);
    else if (is_of_keyspace)
        data.keyspace = r->name;
    if (k && core_is_topic(k)) data = (struct audit_data){AUDIT_TOPIC, .name = data.keyspace};
    buf_printf(&operation, "%s %s", r->is_post ? "POST" : "GET", route);
    struct audit_client client = {&r->client->principal, buf_str(&operation),
                                  .stream = &r->client->http.stream};
    audit_data_access(audit, &client, data);
    buf_done(&operation);
}
