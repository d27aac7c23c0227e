#include "verify/sim/swarm/keyspaces.h"

#include "verify/sim/faults.h"
#include "verify/sim/swarm/regions.h"
#include "verify/sim/swarm/swarm.h"

#include <stdio.h>

/* Settings as `ks create` takes them. A value may list alternatives, separated by `|`. */
static const char *const settings_of_kind[FEATURE_KINDS] = {
    [FEATURE_HASH] = "partitions=hash:2|hash:3|hash:5",
    [FEATURE_RANGE] = "partitions=range",
    [FEATURE_MEMORY] = "partitions=hash:2|range durability=memory",
    [FEATURE_HISTORY] = "partitions=hash:2|hash:4|range history=1s|20s",
    [FEATURE_CACHE] = ("partitions=hash:1|hash:3|range maxmemory=24kb|64kb "
                       "policy=volatile-lru|volatile-lfu|volatile-random|volatile-ttl"),
    [FEATURE_EVENTUAL] = "partitions=hash:1|hash:3 consistency=eventual read=1|2 sloppy=on|off",
    [FEATURE_CAUSAL] = "partitions=hash:1 consistency=causal read=1|2",
    [FEATURE_REGISTERS] = "partitions=hash:1|hash:3 leader=none",
    [FEATURE_LEDGER] = "consistency=byzantine f=1",
};

/* Changes, and the kinds of keyspaces that get them. The default keyspace never becomes a cache. */
static const struct {
    const char *setting;
    feature_set kinds;
} changes[] = {
    {"replicas=3|5", KINDS_RAFT | FEATURE_BIT(FEATURE_CACHE)},
    {"notify=KEA|Ex", KINDS_RAFT | FEATURE_BIT(FEATURE_CACHE)},
    {"level=lease|quorum", KINDS_RAFT | FEATURE_BIT(FEATURE_CACHE)},
    {"value-bytes-max=1000000|16000000", KINDS_LINEARIZABLE | KINDS_EVENTUAL},
    {"max-requests=0|30|300", KINDS_LINEARIZABLE | KINDS_EVENTUAL},
    {"disk-quota=0|2kb|1mb", KINDS_LINEARIZABLE | KINDS_EVENTUAL},
    {"weight=1|100|1000", KINDS_LINEARIZABLE | KINDS_EVENTUAL},
    {"priority=high|normal", KINDS_LINEARIZABLE | KINDS_EVENTUAL},
    {"history=1s|5s|20s", FEATURE_BIT(FEATURE_HISTORY)},
    {"history-bytes=1mb|64mb", FEATURE_BIT(FEATURE_HISTORY)},
    {"maxmemory=24kb|48kb|1mb", FEATURE_BIT(FEATURE_CACHE)},
    {"policy=volatile-lru|volatile-ttl", FEATURE_BIT(FEATURE_CACHE)},
    {"samples=1|5|64", FEATURE_BIT(FEATURE_CACHE)},
};

static str any_alternative(struct prng *p, const char *text, size_t len)
{
    str chosen = {0};
    u64 seen = 0;

    for (const char *end = text + len; text < end; text++) {
        size_t bytes = strcspn(text, "| ");
        if (chance_one_in(p, ++seen)) chosen = str_from(text, bytes);
        text += bytes;
    }
    return chosen;
}

static void add_settings(struct prng *p, struct core_command *cmd, const char *text)
{
    while (*text) {
        size_t name = strcspn(text, "="), all = strcspn(text, " ");
        cmd->rows[cmd->row_count++] = (struct core_setting_row){
            .name = str_from(text, name),
            .value = any_alternative(p, text + name + 1, all - name - 1)};
        text += all + (text[all] == ' ');
    }
}

static bool can_create(const struct core *map, enum feature kind)
{
    u32 count, up = 0;
    const struct core_node *const *nodes = core_nodes(map, &count);
    bool is_of_level_1 = kind == FEATURE_HASH || kind == FEATURE_RANGE || kind == FEATURE_MEMORY;

    for (u32 i = 0; i < count; i++) up += nodes[i]->state == CORE_UP;
    return (is_of_level_1 || core_cluster(map)->version >= 2) &&
           up >= (kind == FEATURE_LEDGER ? 4 : 3);
}

static void create(struct churn *c, const struct core *map, enum feature kind)
{
    struct prng *p = world_chance(c->world, CHANCE_MEMBERS);
    char name[32];

    (void)snprintf(name, sizeof name, "%s%u", feature_name(kind), c->made++);
    struct core_command cmd = {.op = CORE_KS_CREATE, .name = str_of(name)};
    add_settings(p, &cmd, settings_of_kind[kind]);
    bool is_drill = c->world->options->drill; /* each keyspace must serve without any one node */
    if (FEATURE_BIT(kind) & KINDS_EVENTUAL && is_drill)
        add_settings(p, &cmd, "write=2");
    else if (FEATURE_BIT(kind) & KINDS_EVENTUAL)
        add_settings(p, &cmd, faults_lose_disks(c->world) ? "write=2|3" : "write=1|2|3");
    if (core_cluster(map)->version >= 3 && !is_drill && chance_one_in(p, 4))
        add_settings(p, &cmd, "max-requests=10|100");
    regions_add_settings(c, map, kind, &cmd);
    for (u32 i = 0; i < cmd.row_count; i++)
        world_say(c->world, NULL, "%s: %.*s=%.*s", name, STR_ARG(cmd.rows[i].name),
                  STR_ARG(cmd.rows[i].value));
    churn_ask(c, &cmd, name, kind);
}

bool swarm_create_keyspace(struct churn *c, const struct core *map)
{
    struct world *w = c->world;
    struct prng *p = world_chance(w, CHANCE_MEMBERS);
    u32 first = (u32)prng_below(p, FEATURE_KINDS);

    if (c->lost_count > 1) return false; /* a new partition could have its quorum on lost nodes */
    for (u32 i = 0; i < FEATURE_KINDS; i++) {
        enum feature kind = (enum feature)((first + i) % FEATURE_KINDS);
        if (!swarm_has(w, kind) || !can_create(map, kind)) continue;
        if (churn_keyspace_of(w, p, FEATURE_BIT(kind))) continue;
        create(c, map, kind);
        return true;
    }
    return false;
}

void swarm_alter_keyspace(struct churn *c)
{
    struct prng *p = world_chance(c->world, CHANCE_MEMBERS);
    u64 row = prng_below(p, ARRAY_LEN(changes));
    u32 id = churn_keyspace_of(c->world, p, changes[row].kinds);

    if (changes[row].kinds & KINDS_RAFT && chance_one_in(p, 2)) id = CORE_KEYSPACE_DEFAULT;
    if (!id) return;
    struct core_command cmd = {.op = CORE_KS_SET, .keyspace = id};
    add_settings(p, &cmd, changes[row].setting);
    churn_ask(c, &cmd, changes[row].setting, id);
}

bool swarm_remove_quota(struct churn *c, const struct core *map)
{
    u32 count;
    const struct core_keyspace *const *all = core_keyspaces(map, &count);

    for (u32 i = 0; i < count; i++) {
        bool has_disk_quota = all[i]->settings[CORE_DISK_QUOTA];
        if (!all[i]->settings[CORE_MAX_REQUESTS] && !has_disk_quota) continue;
        if (all[i]->texts[CORE_RETAIN_FOR].len) continue; /* it needs its quota, which is large */
        const struct core_command cmd = {
            .op = CORE_KS_SET,
            .keyspace = all[i]->id,
            .row_count = 1,
            .rows = {{str_of(has_disk_quota ? "disk-quota" : "max-requests"), STR("0")}}};
        churn_ask(c, &cmd, "remove the quota of keyspace", all[i]->id);
        return true;
    }
    return false;
}
