/* Keyspaces: created with their partitions placed at once, changed by settings, dropped whole. */
#include "model/core/buckets.h"
#include "model/core/core_internal.h"
#include "model/core/flows.h"
#include "model/core/sketch.h"

#define NAME_BYTES_MAX_LEVEL_2 63
#define KEYSPACES_MAX_LEVEL_2  1000

u32 core_keyspaces_max(const struct core *c)
{
    return c->cluster.version >= 3 ? CORE_KEYSPACES_MAX : KEYSPACES_MAX_LEVEL_2;
}

const struct core_model *core_keyspace_model(const struct core_keyspace *k)
{
    return core_model_at(k->settings[CORE_MODEL]);
}

bool core_keyspace_can_split(const struct core_keyspace *k)
{
    if (k->settings[CORE_RESIDENCY] && !k->settings[CORE_PARTITIONS])
        return false; /* the boundary would be a key name in every node's map */
    return core_engine_traits(k)->can_split && core_keyspace_model(k)->can_split;
}

static u64 take_part_id(struct core_cluster *c, const struct core_keyspace *k)
{
    if (k->settings[CORE_MODEL] != CORE_MODEL_TOPIC || c->version < 4 || MUTANT(topics_use_up_partition_ids)) return c->next_part++;
    c->next_topic_part = core_next_topic_part(c);
    return c->next_topic_part++;
}

struct core_part *core_make_part(struct core *c, const struct core_keyspace *k,
                                 struct core_node *const *nodes, u32 count)
{
    struct core_part *p = mem_zalloc(sizeof *p);

    assert(count > 0);
    p->id = take_part_id(&c->cluster, k);
    p->keyspace = k->id;
    p->next_replica = 1;
    p->is_chunk_group = k->settings[CORE_MODEL] == CORE_MODEL_POOL;
    for (u32 i = 0; i < count; i++)
        p->members[i] = (struct core_member){.replica = p->next_replica++,
                                             .node = nodes[i]->id,
                                             .incarnation = nodes[i]->incarnation,
                                             .role = CORE_VOTER,
                                             .position = p->is_chunk_group ? (u8)i : 0};
    p->member_count = count;
    return p;
}

/* Returns whether any of them changed. */
static bool set_texts(struct core_keyspace *k, const str texts[CORE_TEXT_SETTINGS])
{
    bool changed = false;

    for (u32 s = 0; s < CORE_TEXT_SETTINGS; s++) {
        if (str_equal(k->texts[s], texts[s])) continue;
        str_free(&k->texts[s]);
        k->texts[s] = str_copy(texts[s]);
        changed = true;
    }
    return changed;
}

struct core_keyspace *core_make_keyspace(struct core_call *call, str name,
                                         const u64 settings[CORE_KEYSPACE_SETTINGS],
                                         const str texts[CORE_TEXT_SETTINGS])
{
    struct core *c = call->core;
    struct core_keyspace *k = mem_zalloc(sizeof *k);
    u32 count = (u32)settings[CORE_PARTITIONS];

    k->id = c->cluster.next_keyspace++;
    k->name.len = (u8)name.len;
    mem_copy(k->name.bytes, name.at, name.len);
    memcpy(k->settings, settings, sizeof k->settings);
    set_texts(k, texts);
    k->accepted_risk = call->cmd->op != CORE_FOUND && (call->cmd->flags & CORE_ACCEPT_RISK);
    if (core_is_bucket(k)) k->created_us = c->time_us;
    if (settings[CORE_MODEL] == CORE_MODEL_POOL) k->name_key = call->cmd->uuid;
    core_add_keyspace(c, k);
    core_save_keyspace(call, k);
    struct core_placer *placer = core_placer_new(call, k);
    for (u32 i = 0; i < (count ? count : 1); i++) {
        struct core_node *nodes[CORE_CHUNK_MEMBERS_MAX];
        u32 placed = core_placer_next(placer, (u32)k->settings[CORE_REPLICAS], nodes);
        struct core_part *p = core_make_part(c, k, nodes, placed);
        p->is_range = count == 0;
        if (count) {
            p->slot_first = (u16)((u64)i * SLOTS / count);
            p->slot_last = (u16)((u64)(i + 1) * SLOTS / count - 1);
        }
        core_add_part(c, p);
        core_save_part(call, p);
    }
    core_placer_free(placer);
    return k;
}

bool core_keyspace_name_is_valid(str name)
{
    if (name.len == 0 || name.len > CORE_NAME_BYTES_MAX) return false;
    for (size_t i = 0; i < name.len; i++) {
        u8 ch = name.at[i];
        bool good = (ch >= 'a' && ch <= 'z') || (ch >= 'A' && ch <= 'Z') ||
                    (ch >= '0' && ch <= '9') || ch == '_' || ch == '-' || ch == '.';
        if (!good) return false;
    }
    return true;
}

/* What keyspaces cannot have where each key is agreed on by itself. */
static bool registers_fit(struct core_call *call, const u64 s[CORE_KEYSPACE_SETTINGS])
{
    if (s[CORE_CONSISTENCY] != CORE_LINEARIZABLE)
        core_refuse(
            call, CORE_INVALID,
            CORE_WORDING(
                call,
                "leader=none goes with consistency=linearizable: others have no leader anyway",
                "leader=none requires consistency=linearizable; the other kinds of keyspace never "
                "have a leader"));
    else if (!s[CORE_PARTITIONS])
        core_refuse(call, CORE_INVALID,
                    CORE_WORDING(call,
                                 "partitions=range is for walks over keys, and leader=none has "
                                 "none: use partitions=hash:N",
                                 "partitions=range serves range scans, which leader=none does not "
                                 "support: use partitions=hash:N"));
    else if (s[CORE_DURABILITY] || s[CORE_MAXMEMORY] || s[CORE_NOTIFY] || s[CORE_FENCE] || s[CORE_HISTORY])
        core_refuse(call, CORE_INVALID,
                    CORE_WORDING(call,
                                 "durability=memory, maxmemory, notify, require-fence and history "
                                 "need one log of all writes: not with leader=none",
                                 "durability=memory, maxmemory, notify, require-fence and history "
                                 "cannot be combined with leader=none"));
    return call->status == CORE_OK;
}

/* A ledger is one partition of exactly 3f + 1 replicas, and has one way to be read and written. */
static bool ledger_fits(struct core_call *call, const u64 s[CORE_KEYSPACE_SETTINGS])
{
    if (s[CORE_PARTITIONS] != 1)
        core_refuse(call, CORE_INVALID,
                    CORE_WORDING(call, "a ledger has one order of everything: partitions=hash:1",
                                 "a ledger has exactly one partition: use partitions=hash:1"));
    else if (s[CORE_REPLICAS] != 3 * s[CORE_F] + 1)
        core_refuse(
            call, CORE_INVALID,
            CORE_WORDING(call, "a ledger keeps the members that it is made with",
                         "a ledger always has 3f + 1 replicas, fixed when the ledger is created"));
    else if (core_nodes_up(call->core) < s[CORE_REPLICAS])
        core_refuse(call, CORE_UNSAFE, "consistency=byzantine f=%llu needs %llu nodes, and %u are up", (unsigned long long)s[CORE_F],
                    (unsigned long long)s[CORE_REPLICAS], core_nodes_up(call->core));
    else if (s[CORE_READ] || s[CORE_WRITE] || s[CORE_CONFLICT] || s[CORE_SLOPPY] || s[CORE_DURABILITY] || s[CORE_MAXMEMORY] || s[CORE_NOTIFY] || s[CORE_FENCE])
        core_refuse(call, CORE_INVALID,
                    CORE_WORDING(call, "of a ledger's settings only f= and history= can be chosen",
                                 "a ledger accepts only the settings f= and history="));
    return call->status == CORE_OK;
}

static bool subjects_fit(struct core_call *call, const u64 s[CORE_KEYSPACE_SETTINGS])
{
    if (s[CORE_CONSISTENCY] != CORE_LINEARIZABLE || s[CORE_LEADER] != CORE_LED || !s[CORE_PARTITIONS])
        core_refuse(call, CORE_INVALID,
                    "subjects=hashtag needs a linearizable keyspace with a leader and partitions=hash:N, "
                    "so that one log entry erases a subject");
    else if (s[CORE_DURABILITY])
        core_refuse(call, CORE_INVALID,
                    "subjects=hashtag needs durability=disk, or a power cut could undo an erasure");
    return call->status == CORE_OK;
}

/* What an eventual keyspace cannot have, and what it alone has. */
static bool consistency_fits(struct core_call *call, const u64 s[CORE_KEYSPACE_SETTINGS])
{
    if (s[CORE_MODEL] == CORE_MODEL_BUCKET) return core_bucket_settings_fit(call, s);
    if (s[CORE_SUBJECTS] && !subjects_fit(call, s)) return false;
    if (s[CORE_LEADER] == CORE_LEADERLESS && !registers_fit(call, s)) return false;
    if (core_stream_nodes(s) && (s[CORE_LEADER] == CORE_LEADERLESS || s[CORE_CONSISTENCY] != CORE_LINEARIZABLE)) {
        core_refuse(call, CORE_INVALID, "stream-node-max-entries and stream-node-max-bytes need a linearizable keyspace with a leader");
        return false;
    }
    if (s[CORE_CONTRACTS] && s[CORE_CONSISTENCY] != CORE_BYZANTINE) {
        core_refuse(call, CORE_INVALID, "contracts=only requires consistency=byzantine");
        return false;
    }
    if (s[CORE_F] && s[CORE_CONSISTENCY] != CORE_BYZANTINE) {
        core_refuse(
            call, CORE_INVALID,
            CORE_WORDING(call,
                         "f= is of keyspaces with consistency=byzantine: in others no replica lies",
                         "f= requires consistency=byzantine"));
        return false;
    }
    if (s[CORE_CONSISTENCY] == CORE_LINEARIZABLE) {
        if (s[CORE_READ] || s[CORE_WRITE] || s[CORE_CONFLICT] || s[CORE_SLOPPY])
            core_refuse(
                call, CORE_INVALID,
                CORE_WORDING(call,
                             "read=, write=, conflict= and sloppy= are of keyspaces with "
                             "consistency=eventual: here a majority has each write",
                             "read=, write=, conflict= and sloppy= require consistency=eventual"));
    } else if (call->core->cluster.version < 2) {
        core_refuse(call, CORE_VERSION, "another consistency than linearizable needs level 2 and the cluster works at %u: when all nodes know that, quorate version raise",
                    call->core->cluster.version);
    } else if (s[CORE_CONSISTENCY] == CORE_BYZANTINE) {
        return ledger_fits(call, s);
    } else if (!s[CORE_PARTITIONS]) {
        core_refuse(
            call, CORE_INVALID,
            CORE_WORDING(
                call,
                "partitions=range needs one order of keys: an eventual keyspace has "
                "partitions=hash:N",
                "an eventual keyspace does not support partitions=range: use partitions=hash:N"));
    } else if (s[CORE_CONSISTENCY] == CORE_CAUSAL && s[CORE_PARTITIONS] != 1) {
        core_refuse(
            call, CORE_INVALID,
            CORE_WORDING(call,
                         "consistency=causal needs one order of causes, which partitions do not "
                         "share: partitions=hash:1",
                         "consistency=causal requires a single partition: use partitions=hash:1"));
    } else if (s[CORE_CONSISTENCY] == CORE_CAUSAL && s[CORE_SLOPPY]) {
        core_refuse(call, CORE_INVALID,
                    CORE_WORDING(call,
                                 "sloppy=on needs consistency=eventual: who stands in for others "
                                 "has not seen the causes of what it is told",
                                 "sloppy=on requires consistency=eventual, because hinted handoff "
                                 "cannot preserve causal order"));
    } else if (s[CORE_READ] > s[CORE_REPLICAS] || s[CORE_WRITE] > s[CORE_REPLICAS]) {
        core_refuse(
            call, CORE_INVALID,
            CORE_WORDING(
                call, "read=%llu write=%llu need as many replicas, and there are %llu",
                "read=%llu and write=%llu must not exceed the number of replicas, which is %llu"),
            (unsigned long long)s[CORE_READ], (unsigned long long)s[CORE_WRITE],
            (unsigned long long)s[CORE_REPLICAS]);
    } else if (s[CORE_DURABILITY] || s[CORE_MAXMEMORY] || s[CORE_NOTIFY] || s[CORE_FENCE] || s[CORE_HISTORY]) {
        core_refuse(call, CORE_INVALID,
                    CORE_WORDING(call,
                                 "durability=memory, maxmemory, notify and history need one log of "
                                 "all writes: not with consistency=eventual",
                                 "durability=memory, maxmemory, notify and history cannot be "
                                 "combined with consistency=eventual"));
    }
    return call->status == CORE_OK;
}

/* Can so many replicas be kept, and are they worth their price? */
static bool replicas_are_good(struct core_call *call, const u64 settings[CORE_KEYSPACE_SETTINGS])
{
    u64 replicas = settings[CORE_REPLICAS];
    bool votes = settings[CORE_CONSISTENCY] == CORE_LINEARIZABLE; /* then an even number costs one for nothing */
    u32 up = core_nodes_up(call->core);

    if (replicas > up && !(call->cmd->flags & CORE_ACCEPT_RISK))
        core_refuse(
            call, CORE_UNSAFE,
            CORE_WORDING(
                call,
                "replicas=%llu needs as many nodes and %u %s up: join %llu more, or ask for "
                "replicas=%u, or accept the risk (--accept-risk: replicas follow when nodes do)",
                "replicas=%llu needs as many nodes and %u %s up: join %llu more, use replicas=%u, "
                "or pass --accept-risk to add the missing replicas when nodes join"),
            (unsigned long long)replicas, up, up == 1 ? "is" : "are",
            (unsigned long long)(replicas - up), up ? (up - 1) | 1 : 1);
    else if (votes && replicas % 2 == 0 && !(call->cmd->flags & CORE_ACCEPT_RISK))
        core_refuse(
            call, CORE_UNSAFE,
            CORE_WORDING(call,
                         "replicas=%llu survives the loss of %llu, no more than %llu do, and costs "
                         "one more: use an odd number, or accept the price (--accept-risk)",
                         "replicas=%llu tolerates the loss of %llu, the same as replicas=%llu: use "
                         "an odd number, or pass --accept-risk"),
            (unsigned long long)replicas, (unsigned long long)(replicas / 2 - 1),
            (unsigned long long)(replicas - 1));
    else if (up == 0)
        core_refuse(call, CORE_UNSAFE, "no node is up: undrain one, or join one");
    return call->status == CORE_OK;
}

/* Programs of level 2 accept the command, so below level 3 this one does too. */
bool core_check_part_ids(struct core_call *call, u64 count)
{
    const struct core *c = call->core;

    if (c->cluster.version < 3 || c->cluster.next_part + count <= CORE_PART_IDS_END) return true;
    core_refuse(call, CORE_LIMIT,
                "a cluster creates at most %d partitions in its life (limit=cluster.group-ids), "
                "and this one has created %llu: restore a backup into a new cluster",
                CORE_PART_IDS_END - 1, (unsigned long long)c->cluster.next_part - 1);
    return false;
}

bool core_has_room_for(struct core_call *call, u64 parts)
{
    const struct core *c = call->core;

    if (c->keyspace_count >= core_keyspaces_max(c) || c->part_count + parts > CORE_PARTS_MAX) {
        core_refuse(
            call, CORE_LIMIT,
            "a cluster has at most %u keyspaces and %d partitions, and there are %u and %u: "
            "drop some, or cut this one into fewer",
            core_keyspaces_max(c), CORE_PARTS_MAX, c->keyspace_count, c->part_count);
        return false;
    }
    return core_check_part_ids(call, parts);
}

void core_derive_settings(u64 settings[CORE_KEYSPACE_SETTINGS])
{
    if (settings[CORE_CONSISTENCY] == CORE_CAUSAL && !settings[CORE_READ]) settings[CORE_READ] = 1; /* any replica shows what belongs together */
    if (settings[CORE_CONSISTENCY] == CORE_BYZANTINE) {
        if (!settings[CORE_F]) settings[CORE_F] = 1;
        settings[CORE_REPLICAS] = 3 * settings[CORE_F] + 1;
    }
}

void core_do_ks_create(struct core_call *call)
{
    struct core *c = call->core;
    str name = call->cmd->name;
    u64 settings[CORE_KEYSPACE_SETTINGS];
    str texts[CORE_TEXT_SETTINGS] = {0};
    const struct core_keyspace *there = core_keyspace_named(c, name);

    if (!core_keyspace_name_is_valid(name)) {
        core_refuse(call, CORE_INVALID,
                    "a keyspace's name is 1 to %d letters, digits, '_', '-' and '.'",
                    CORE_WORDING(call, NAME_BYTES_MAX_LEVEL_2, CORE_NAME_BYTES_MAX));
        return;
    }
    if (name.len > NAME_BYTES_MAX_LEVEL_2 && c->cluster.version < 3) {
        core_refuse(call, CORE_VERSION,
                    "a name of more than %d bytes needs level 3 and the cluster works at %u: when all "
                    "nodes know that, quorate version raise",
                    NAME_BYTES_MAX_LEVEL_2, c->cluster.version);
        return;
    }
    if (there) {
        core_refuse(call, CORE_EXISTS, "there is a keyspace %.*s already (number %u)",
                    STR_ARG(name), core_keyspace_number(there));
        buf_append_u32(&call->result, there->id);
        return;
    }
    core_keyspace_settings_default(settings);
    if (!core_keyspace_settings_take(call, settings, texts, true)) return;
    core_derive_settings(settings);
    if (settings[CORE_MODEL] == CORE_MODEL_BUCKET && !core_bucket_complete_settings(call, settings)) return;
    if (!core_has_room_for(call, settings[CORE_PARTITIONS] ? settings[CORE_PARTITIONS] : 1)) return;
    if (!consistency_fits(call, settings) || !replicas_are_good(call, settings)) return;
    if (!core_regions_fit(call, NULL, settings, texts)) return;
    if (!core_residency_fits(call, NULL, settings, texts)) return;
    struct core_keyspace *k = core_make_keyspace(call, name, settings, texts);
    buf_append_u32(&call->result, k->id);
}

/* The keyspace a command names; NULL and a refusal if there is none. */
static struct core_keyspace *the_keyspace(struct core_call *call)
{
    struct core_keyspace *k = core_find_keyspace(call->core, call->cmd->keyspace);

    if (k && (k->hidden || core_keyspace_model(k)->is_internal)) k = NULL;
    if (!k)
        core_refuse(call, CORE_NO_SUCH, "there is no keyspace %u; quorate ks list shows them",
                    call->cmd->keyspace);
    return k;
}

void core_do_ks_set(struct core_call *call)
{
    struct core_keyspace *k = the_keyspace(call);
    u64 settings[CORE_KEYSPACE_SETTINGS];
    str texts[CORE_TEXT_SETTINGS];

    if (!k) return;
    memcpy(settings, k->settings, sizeof settings);
    memcpy(texts, k->texts, sizeof texts);
    if (!core_keyspace_settings_take(call, settings, texts, false)) return;
    if (settings[CORE_REPLICAS] != k->settings[CORE_REPLICAS] &&
        !replicas_are_good(call, settings))
        return;
    if (!consistency_fits(call, settings) || !core_regions_fit(call, k, settings, texts)) return;
    if (!core_residency_fits(call, k, settings, texts)) return;
    if (core_engine_traits(k)->self_governed && settings[CORE_HISTORY] != k->settings[CORE_HISTORY]) {
        core_refuse(call, CORE_INVALID,
                    CORE_WORDING(call,
                                 "how much of its past a ledger keeps is its members' word: "
                                 "quorate ledger keep %.*s SPAN",
                                 "a ledger's members must approve a change of its history: use "
                                 "quorate ledger keep %.*s SPAN"),
                    STR_ARG(core_str(&k->name)));
        return;
    }
    if (!set_texts(k, texts) && memcmp(settings, k->settings, sizeof settings) == 0) return;
    memcpy(k->settings, settings, sizeof settings);
    if (call->cmd->flags & CORE_ACCEPT_RISK) k->accepted_risk = true;
    core_save_keyspace(call, k);
}

void core_delete_keyspace(struct core_call *call, struct core_keyspace *k)
{
    struct core *c = call->core;
    struct core_text label = core_public_label(k);

    for (u32 i = 0; i < k->part_count; i++) core_note_gone(call, CORE_PART, k->parts[i]->id);
    core_drop_definitions_of(call, k->id);
    core_note_deleted_key(call, core_str(&k->key));
    core_note_gone(call, CORE_KS, k->id);
    core_drop_keyspace(c, k);
    core_forget_copy(call, core_str(&label));
    for (u32 i = 0; i < c->node_count; i++) core_note_drained(call, c->nodes[i]->id);
}

bool core_check_drop(struct core_call *call, const struct core_keyspace *k)
{
    if (k->id == CORE_KEYSPACE || k->id == CORE_KEYSPACE_DEFAULT) {
        core_refuse(call, CORE_UNSAFE,
                    "keyspace %.*s cannot be dropped; FLUSHALL empties databases",
                    STR_ARG(core_str(&k->name)));
        return false;
    }
    const char *refusal = core_drop_refusal(call->core, k->id);
    if (refusal) {
        core_refuse(call, CORE_UNSAFE, "keyspace %.*s %s", STR_ARG(core_str(&k->name)), refusal);
        return false;
    }
    return true;
}

void core_do_ks_drop(struct core_call *call)
{
    struct core_keyspace *k = the_keyspace(call);

    if (!k) return;
    if (!str_equal(core_str(&k->name), call->cmd->name)) {
        core_refuse(call, CORE_STALE,
                    CORE_WORDING(call, "keyspace %u is %.*s: name the one you mean",
                                 "keyspace %u is named %.*s: the number and the name must match"),
                    k->id, STR_ARG(core_str(&k->name)));
        return;
    }
    if (core_check_drop(call, k)) core_drop_by_setting(call, k);
}

bool core_check_pin(struct core_call *call, u32 node)
{
    const struct core_node *n = core_find_node(call->core, node);

    if (!node || (n && n->state == CORE_UP)) return true;
    core_refuse(call, CORE_NO_SUCH, "node %u is not up: leaders cannot be pinned there", node);
    return false;
}

/* A preference, not an order: the planner hands leadership to that node where it has a replica. */
void core_do_ks_pin(struct core_call *call)
{
    struct core *c = call->core;
    struct core_keyspace *k = the_keyspace(call);
    u32 node = call->cmd->node;

    if (!k || !core_check_pin(call, node)) return;
    struct core_part *only = call->cmd->part ? core_find_part(c, call->cmd->part) : NULL;
    if (call->cmd->part && (!only || only->keyspace != k->id)) {
        core_refuse(call, CORE_NO_SUCH, "keyspace %.*s has no partition %llu",
                    STR_ARG(core_str(&k->name)), (unsigned long long)call->cmd->part);
        return;
    }
    for (u32 i = 0; i < k->part_count; i++) {
        struct core_part *p = k->parts[i];
        if ((only && p != only) || (p->prefer_node == node && !p->op.upper_prefers)) continue;
        p->prefer_node = node;
        p->op.upper_prefers = 0; /* the newer word, for both halves */
        core_save_leader(call, p);
    }
}
