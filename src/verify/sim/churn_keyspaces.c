/* The operator's keyspaces: made and dropped, their partitions split and merged. */
#include "base/mem.h"
#include "model/core/hidden.h"
#include "verify/sim/churn_internal.h"
#include "verify/sim/client.h"
#include "verify/sim/faults.h"
#include "verify/sim/reserved_keyspaces.h"

#include <stdio.h>

#define MERGE_TRIES 16

bool churn_drops(const struct world *w, u32 keyspace)
{
    return keyspace < KEYSPACES_MAX && w->churn->drops[keyspace];
}

bool churn_has_deleted(const struct world *w, u32 keyspace)
{
    if (!churn_drops(w, keyspace)) return false;
    const struct core *map = churn_map(w);
    return !w->churn->undrops[keyspace] || !map || core_is_gone_for_clients(map, keyspace);
}

u32 churn_keyspace_of(const struct world *w, struct prng *p, feature_set kinds)
{
    const struct core *map = churn_map(w);
    u32 count = 0, made[KEYSPACES_MAX], fit = 0;
    const struct core_keyspace *const *all = map ? core_keyspaces(map, &count) : NULL;

    for (u32 i = 0; i < count && fit < KEYSPACES_MAX; i++)
        if (all[i]->id >= CORE_KEYSPACE_FIRST && !churn_drops(w, all[i]->id) &&
            all[i]->settings[CORE_MODEL] == CORE_MODEL_REDIS &&
            !reserved_keyspaces_include(all[i]) &&
            (!kinds || kinds & FEATURE_BIT(feature_of_keyspace(all[i]))))
            made[fit++] = all[i]->id;
    return fit ? made[prng_below(p, fit)] : 0;
}

u32 churn_keyspace(const struct world *w, struct prng *p) { return churn_keyspace_of(w, p, 0); }

bool churn_has_no_leader(const struct world *w, str key)
{
    const struct core *map = churn_map(w);
    u32 db = client_db_of_key(key);
    const struct core_keyspace *k = map && db ? core_keyspace(map, db) : NULL;
    return k && core_engine_traits(k)->agrees_per_key;
}

u32 churn_keyspaces_made(const struct core *map)
{
    u32 count, made = 0;
    const struct core_keyspace *const *all = core_keyspaces(map, &count);

    for (u32 i = 0; i < count; i++)
        made += !all[i]->hidden && core_keyspace_model(all[i])->serves_redis &&
                !reserved_keyspaces_include(all[i]);
    return made - 2; /* the core's and the default one */
}

/* Only keys that expire may go, and no history has any of those: workload/spread.c writes them. */
static void limit_memory(struct churn *c, struct core_command *cmd, char bytes[16])
{
    static const char *const policies[] = {"volatile-lru", "volatile-lfu", "volatile-random",
                                           "volatile-ttl"};
    struct prng *p = world_chance(c->world, CHANCE_MEMBERS);
    const struct core *map = churn_map(c->world);

    if (c->world->options->transactions) return; /* they would mostly be refused */
    if (!map || core_cluster(map)->version < 2 || chance_one_in(p, 3)) return;
    snprintf(bytes, 16, "%llukb", (unsigned long long)prng_between(p, 24, 64));
    cmd->rows[cmd->row_count++] = (struct core_setting_row){.name = STR("maxmemory"),
                                                            .value = str_of(bytes)};
    cmd->rows[cmd->row_count++] = (struct core_setting_row){
        .name = STR("policy"), .value = str_of(policies[prng_below(p, ARRAY_LEN(policies))])};
}

/* The only one, unless its making was lost. False: it is there. */
bool churn_make_eventual(struct churn *c, const struct core *map)
{
    struct prng *p = world_chance(c->world, CHANCE_MEMBERS);
    struct core_command cmd = {.op = CORE_KS_CREATE, .name = STR("carts"), .row_count = 5};
    char partitions[16], reads[4], writes[4];
    bool loses = faults_lose_disks(c->world); /* then one disk is not enough */

    if (!c->world->options->eventual || churn_keyspaces_made(map)) return false;
    snprintf(partitions, sizeof partitions, "hash:%u", 1 + (u32)prng_below(p, 3));
    u32 agree = 1 + (u32)prng_below(p, 2), have = loses ? 2 : 1 + (u32)prng_below(p, 2);
    if (chance_one_in(p, 4)) agree = 1, have = 3; /* any replica has all */
    snprintf(reads, sizeof reads, "%u", agree);
    snprintf(writes, sizeof writes, "%u", have);
    bool is_causal = chance_one_in(p, 3);
    if (is_causal) snprintf(partitions, sizeof partitions, "hash:1");
    cmd.rows[0] = (struct core_setting_row){.name = STR("consistency"),
                                            .value = is_causal ? STR("causal") : STR("eventual")};
    cmd.rows[1] = (struct core_setting_row){.name = STR("partitions"), .value = str_of(partitions)};
    bool is_sloppy = !is_causal && chance_one_in(p, 2);
    cmd.rows[4] = (struct core_setting_row){.name = STR("sloppy"),
                                            .value = is_sloppy ? STR("on") : STR("off")};
    cmd.rows[2] = (struct core_setting_row){.name = STR("read"), .value = str_of(reads)};
    cmd.rows[3] = (struct core_setting_row){.name = STR("write"), .value = str_of(writes)};
    churn_ask(c, &cmd, "make a keyspace that always takes writes; each on disks:", have);
    return true;
}

/* Then transactions are all that keeps an order over partitions. */
bool churn_unbind_clocks(struct churn *c, const struct core *map)
{
    struct core_command cmd = {.op = CORE_SETTINGS,
                               .row_count = 1,
                               .rows = {{.name = STR("clock-bound"), .value = STR("0")}}};

    if (faults_clocks_are_bound(c->world) || !core_cluster(map)->settings[CORE_CLOCK_BOUND])
        return false;
    churn_ask(c, &cmd, "clock-bound", 0);
    return true;
}

/* Transactions over partitions need some all the time. False: they are there. */
bool churn_make_partitions(struct churn *c, const struct core *map)
{
    struct prng *p = world_chance(c->world, CHANCE_MEMBERS);
    struct core_command cmd = {.op = CORE_KS_CREATE,
                               .flags = CORE_ACCEPT_RISK,
                               .row_count = 1}; /* there may be two nodes */
    char name[16], partitions[16];

    if (!c->world->options->transactions || churn_keyspaces_made(map)) return false;
    if (churn_unbind_clocks(c, map)) return true;
    snprintf(name, sizeof name, "k%u", c->made++);
    snprintf(partitions, sizeof partitions, "hash:%u", 3 + (u32)prng_below(p, 6));
    cmd.name = str_of(name);
    cmd.rows[0] = (struct core_setting_row){.name = STR("partitions"), .value = str_of(partitions)};
    if (c->world->options->past)
        cmd.rows[cmd.row_count++] = (struct core_setting_row){
            .name = STR("history"), .value = chance_one_in(p, 2) ? STR("1s") : STR("20s")};
    churn_ask(c, &cmd, "make a keyspace", c->made - 1);
    return true;
}

/* count 0: cut by key ranges. */
void churn_make_one(struct churn *c, u32 count)
{
    struct core_command cmd = {.op = CORE_KS_CREATE,
                               .row_count = c->world->options->memory ? 2 : 1};
    char name[16], partitions[16], bytes[16];

    snprintf(name, sizeof name, "k%u", c->made++);
    snprintf(partitions, sizeof partitions, count ? "hash:%u" : "range", count);
    cmd.name = str_of(name);
    cmd.rows[0] = (struct core_setting_row){.name = STR("partitions"), .value = str_of(partitions)};
    cmd.rows[1] = (struct core_setting_row){.name = STR("durability"), .value = STR("memory")};
    limit_memory(c, &cmd, bytes);
    churn_ask(c, &cmd, "make a keyspace", c->made - 1);
}

void churn_drop_one(struct churn *c, const struct core *map)
{
    u32 id = churn_keyspace(c->world, world_chance(c->world, CHANCE_MEMBERS));
    const struct core_keyspace *k = id ? core_keyspace(map, id) : NULL;

    if (!k) return;
    struct core_command cmd = {.op = CORE_KS_DROP, .keyspace = id, .name = core_str(&k->name)};
    if (id < KEYSPACES_MAX) c->drops[id] = true;
    churn_ask(c, &cmd, "drop keyspace", id);
}

/* Of the operator's own keyspaces. */
static const struct core_keyspace *find_dropped(const struct core *map)
{
    u32 count;
    const struct core_keyspace *const *all = core_keyspaces(map, &count);

    for (u32 i = 0; i < count && all[i]->id < KEYSPACES_MAX; i++) {
        struct core_keyspace visible = *all[i];
        visible.name = visible.public_name;
        if (visible.hidden == CORE_DROPPED && visible.settings[CORE_MODEL] == CORE_MODEL_REDIS &&
            !reserved_keyspaces_include(&visible))
            return all[i];
    }
    return NULL;
}

bool churn_undrop(struct churn *c, const struct core *map)
{
    const struct core_keyspace *k = find_dropped(map);

    if (!k || !chance_one_in(world_chance(c->world, CHANCE_MEMBERS), 3)) return false;
    struct core_command cmd = {.op = CORE_HIDDEN, .kind = CORE_HIDDEN_UNDROP, .keyspace = k->id};
    c->undrops[k->id] = true;
    churn_ask(c, &cmd, "undrop keyspace", k->id);
    return true;
}

void churn_drop_or_set_keep(struct churn *c, const struct core *map)
{
    struct prng *p = world_chance(c->world, CHANCE_MEMBERS);
    const struct core_cluster *cluster = core_cluster(map);

    if (cluster->version >= CORE_HIDDEN_LEVEL && !cluster->settings[CORE_DROP] &&
        chance_one_in(p, 2)) {
        struct core_command keep = {
            .op = CORE_SETTINGS,
            .row_count = 2,
            .rows = {{STR("drop"), STR("keep")}, {STR("drop-grace"), STR("8")}}};
        churn_ask(c, &keep, "drop=keep, with drop-grace", 8);
    } else {
        churn_drop_one(c, map);
    }
}

static const struct core_part *any_made_part(struct churn *c, const struct core *map)
{
    struct prng *p = world_chance(c->world, CHANCE_MEMBERS);
    u32 id = churn_keyspace(c->world, p);
    if (c->world->swarm && (!id || chance_one_in(p, 3))) id = CORE_KEYSPACE_DEFAULT;
    const struct core_keyspace *k = id ? core_keyspace(map, id) : NULL;

    return k && k->part_count ? k->parts[prng_below(p, k->part_count)] : NULL;
}

void churn_split_at(struct churn *c, const struct core_part *p, u16 slot, str key)
{
    struct core_command cmd = {.op = CORE_PART_BEGIN,
                               .kind = CORE_OP_SPLIT,
                               .part = p->id,
                               .epoch = p->epoch,
                               .slot = slot,
                               .key = key};
    churn_ask(c, &cmd, "split partition", p->id);
}

static const struct core_part *right_of(const struct core *map, const struct core_part *p)
{
    const struct core_keyspace *k = core_keyspace(map, p->keyspace);

    for (u32 i = 0; k && i + 1 < k->part_count; i++)
        if (k->parts[i] == p) return k->parts[i + 1];
    return NULL;
}

void churn_merge_from(struct churn *c, const struct core *map, const struct core_part *p)
{
    const struct core_part *right = right_of(map, p);

    if (!right) return;
    struct core_command cmd = {.op = CORE_PART_BEGIN,
                               .kind = CORE_OP_MERGE,
                               .part = p->id,
                               .epoch = p->epoch,
                               .other = right->id};
    churn_ask(c, &cmd, "merge partition", p->id);
}

void churn_split_any(struct churn *c, const struct core *map)
{
    const struct core_part *p = any_made_part(c, map);

    if (!p || (!p->is_range && p->slot_first == p->slot_last)) return;
    struct prng *chance = world_chance(c->world, CHANCE_MEMBERS);
    if (!p->is_range) {
        churn_split_at(c, p, (u16)prng_between(chance, p->slot_first + 1u, p->slot_last), STR(""));
        return;
    }
    char key[24]; /* as workload/spread.c names them */
    snprintf(key, sizeof key, "k%u:%u", p->keyspace, (u32)prng_below(chance, 24));
    bool is_inside = str_compare(p->from, str_of(key)) < 0 &&
                     (!p->to.len || str_compare(str_of(key), p->to) < 0);
    if (is_inside) churn_split_at(c, p, 0, str_of(key));
}

static bool is_on(const struct core_part *p, u32 node)
{
    bool found = false;
    for (u32 i = 0; i < p->member_count; i++) found |= p->members[i].node == node;
    return found;
}

static bool may_be_merged(const struct core *map, const struct core_part *left)
{
    const struct core_part *right = right_of(map, left);
    bool well = right && right->member_count == left->member_count;

    if (right && core_parts_share_voters(left, right)) return true;
    for (u32 i = 0; well && i < left->member_count; i++) well = is_on(right, left->members[i].node);
    return well;
}

/* Mostly two that are on the same nodes; others are refused. */
void churn_merge_any(struct churn *c, const struct core *map)
{
    const struct core_part *p = any_made_part(c, map);

    for (u32 i = 0; i < MERGE_TRIES && p && !may_be_merged(map, p); i++) p = any_made_part(c, map);
    if (p) churn_merge_from(c, map, p);
}
