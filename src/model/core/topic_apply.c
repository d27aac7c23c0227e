/* The command TOPIC: its body, and what it does to the map (docs/formats/core.md).
 *
 *     body := action:u8 | len:u8 name | id:16 | partitions:u32 | replicas:u32 | if_changed:u64 |
 *             unset:u64 | set:config | placement | groups | assignment, up to the end
 *     placement := accepts_risk:u8 | len:u8 datacentres | len:u8 residency, if action has bit 7
 *     groups := len:u8 retain_for, if action has bit 6
 *
 * CREATE_ON_USE and CREATE_COORDINATOR end after the name. */
#include "base/bytes.h"
#include "base/hash.h"
#include "model/core/topics_internal.h"

enum { HAS_GROUPS = 0x40, HAS_PLACEMENT = 0x80 };

/* ---- bytes ---- */

static bool has_only_name(u8 action)
{
    return action == CORE_TOPIC_CREATE_ON_USE || action == CORE_TOPIC_CREATE_COORDINATOR;
}

static bool has_placement(const struct core_topic_change *change)
{
    return change->datacentres.len || change->residency.len;
}

void core_topic_command(const struct core_topic_change *change, struct buf *body,
                        struct core_command *out)
{
    assert(change->name.len <= CORE_NAME_BYTES_MAX);
    buf_clear(body);
    buf_append_u8(body, change->action | (has_placement(change) ? HAS_PLACEMENT : 0) |
                            (change->retain_for.len ? HAS_GROUPS : 0));
    buf_append_u8(body, (u8)change->name.len);
    buf_append_str(body, change->name);
    if (!has_only_name(change->action)) {
        buf_append(body, change->id.bytes, sizeof change->id.bytes);
        buf_append_u32(body, change->partitions);
        buf_append_u32(body, change->replicas);
        buf_append_u64(body, change->if_changed);
        buf_append_u64(body, change->unset);
        core_topic_config_encode(&change->set, body);
        if (has_placement(change)) {
            buf_append_u8(body, change->accepts_risk);
            buf_append_u8(body, (u8)change->datacentres.len);
            buf_append_str(body, change->datacentres);
            buf_append_u8(body, (u8)change->residency.len);
            buf_append_str(body, change->residency);
        }
        if (change->retain_for.len) {
            buf_append_u8(body, (u8)change->retain_for.len);
            buf_append_str(body, change->retain_for);
        }
        buf_append_str(body, change->assignment);
    }
    *out = (struct core_command){.op = CORE_TOPIC, .key = buf_str(body)};
}

err core_topic_change_decode(str body, struct core_topic_change *out)
{
    struct reader r = reader_of(body);
    u8 action = reader_u8(&r);

    *out = (struct core_topic_change){.action = action & (HAS_GROUPS - 1)};
    out->name = reader_str(&r, reader_u8(&r));
    if (out->action == 0 || out->action >= CORE_TOPIC_ACTIONS_END) return ERR_MALFORMED;
    if (has_only_name(out->action)) return action != out->action ? ERR_MALFORMED : reader_end(&r);
    str id = reader_str(&r, sizeof out->id.bytes);
    mem_copy(out->id.bytes, id.at, id.len);
    out->partitions = reader_u32(&r);
    out->replicas = reader_u32(&r);
    out->if_changed = reader_u64(&r);
    out->unset = reader_u64(&r);
    if (!core_topic_config_decode(&r, &out->set)) return ERR_MALFORMED;
    if (action & HAS_PLACEMENT) {
        out->accepts_risk = reader_u8(&r);
        out->datacentres = reader_str(&r, reader_u8(&r));
        out->residency = reader_str(&r, reader_u8(&r));
        if (!has_placement(out)) return ERR_MALFORMED;
    }
    if (action & HAS_GROUPS) {
        out->retain_for = reader_str(&r, reader_u8(&r));
        if (!out->retain_for.len) return ERR_MALFORMED;
    }
    out->assignment = reader_str(&r, reader_left(&r));
    return reader_end(&r);
}

enum core_status core_topic_refusal_status(enum core_topic_refusal refusal)
{
    static const u8 statuses[CORE_TOPIC_REFUSALS] = {
        [CORE_TOPIC_NEEDS_LEVEL] = CORE_VERSION,
        [CORE_TOPIC_BAD_NAME] = CORE_INVALID,
        [CORE_TOPIC_EXISTS] = CORE_EXISTS,
        [CORE_TOPIC_UNKNOWN] = CORE_NO_SUCH,
        [CORE_TOPIC_BAD_PARTITIONS] = CORE_INVALID,
        [CORE_TOPIC_BAD_REPLICAS] = CORE_UNSAFE,
        [CORE_TOPIC_BAD_ASSIGNMENT] = CORE_INVALID,
        [CORE_TOPIC_BAD_SETTING] = CORE_INVALID,
        [CORE_TOPIC_DISABLED] = CORE_UNSAFE,
        [CORE_TOPIC_AT_LIMIT] = CORE_LIMIT,
        [CORE_TOPIC_STALE] = CORE_STALE,
    };

    return statuses[refusal];
}

enum core_topic_refusal core_topic_refusal_of(const struct core_reply *reply)
{
    if (reply->status == CORE_OK) return CORE_TOPIC_ACCEPTED;
    bool is_known = reply->result.len == 1 && reply->result.at[0] < CORE_TOPIC_REFUSALS;
    return is_known ? reply->result.at[0] : CORE_TOPIC_STALE;
}

/* ---- partitions ---- */

/* The first node is the preferred leader. */
static void assign(struct core_part *p, str assignment, size_t first, u32 count)
{
    p->assigned_count = count;
    for (u32 i = 0; i < count; i++) p->assigned[i] = assignment_node(assignment, first + i);
    p->prefer_node = count ? p->assigned[0] : 0;
}

static void add_partitions(struct core_call *call, struct core_keyspace *k, str assignment,
                           const struct topic_decision *d)
{
    struct core *c = call->core;
    struct core_placer *placer = core_placer_new(call, k);
    u64 created = c->cluster.next_part +
                  u64_max(c->cluster.next_topic_part, CORE_TOPIC_PART_IDS_FIRST) -
                  CORE_TOPIC_PART_IDS_FIRST;

    core_placer_rotate(placer, (u32)created); /* small topics get different leaders */
    for (size_t next = 0; k->part_count < d->partitions; next += d->nodes_each) {
        struct core_node *nodes[CORE_VOTERS_MAX];
        u32 count = d->nodes_each;
        for (u32 i = 0; i < count; i++)
            nodes[i] = core_find_node(c, assignment_node(assignment, next + i));
        if (!count) count = core_placer_next(placer, d->replicas, nodes);
        struct core_part *p = core_make_part(c, k, nodes, count);
        p->slot_first = p->slot_last = (u16)k->part_count;
        assign(p, assignment, next, d->nodes_each);
        core_add_part(c, p);
        core_save_part(call, p);
    }
    core_placer_free(placer);
}

static void end_assignments(struct core_call *call, const struct core_keyspace *k)
{
    for (u32 i = 0; i < k->part_count; i++) {
        if (!k->parts[i]->assigned_count) continue;
        assign(k->parts[i], (str){0}, 0, 0);
        core_save_leader(call, k->parts[i]);
    }
}

/* ---- topics ---- */

/* Unique, because the cluster's id is random and a keyspace number is never reused. The first bit
 * is 0, so the text form never begins with '-', which command lines take for an option. */
static struct core_uuid make_id(const struct core *c, u32 keyspace)
{
    struct core_uuid id;
    u64 seed[2] = {hash64(&c->cluster.uuid, sizeof c->cluster.uuid), keyspace};

    put_u64be(id.bytes, hash64(seed, sizeof seed) >> 1);
    put_u64be(id.bytes + 8, seed[0] + keyspace);
    return id;
}

static void take_decision(struct core_keyspace *k, const struct topic_decision *d)
{
    k->settings[CORE_PARTITIONS] = d->partitions;
    k->settings[CORE_REPLICAS] = d->replicas;
    k->settings[CORE_DURABILITY] = (u64)d->config.values[CORE_TOPIC_DURABILITY];
    k->settings[CORE_MAX_REQUESTS] = (u64)d->config.values[CORE_TOPIC_MAX_REQUESTS];
    k->settings[CORE_DISK_QUOTA] = (u64)d->config.values[CORE_TOPIC_DISK_QUOTA];
    u64 weight = (u64)d->config.values[CORE_TOPIC_WEIGHT]; /* 0: not set */
    k->settings[CORE_WEIGHT] = weight ? weight : CORE_WEIGHT_DEFAULT;
    k->settings[CORE_PRIORITY] = (u64)d->config.values[CORE_TOPIC_PRIORITY];
    k->settings[CORE_RESIDENCY] = d->residency;
    k->topic_config = d->config;
}

static void init_topic(struct core_keyspace *k, str name, const struct topic_decision *d)
{
    *k = (struct core_keyspace){.name.len = (u8)name.len};
    mem_copy(k->name.bytes, name.at, name.len);
    core_keyspace_settings_default(k->settings);
    k->settings[CORE_MODEL] = CORE_MODEL_TOPIC;
    take_decision(k, d);
}

void core_topic_preview(const struct core *c, const struct core_topic_change *create,
                        struct core_keyspace *out)
{
    struct topic_decision decision;
    struct buf reason = {0};
    enum core_topic_refusal refusal = core_topic_decide(c, create, &decision, &reason);

    assert(!refusal);
    init_topic(out, create->name, &decision);
}

static void save(struct core_call *call, struct core_keyspace *k, str assignment,
                 const struct topic_decision *d)
{
    str datacentres = str_copy(d->datacentres); /* both may be the old texts */
    str retain_for = str_copy(d->retain_for);

    str_free(&k->texts[CORE_DATACENTRES]);
    k->texts[CORE_DATACENTRES] = datacentres;
    str_free(&k->texts[CORE_RETAIN_FOR]);
    k->texts[CORE_RETAIN_FOR] = retain_for;
    core_save_keyspace(call, k);
    add_partitions(call, k, assignment, d);
    buf_append_u32(&call->result, k->id);
}

static void create(struct core_call *call, const struct core_topic_change *change,
                   const struct topic_decision *d)
{
    static const struct core_uuid nil;
    struct core *c = call->core;
    struct core_keyspace *k = mem_zalloc(sizeof *k);

    init_topic(k, change->name, d);
    k->id = c->cluster.next_keyspace++;
    k->topic_id = mem_equal(&change->id, &nil, sizeof nil) ? make_id(c, k->id) : change->id;
    k->topic_since = c->cluster.epoch;
    core_add_keyspace(c, k);
    save(call, k, change->assignment, d);
}

struct core_keyspace *core_copy_topic(struct core_call *call, const struct core_keyspace *k,
                                      const struct core_uuid *id)
{
    struct topic_decision d = {.partitions = k->part_count,
                               .replicas = (u32)k->settings[CORE_REPLICAS],
                               .config = k->topic_config,
                               .datacentres = k->texts[CORE_DATACENTRES],
                               .retain_for = k->texts[CORE_RETAIN_FOR],
                               .residency = k->settings[CORE_RESIDENCY]};

    create(call, &(struct core_topic_change){.name = core_str(&k->name), .id = *id}, &d);
    struct core_keyspace *copy = call->core->keyspaces[call->core->keyspace_count - 1];
    for (u32 i = 0; i < k->part_count; i++) { /* the planner moves the assigned partitions */
        struct core_part *p = copy->parts[i];
        if (!k->parts[i]->assigned_count) continue;
        p->assigned_count = k->parts[i]->assigned_count;
        memcpy(p->assigned, k->parts[i]->assigned, sizeof p->assigned);
        p->prefer_node = k->parts[i]->prefer_node;
        core_save_leader(call, p);
    }
    return copy;
}

static u64 coordinator_replicas(const struct core *c)
{
    return u64_max((u64)core_topic_setting(c, NULL, CORE_TOPIC_OFFSETS_REPLICATION_FACTOR),
                   (u64)core_topic_setting(c, NULL, CORE_TOPIC_TRANSACTION_REPLICATION_FACTOR));
}

/* The planner then adds or removes the replicas. */
static void resize_coordinator(struct core_call *call)
{
    const struct core_keyspace *found = core_coordinator(call->core);
    u64 replicas = coordinator_replicas(call->core);

    if (!found || found->settings[CORE_REPLICAS] == replicas) return;
    struct core_keyspace *k = core_find_keyspace(call->core, found->id);
    k->settings[CORE_REPLICAS] = replicas;
    end_assignments(call, k);
    core_save_keyspace(call, k);
}

static void create_coordinator(struct core_call *call)
{
    const str texts[CORE_TEXT_SETTINGS] = {0};
    u64 settings[CORE_KEYSPACE_SETTINGS];

    core_keyspace_settings_default(settings);
    settings[CORE_MODEL] = CORE_MODEL_COORDINATOR;
    settings[CORE_PARTITIONS] = CORE_COORDINATOR_PARTITIONS;
    settings[CORE_REPLICAS] = coordinator_replicas(call->core);
    buf_append_u32(&call->result, core_make_keyspace(call, COORDINATOR_NAME, settings, texts)->id);
}

static void carry_out(struct core_call *call, const struct core_topic_change *change,
                      const struct topic_decision *d)
{
    struct core_keyspace *k = d->topic ? core_find_keyspace(call->core, d->topic->id) : NULL;
    bool needs_topic = change->action == CORE_TOPIC_ALTER || change->action == CORE_TOPIC_ASSIGN ||
                       change->action == CORE_TOPIC_DELETE;

    assert(k || !needs_topic);
    switch (change->action) {
    case CORE_TOPIC_CREATE:
    case CORE_TOPIC_IMPORT:
    case CORE_TOPIC_CREATE_ON_USE: create(call, change, d); break;
    case CORE_TOPIC_ALTER:
        if (change->replicas || !str_equal(d->datacentres, k->texts[CORE_DATACENTRES]))
            end_assignments(call, k);
        take_decision(k, d);
        save(call, k, change->assignment, d);
        break;
    case CORE_TOPIC_DELETE: core_drop_by_setting(call, k); break;
    case CORE_TOPIC_ASSIGN:
        assign(k->parts[change->partitions], change->assignment, 0, d->nodes_each);
        core_save_leader(call, k->parts[change->partitions]);
        break;
    case CORE_TOPIC_SET_DEFAULTS:
        call->core->cluster.topic_defaults = d->config;
        core_save_cluster(call);
        resize_coordinator(call);
        break;
    default: create_coordinator(call);
    }
}

/* By the rules of keyspaces, which read the name and the flags of the command. */
static bool placement_fits(struct core_call *call, const struct core_topic_change *change,
                           const struct topic_decision *d)
{
    const struct core_command *given = call->cmd;
    bool accepts_risk = change->accepts_risk || change->action == CORE_TOPIC_IMPORT;
    struct core_keyspace k;

    if (!has_placement(change) && !(d->datacentres.len && change->replicas)) return true;
    const struct core_command as_keyspace = {.name = change->name,
                                             .flags = accepts_risk ? CORE_ACCEPT_RISK : 0};
    init_topic(&k, change->name, d);
    k.texts[CORE_DATACENTRES] = d->datacentres;
    call->cmd = &as_keyspace;
    bool fits = core_regions_fit(call, d->topic, k.settings, k.texts) &&
                core_residency_fits(call, d->topic, k.settings, k.texts);
    call->cmd = given;
    if (!fits) buf_append_u8(&call->result, CORE_TOPIC_BAD_SETTING);
    return fits;
}

void core_do_topic(struct core_call *call)
{
    struct core_topic_change change;
    struct topic_decision decision;
    struct buf reason = {0};

    if (core_topic_change_decode(call->cmd->key, &change)) {
        core_refuse(call, CORE_INVALID, "malformed command");
        return;
    }
    enum core_topic_refusal refusal = core_topic_decide(call->core, &change, &decision, &reason);
    if (refusal) {
        core_refuse(call, core_topic_refusal_status(refusal), "%.*s", STR_ARG(buf_str(&reason)));
        buf_append_u8(&call->result, (u8)refusal);
    } else if (placement_fits(call, &change, &decision)) {
        carry_out(call, &change, &decision);
    }
    buf_done(&reason);
}
