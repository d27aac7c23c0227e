/* See sentinel.h. */
#include "frontend/redis/commands/sentinel.h"

#include "frontend/redis/commands/cluster_map.h"
#include "frontend/redis/pubsub/deliver.h"
#include "server/gateway/live_leader.h"

#include <stdio.h>

enum { MASTER_NAMES_MAX = 1 + (SENTINEL_MASTERS_BYTES + 1) / 2 };

/* ---- the master ---- */

/* NULL during an election, and on a node that is cut off: its clients should ask another one. */
static const struct core_node *find_master(struct redis_door *d)
{
    const struct core *map = routes_map(d->routes);
    u64 part = 0;

    if (!map || !routes_count(d->routes, d->keyspace)) return NULL;
    const struct partition *h = routes_at(d->routes, d->keyspace, 0, &part);
    const struct core_part *p = core_part(map, part);
    return p ? core_node(map, live_leader(node_peers(d->node), d->config->self, p, h)) : NULL;
}

/* All names mean the whole cluster. */
static u32 master_names(const struct redis_door *d, str out[MASTER_NAMES_MAX])
{
    const char *at = d->config->sentinel_masters[0] ? d->config->sentinel_masters : "mymaster";
    u32 count = 0;

    while (*at) {
        str name = str_from(at, strcspn(at, ","));
        if (!str_equal(name, STR("default"))) out[count++] = name;
        at += name.len + (at[name.len] == ',');
    }
    out[count++] = STR("default");
    return count;
}

static bool is_master_name(const struct redis_door *d, str name)
{
    str names[MASTER_NAMES_MAX];

    for (u32 i = master_names(d, names); i--;)
        if (str_equal(names[i], name)) return true;
    return false;
}

static struct redis_address address_of(const struct core_node *n)
{
    return redis_address_of(core_node_address(n, LISTENER_REDIS));
}

/* ---- +switch-master ---- */

/* A subscriber is in the keyspace of its user. */
static void publish(struct redis_door *d, str channel, str text)
{
    u32 count;
    const struct core_keyspace *const *keyspaces = core_keyspaces(routes_map(d->routes), &count);

    for (u32 i = 0; i < count; i++) {
        if (!core_keyspace_model(keyspaces[i])->serves_redis || keyspaces[i]->hidden) continue;
        struct message m = {keyspaces[i]->id, CHANNEL_PLAIN, channel, text};
        /* An application that subscribes to `*` expects only its own messages. */
        messages_announce(d, &m, d->config->sentinel_masters[0] != 0);
    }
}

static void announce(struct redis_door *d, const struct core_node *from, const struct core_node *to)
{
    struct redis_address before = address_of(from), now = address_of(to);
    str names[MASTER_NAMES_MAX];

    for (u32 i = 0, count = master_names(d, names); i < count; i++) {
        struct buf down = {0}, moved = {0};
        buf_printf(&moved, "%.*s %.*s %lld", STR_ARG(names[i]), STR_ARG(before.host),
                   (long long)before.port);
        buf_printf(&down, "master %.*s", STR_ARG(buf_str(&moved)));
        buf_printf(&moved, " %.*s %lld", STR_ARG(now.host), (long long)now.port);
        publish(d, STR("+sdown"), buf_str(&down)); /* node-redis waits for this one */
        publish(d, STR(SENTINEL_SWITCH_CHANNEL), buf_str(&moved));
        buf_done(&down);
        buf_done(&moved);
    }
}

void sentinel_turn(struct redis_door *d)
{
    const u32 *counts = d->subscriptions.counts;
    struct sentinel *s = &d->sentinel;

    if (LIKELY(!counts[CHANNEL_PLAIN] && !counts[CHANNEL_PATTERN])) {
        *s = (struct sentinel){0};
        return;
    }
    routes_look(d->routes);
    const struct core_node *master = find_master(d);
    /* A client that subscribed during an election needs its result. */
    if (master && master->id != s->master && s->is_watching) {
        const struct core_node *former = core_node(routes_map(d->routes), s->master);
        announce(d, former ? former : master, master);
    }
    if (master) s->master = master->id;
    s->is_watching = true;
}

/* ---- clients without a login ---- */

static bool is_one_of(str name, const char *const *names, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (str_equal(name, str_of(names[i]))) return true;
    return false;
}

bool sentinel_announces_on(str channel)
{
    static const char *const channels[] = {SENTINEL_SWITCH_CHANNEL,
                                           "switch-master",
                                           "+sdown",
                                           "-sdown",
                                           "[-+]sdown",
                                           "+odown",
                                           "-odown",
                                           "[-+]odown",
                                           "+sentinel",
                                           "+slave",
                                           "+slave-reconf-done",
                                           "+replica-reconf-done"};

    return is_one_of(channel, channels, ARRAY_LEN(channels));
}

bool sentinel_is_discovery(const struct redis_command *cmd, const str *argv, u32 argc)
{
    static const char *const commands[] = {"ping", "client|setinfo", "client|setname",
                                           "unsubscribe", "punsubscribe"};

    if (cmd->serve != door_subscribe && cmd->serve != door_psubscribe)
        return !strcmp(cmd->group, "sentinel") ||
               is_one_of(str_of(cmd->name), commands, ARRAY_LEN(commands));
    for (u32 i = 1; i < argc; i++)
        if (!sentinel_announces_on(argv[i])) return false;
    return true;
}

/* ---- replies ---- */

static void put_text(struct resp_writer *w, const char *field, str value)
{
    resp_bulk_text(w, field);
    resp_bulk(w, value);
}

static void put_number(struct resp_writer *w, const char *field, i64 value)
{
    resp_bulk_text(w, field);
    resp_bulk_integer(w, value);
}

/* Opens a map of the five fields that masters, replicas and sentinels share, and `more` others. */
static void put_instance(struct call *call, const struct core_node *n, str name, const char *kind,
                         u32 more)
{
    struct redis_address address = address_of(n);
    char id[CLUSTER_ID_HEX + 1], flags[40];

    cluster_node_id(n, id);
    snprintf(flags, sizeof flags, "%s%s",
             cluster_node_is_reachable(call->door, n->id) ? "" : "s_down,disconnected,", kind);
    resp_map(&call->w, 5 + more);
    put_text(&call->w, "name", name.len ? name : str_of(id));
    put_text(&call->w, "ip", address.host);
    put_number(&call->w, "port", address.port);
    put_text(&call->w, "runid", str_of(id));
    put_text(&call->w, "flags", str_of(flags));
}

/* Clients should not be sent to a node that joins or leaves. */
static bool is_other_node(const struct core_node *n, node_id than)
{
    return n->id != than && (n->state == CORE_UP || n->state == CORE_DRAINING);
}

static u32 count_other_nodes(const struct core *map, node_id than)
{
    u32 all, count = 0;
    const struct core_node *const *nodes = core_nodes(map, &all);

    for (u32 i = 0; i < all; i++) count += is_other_node(nodes[i], than);
    return count;
}

static void put_master(struct call *call, const struct core_node *master, str name)
{
    const struct core *map = routes_map(call->door->routes);
    const struct core_keyspace *k = core_keyspace(map, CORE_KEYSPACE_DEFAULT);

    put_instance(call, master, name, "master", 4);
    put_text(&call->w, "role-reported", STR("master"));
    put_number(&call->w, "num-slaves", count_other_nodes(map, master->id));
    put_number(&call->w, "num-other-sentinels", count_other_nodes(map, call->door->config->self));
    put_number(&call->w, "quorum", (i64)(k->settings[CORE_REPLICAS] / 2 + 1));
}

static void put_replica(struct call *call, const struct core_node *n,
                        const struct core_node *master)
{
    struct redis_address address = address_of(master);
    bool is_up = cluster_node_is_reachable(call->door, n->id);

    put_instance(call, n, core_node_address(n, LISTENER_REDIS), "slave", 4);
    put_text(&call->w, "role-reported", STR("slave"));
    put_text(&call->w, "master-link-status", is_up ? STR("ok") : STR("err"));
    put_text(&call->w, "master-host", address.host);
    put_number(&call->w, "master-port", address.port);
}

/* NULL: the error is replied. */
static const struct core_node *need_master(struct call *call)
{
    const struct core_node *master = find_master(call->door);

    if (!master)
        resp_error(&call->w, "NOQUORUM this node knows no master now; try again, or ask another "
                             "node");
    return master;
}

/* False: the error is replied. */
static bool check_name(struct call *call)
{
    bool is_known = is_master_name(call->door, call->argv[2]);

    if (!is_known) resp_error(&call->w, "ERR No such master with that name");
    return is_known;
}

void door_sentinel_master_address(struct call *call)
{
    if (!is_master_name(call->door, call->argv[2])) {
        resp_null_array(&call->w);
        return;
    }
    const struct core_node *master = need_master(call);
    if (!master) return;
    struct redis_address address = address_of(master);
    resp_array(&call->w, 2);
    resp_bulk(&call->w, address.host);
    resp_bulk_integer(&call->w, address.port);
}

void door_sentinel_master(struct call *call)
{
    const struct core_node *master = check_name(call) ? need_master(call) : NULL;

    if (master) put_master(call, master, call->argv[2]);
}

/* Without a master the list is empty: redis-py tries the next sentinel then, but not after an error. */
void door_sentinel_masters(struct call *call)
{
    const struct core_node *master = find_master(call->door);
    str names[MASTER_NAMES_MAX];
    u32 count = master ? master_names(call->door, names) : 0;

    resp_array(&call->w, count);
    for (u32 i = 0; i < count; i++) put_master(call, master, names[i]);
}

void door_sentinel_replicas(struct call *call)
{
    const struct core_node *master = check_name(call) ? need_master(call) : NULL;
    const struct core *map = routes_map(call->door->routes);
    u32 count;

    if (!master) return;
    const struct core_node *const *nodes = core_nodes(map, &count);
    resp_array(&call->w, count_other_nodes(map, master->id));
    for (u32 i = 0; i < count; i++)
        if (is_other_node(nodes[i], master->id)) put_replica(call, nodes[i], master);
}

void door_sentinel_sentinels(struct call *call)
{
    const struct core *map = routes_map(call->door->routes);
    node_id self = call->door->config->self;
    u32 count = 0;

    if (!check_name(call)) return;
    const struct core_node *const *nodes = map ? core_nodes(map, &count) : NULL;
    resp_array(&call->w, map ? count_other_nodes(map, self) : 0);
    for (u32 i = 0; i < count; i++)
        if (is_other_node(nodes[i], self)) put_instance(call, nodes[i], (str){0}, "sentinel", 0);
}

void door_sentinel_ckquorum(struct call *call)
{
    if (check_name(call) && need_master(call))
        resp_simple(&call->w, "OK a majority of the replicas is reachable");
}
