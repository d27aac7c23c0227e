/* /v1/keyspaces/NAME/purge: this node's part of a purge (server/node/purge.h). */
#include "frontend/admin/admin_internal.h"

#include "model/core/definitions.h"
#include "server/node/purge.h"

/* NULL: the request is refused. */
static const struct core_keyspace *find_keyspace(struct admin_request *r)
{
    const struct core *map = admin_map(r);
    const struct core_keyspace *k = map ? core_keyspace_named(map, r->name) : NULL;

    if (k && (k->settings[CORE_SUBJECTS] || core_view_of(map, k->id))) return k;
    if (map)
        admin_refuse(r->reply, 404, "NOSUCH", "there is no keyspace %.*s with subjects=hashtag",
                     STR_ARG(r->name));
    return NULL;
}

void admin_get_purge(struct admin_request *r)
{
    const struct core_keyspace *k = find_keyspace(r);

    if (!k) return;
    r->reply->type = "application/json";
    purge_put_status(r->door->node, k->id, &r->reply->body);
}

void admin_post_purge(struct admin_request *r)
{
    const struct core_keyspace *k = find_keyspace(r);
    struct purge_request request = {.destroys = admin_is_yes(r, "destroy"),
                                    .is_complete = admin_is_yes(r, "complete")};
    const char *why;

    if (!k || !admin_take_number(r, "mark", INT64_MAX, 0, &request.mark)) return;
    if (!request.mark) {
        admin_refuse(r->reply, 400, "INVALID", "give mark=N, as Q.SUBJECT MARK returns it");
        return;
    }
    request.keyspace = k->id;
    enum purge_answer answer = purge_begin(r->door->node, &request, &why);
    if (answer == PURGE_BEGUN)
        admin_get_purge(r);
    else
        admin_refuse(r->reply, 409, answer == PURGE_BUSY ? "BUSY" : "REFUSED", "%s", why);
}
