/* Takes a request through its route: the check of rights, the audit line, redirects, the parameters
 * that all commands share, and the handler. */
#include "frontend/admin/routes.h"

#include "base/mutant.h"
#include "frontend/admin/audit_data.h"
#include "frontend/admin/hidden.h"
#include "frontend/admin/hot_keys.h"
#include "frontend/admin/verdict.h"
#include "model/core/definitions.h"
#include "server/access/proposers.h"

#include <stdarg.h>
#include <stdio.h>

void admin_refuse(struct admin_reply *r, u32 status, const char *error, const char *format, ...)
{
    char reason[1024];
    bool first = true;
    va_list args;

    va_start(args, format);
    vsnprintf(reason, sizeof reason, format, args);
    va_end(args);
    r->status = status;
    r->type = "application/json";
    buf_clear(&r->body);
    buf_append_u8(&r->body, '{');
    json_put_text(&r->body, &first, "error", str_of(error));
    json_put_text(&r->body, &first, "reason", str_of(reason));
    buf_append_text(&r->body, "}\n");
}

static void answer_bad_method(struct admin_request *r, const struct admin_route *route)
{
    r->reply->status = 405;
    bool posts = route->make || route->post;
    r->reply->allow = route->get ? (posts ? "GET, HEAD, POST" : "GET, HEAD") : "POST";
    buf_printf(&r->reply->body, "only %s here\n", r->reply->allow);
}

void admin_redirect(struct admin_request *r, const struct core_node *node, const char *why)
{
    r->reply->status = 307;
    snprintf(r->reply->location, sizeof r->reply->location, "http%s://%.*s%.*s",
             r->client->http.stream.is_encrypted ? "s" : "",
             STR_ARG(core_node_address(node, LISTENER_ADMIN)),
             STR_ARG(http_conn_head(&r->client->http)->target));
    buf_printf(&r->reply->body, "node %u %s\n", node->id, why);
}

bool admin_belongs_elsewhere(struct admin_request *r, const struct core *map,
                             const struct core_command *cmd)
{
    const struct core_node *other = access_may_propose(r->door->self, map,
                                                       r->door->self->config.self, cmd)
                                        ? NULL
                                        : core_whom_to_ask(map);

    if (!other || !core_node_address(other, LISTENER_ADMIN).len)
        return false; /* the core will say so */
    admin_redirect(r, other,
                   "has a replica of the metadata service and this node has none; a cluster with "
                   "users needs the request there");
    return true;
}

/* False also if the map is older than `epoch`, or no longer knows the changes since. */
static bool only_partitions_changed(const struct core *map, u64 epoch)
{
    struct core_changes changes;
    u8 kind;
    u64 id;

    if (!epoch || !core_changes_since(map, epoch, &changes)) return false;
    while (core_changes_next(&changes, &kind, &id))
        if (kind != CORE_PART &&
            !(kind == CORE_DEFINITION && core_definition_keyspace(id) == CORE_KEYSPACE))
            return false;
    return true;
}

/* False: refused. Elections, moves and schedules do not count, because they can raise the epoch more often than
 * a distant client can read it. */
static bool take_condition(struct admin_request *r, const struct core *map, u64 *if_epoch)
{
    const struct core_cluster *cluster = core_cluster(map);

    if (!admin_take_number(r, "if-epoch", INT64_MAX, 0, if_epoch)) return false;
    if (!admin_param_is_given(r->params, "if-epoch")) return true;
    if (cluster->version < 3)
        admin_refuse(r->reply, 409, "VERSION", "if-epoch needs format level 3");
    else if (!only_partitions_changed(map, *if_epoch))
        admin_refuse(r->reply, 409, "STALE",
                     "the cluster map is at epoch %llu, not %llu: read it again",
                     (unsigned long long)cluster->epoch, (unsigned long long)*if_epoch);
    else
        return true;
    return false;
}

/* True: answered. */
static bool make_and_ask(struct admin_request *r, const struct admin_route *route)
{
    struct core_command cmd = {0};
    bool dry_run = admin_is_yes(r, "dry-run");
    const struct core *map = admin_map(r);
    u64 if_epoch;

    if (!map || !take_condition(r, map, &if_epoch) || !route->make(r, map, &cmd)) return true;
    /* The metadata service refuses the command if any change comes between this map and the command. */
    if (if_epoch) cmd.if_epoch = cmd.op == CORE_PART_BEGIN ? if_epoch : core_cluster(map)->epoch;
    str unknown = admin_param_unknown(r->params);
    if (unknown.len) {
        admin_refuse(r->reply, 400, "INVALID", "unknown parameter %.*s; this route: %s",
                     STR_ARG(unknown), route->what);
        return true;
    }
    if (dry_run) {
        admin_dry_run(r, map, &cmd);
        return true;
    }
    if (admin_belongs_elsewhere(r, map, &cmd)) return true;
    admin_ask_core(r, &cmd);
    return false;
}

static bool answer_post(struct admin_request *r, const struct admin_route *route)
{
    bool answered = make_and_ask(r, route);

    buf_done(&r->made);
    return answered;
}

/* leader=1: from whom sees all facts, the core's leader. False: that is here, or nobody knows who.
 */
static bool redirect_to_leader(struct admin_request *r)
{
    const struct map *m = node_map(r->door->node);
    const struct core *map = map_newest(m);

    if (!str_equal(admin_param(r->params, "leader"), STR("1"))) return false;
    if (!map || !core_cluster(map) || map_leads_core(m)) return false;
    const struct core_node *leader = core_node(map, map_core_leader(m));
    if (!leader || core_node_address(leader, LISTENER_ADMIN).len == 0) return false;
    admin_redirect(r, leader, "leads the metadata service (core)");
    return true;
}

static bool is_allowed(struct admin_request *r, const struct admin_route *route)
{
    enum admin_right right = route ? route->right : ADMIN_RIGHT_BY_METHOD;

    if (right != ADMIN_RIGHT_NONE && !admin_is_served(r)) return false;
    if (right == ADMIN_RIGHT_BY_METHOD) right = r->is_post ? ADMIN_RIGHT_WRITE : ADMIN_RIGHT_READ;
    if (right == ADMIN_RIGHT_BACKUP && MUTANT(access_route_without_its_right))
        right = ADMIN_RIGHT_READ;
    if (route && route->is_of_keyspace) r->keyspace = admin_rights_keyspace(r);
    return admin_may(r, right, route && !(r->is_post && route->make) ? route->also : 0);
}

bool admin_is_allowed(struct admin_request *r) { return is_allowed(r, admin_route_find(r)); }

bool admin_tell(struct admin_door *d, node_id to, str path, struct buf *out)
{
    struct admin_params params = {.count = 0};
    struct admin_reply reply = {.status = 200};
    struct admin_request r = {.door = d, .path = path, .params = &params, .reply = &reply};
    const u8 *query = path.len ? memchr(path.at, '?', path.len) : NULL;

    if (str_equal(path, STR(HOT_KEYS_QUESTION))) return admin_tell_hot_keys(d, to, out);
    if (str_equal(path, STR(VERDICT_QUESTION))) return verdict_tell(d, out);
    if (query) r.path.len = (size_t)(query - path.at);
    if (query && !admin_params_add(&params, str_from(query + 1, path.len - r.path.len - 1)))
        return false;
    const struct admin_route *route = admin_route_find(&r);

    if (route && route->told) route->get(&r);
    if (reply.status == 200) buf_append_str(out, buf_str(&reply.body));
    buf_done(&reply.body);
    return out->len > 0;
}

bool admin_answer(struct admin_request *r)
{
    const struct admin_route *route = admin_route_find(r);

    if (!is_allowed(r, route)) return true;
    if (!route || !route->is_routine) admin_audit_begin(r);
    if (route && route->has_data && (r->is_post || !route->upload))
        admin_audit_data(r, route->path, route->is_of_keyspace);
    if (route && route->right != ADMIN_RIGHT_NONE) admin_trace_begin(r, route->path);
    if (redirect_to_leader(r)) return true;
    if (!route) {
        admin_answer_not_found(r->reply);
        return true;
    }
    if (r->is_post && route->make) return answer_post(r, route);
    if (r->is_post && admin_is_yes(r, "dry-run") && admin_refuses_dry_run(r->path))
        admin_refuse(r->reply, 400, "INVALID", "this route has no dry run; nothing was done");
    else if (r->is_post && route->post && admin_param_is_given(r->params, "if-epoch"))
        admin_refuse(r->reply, 400, "INVALID",
                     "this route does not take if-epoch; nothing was done");
    else if (r->is_post && route->post)
        route->post(r);
    else if (!r->is_post && route->get)
        route->get(r);
    else
        answer_bad_method(r, route);
    return r->client->wait == NULL;
}
