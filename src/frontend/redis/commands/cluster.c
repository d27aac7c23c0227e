/* CLUSTER, ASKING, READONLY, READWRITE: what a Redis Cluster client needs to find the leader of
 * each slot of its connection's keyspace. Who asks for the map is told MOVED from then on
 * (place.c). Changing the cluster is not done from here: those subcommands name the command to use.
 */
#include "model/kv/redis/scan.h"
#include "frontend/redis/commands/cluster_map.h"
#include "frontend/redis/place.h"
#include "frontend/redis/rights.h"

static bool is_off(struct call *call)
{
    if (routes_map(call->door->routes)) return false;
    resp_error(&call->w, "ERR This instance has cluster support disabled");
    return true;
}

void door_cluster_myid(struct call *call)
{
    char id[CLUSTER_ID_HEX + 1];

    if (is_off(call)) return;
    const struct core_node *n = core_node(routes_map(call->door->routes),
                                          (u32)call->door->config->self);
    if (!n) {
        resp_error(&call->w,
                   "NOTREADY this node is not in its copy of the cluster map yet; try again");
        return;
    }
    cluster_node_id(n, id);
    resp_bulk_text(&call->w, id);
}

void door_cluster_keyslot(struct call *call) { resp_integer(&call->w, store_slot(call->argv[2])); }

void door_asking(struct call *call)
{
    if (is_off(call)) return;
    call->client->settings.asking = true;
    resp_simple(&call->w, "OK");
}

void door_readonly(struct call *call)
{
    if (is_off(call)) return;
    call->client->settings.readonly = true;
    resp_simple(&call->w, "OK");
}

void door_readwrite(struct call *call)
{
    if (is_off(call)) return;
    call->client->settings.readonly = false;
    resp_simple(&call->w, "OK");
}

/* --- the keys of a slot: a SCAN from its first position on, as far as the slot goes --- */

enum { SLOT_STEP = 1000, NO_LIMIT = UINT32_MAX };

struct slot_keys { /* the keys, as RESP, are in the reply slot's `bytes` */
    u16 slot;
    u32 wanted, found;
};

static void ask_from(struct slot *s, u64 cursor)
{
    struct client *c = s->client;
    struct routes *r = c->door->routes;
    struct entry header = {.op = ENTRY_COMMAND,
                           .flags = c->keyspace->entry_flags & ENTRY_KNOWS_VIEW};
    const struct slot_keys *k = s->state;
    struct buf text = {0};
    struct partition *h = NULL;
    u64 part;

    if (routes_count(r, c->keyspace))
        h = routes_at(r, c->keyspace, routes_place_of_slot(r, c->keyspace, k->slot), &part);
    if (!h) {
        buf_printf(&text, "-%s\r\n", redis_absent_text);
        redis_slot_answer(s, buf_str(&text));
        buf_done(&text);
        return;
    }
    u32 step = k->wanted == NO_LIMIT ? SLOT_STEP : (u32)u64_min(SLOT_STEP, k->wanted - k->found);
    buf_printf(&text, "%llu%u", (unsigned long long)cursor, step);
    size_t split = 0;
    for (u64 left = cursor; split == 0 || left; left /= 10) split++;
    str words[] = {STR("SCAN"), str_from(buf_bytes(&text), split), STR("COUNT"),
                   str_from(buf_bytes(&text) + split, text.len - split)};
    struct rcbuf *scan = redis_command_entry(c->door, false, &header, c->settings.db, words, 4);
    scan = redis_rights_carry(c, redis_command_find(words[0]), scan);
    redis_slot_ask(s, h, GATEWAY_READ, redis_entry_for(c->door, rcbuf_str(scan), h->id));
    rcbuf_unref(scan);
    buf_done(&text);
}

/* Keep those of the slot; returns where to go on, 0 at the end of the slot or of the partition. */
static u64 take_keys(struct slot *s, str reply)
{
    struct slot_keys *k = s->state;
    u64 cursor = 0;
    str rest, whole, value;

    if (!redis_take_scan(reply, &cursor, &rest)) return 0;
    while (k->found < k->wanted && resp_take_bulk(&rest, &whole, &value)) {
        if (store_slot(value) != k->slot) continue;
        k->found++;
        if (k->wanted != NO_LIMIT) buf_append_str(&s->bytes, whole);
    }
    return cursor && kv_scan_slot(cursor) == k->slot && k->found < k->wanted ? cursor : 0;
}

static void finish_slot(struct slot *s, const struct gateway_reply *reply)
{
    const struct slot_keys *k = s->state;
    struct buf out = {0};
    struct resp_writer w = {&out, 2};

    if (reply->failed || reply->bytes.len < 4 || reply->bytes.at[0] != '*') {
        redis_slot_answer(s, reply->bytes);
        return;
    }
    u64 cursor = take_keys(s, reply->bytes);
    if (cursor && !s->client->gone) {
        ask_from(s, cursor);
        return;
    }
    if (k->wanted == NO_LIMIT) {
        resp_integer(&w, k->found);
    } else {
        resp_array(&w, k->found);
        buf_append_str(&out, buf_str(&s->bytes));
    }
    redis_slot_answer(s, buf_str(&out));
    buf_done(&out);
}

static void walk_slot(struct call *call, i64 slot, u32 wanted)
{
    struct client *c = call->client;

    if (call->in_exec) {
        resp_error(&call->w, "ERR this command is not allowed inside a transaction");
        return;
    }
    call->later = true;
    struct slot *s = redis_slot_push(c, call->request_bytes);
    s->finish = finish_slot;
    struct slot_keys *k = redis_slot_state(s, sizeof *k);
    k->slot = (u16)slot;
    k->wanted = wanted;
    redis_slot_hold(s);
    ask_from(s, (u64)slot << 48);
}

static bool has_slots(struct call *call)
{
    struct slot_map m;

    if (!cluster_map_begin(call, &m)) return false;
    cluster_map_done(&m);
    return true;
}

void door_cluster_countkeysinslot(struct call *call)
{
    i64 slot;

    if (!has_slots(call)) return;
    if (!str_to_i64(call->argv[2], &slot))
        resp_error(&call->w, "ERR value is not an integer or out of range");
    else if (slot < 0 || slot >= SLOTS)
        resp_error(&call->w, "ERR Invalid slot");
    else
        walk_slot(call, slot, NO_LIMIT);
}

void door_cluster_getkeysinslot(struct call *call)
{
    i64 slot, wanted;

    if (!has_slots(call)) return;
    if (!str_to_i64(call->argv[2], &slot) || !str_to_i64(call->argv[3], &wanted))
        resp_error(&call->w, "ERR value is not an integer or out of range");
    else if (slot < 0 || slot >= SLOTS || wanted < 0)
        resp_error(&call->w, "ERR Invalid slot or number of keys");
    else if (wanted == 0)
        resp_array(&call->w, 0);
    else
        walk_slot(call, slot, (u32)u64_min((u64)wanted, NO_LIMIT - 1));
}

/* --- what is done otherwise here --- */

static const struct {
    const char *name, *instead;
} instead_of[] = {
    {"meet", "start the new node with `quorate start --join HOST:PORT`"},
    {"forget", "use `quorate node remove`"},
    {"reset", "use `quorate node remove`, then start the node on an empty directory"},
    {"replicate",
     "the cluster places replicas automatically; to move one use `quorate group move`"},
    {"failover", "failover is automatic; to empty a node use `quorate node drain`"},
    {"addslots",
     "slots are assigned when a keyspace is created: `quorate ks create NAME partitions=hash:N`"},
    {"addslotsrange",
     "slots are assigned when a keyspace is created: `quorate ks create NAME partitions=hash:N`"},
    {"delslots", "slots always belong to a partition; to move one use `quorate group move`"},
    {"delslotsrange", "slots always belong to a partition; to move one use `quorate group move`"},
    {"flushslots", "slots always belong to a partition; to move one use `quorate group move`"},
    {"setslot", "partitions move as a whole, with `quorate group move`"},
    {"bumpepoch",
     "the cluster manages epochs automatically; to move a partition use `quorate group move`"},
    {"set-config-epoch",
     "the cluster manages epochs automatically; to move a partition use `quorate group move`"},
    {"saveconfig", "the cluster map is saved automatically; `quorate status` shows it"},
};

void door_cluster_otherwise(struct call *call)
{
    const char *name = strchr(call->command->name, '|') + 1;

    for (size_t i = 0; i < ARRAY_LEN(instead_of); i++)
        if (strcmp(instead_of[i].name, name) == 0)
            resp_errorf(&call->w, "ERR CLUSTER %.*s is not supported: %s",
                        (int)size_min(call->argv[1].len, 32), (const char *)call->argv[1].at,
                        instead_of[i].instead);
}
