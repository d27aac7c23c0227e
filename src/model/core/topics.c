/* Lookups of topics and of the coordinator, and topic names and ids. See topics.h. */
#include "model/core/topics.h"

#include "base/base64.h"
#include "base/hash.h"
#include "model/core/topics_internal.h"

/* Of labels. Both have the length that a struct core_text has beyond the longest name. */
#define TOPIC_PREFIX    STR("topic:")
#define INTERNAL_PREFIX STR("kafka:")
#define POOL_PREFIX     STR("pool:")

/* ---- names ---- */

bool core_topic_name_is_valid(str name)
{
    return core_keyspace_name_is_valid(name) && !str_equal(name, STR(".")) &&
           !str_equal(name, STR(".."));
}

static struct core_text fold(str name)
{
    struct core_text folded = {.len = (u8)size_min(name.len, CORE_TEXT_BYTES_MAX)};

    for (u32 i = 0; i < folded.len; i++) folded.bytes[i] = name.at[i] == '.' ? '_' : name.at[i];
    return folded;
}

u64 core_name_hash(str name)
{
    struct core_text folded = fold(name);

    return hash64(folded.bytes, folded.len);
}

static bool is_same_folded(str a, str b)
{
    struct core_text x = fold(a), y = fold(b);

    return str_equal(core_str(&x), core_str(&y));
}

static const struct core_keyspace *find(const struct core *c, enum core_model_index model, str name,
                                        bool (*matches)(str a, str b))
{
    struct hash_link *l = hash_table_find(&c->keyspace_names, core_name_hash(name));

    for (; l; l = hash_table_next(l)) {
        const struct core_keyspace *k = CONTAINER_OF(l, struct core_keyspace, by_name);
        if (k->settings[CORE_MODEL] == model && !k->hidden && matches(core_str(&k->name), name))
            return k;
    }
    return NULL;
}

const struct core_keyspace *core_topic_named(const struct core *c, str name)
{
    return find(c, CORE_MODEL_TOPIC, name, str_equal);
}

const struct core_keyspace *core_topic_colliding(const struct core *c, str name)
{
    return find(c, CORE_MODEL_TOPIC, name, is_same_folded);
}

const struct core_keyspace *core_coordinator(const struct core *c)
{
    return find(c, CORE_MODEL_COORDINATOR, COORDINATOR_NAME, str_equal);
}

const struct core_keyspace *core_keyspace_labelled(const struct core *c, str label)
{
    const struct core_keyspace *hidden = core_hidden_labelled(c, label);

    if (hidden) return hidden;
    if (str_begins(label, POOL_PREFIX))
        return core_pool_named(c,
                               str_from(label.at + POOL_PREFIX.len, label.len - POOL_PREFIX.len));
    if (!str_begins(label, TOPIC_PREFIX) && !str_begins(label, INTERNAL_PREFIX))
        return core_keyspace_named(c, label);
    str name = str_from(label.at + TOPIC_PREFIX.len, label.len - TOPIC_PREFIX.len);
    return find(c, str_begins(label, TOPIC_PREFIX) ? CORE_MODEL_TOPIC : CORE_MODEL_COORDINATOR,
                name, str_equal);
}

struct core_text core_keyspace_label(const struct core_keyspace *k)
{
    str prefix = core_is_topic(k) ? TOPIC_PREFIX : INTERNAL_PREFIX;
    struct core_text label = {0};

    if (!core_keyspace_model(k)->is_internal) return k->name;
    if (!core_keyspace_model(k)->is_kafka) prefix = POOL_PREFIX;
    label.len = (u8)size_min(prefix.len + k->name.len, sizeof label.bytes);
    mem_copy(label.bytes, prefix.at, prefix.len);
    mem_copy(label.bytes + prefix.len, k->name.bytes, label.len - prefix.len);
    return label;
}

/* ---- ids ---- */

const struct core_keyspace *core_topic_with_id(const struct core *c, const u8 id[16])
{
    struct hash_link *l = hash_table_find(&c->topic_ids, hash64(id, 16));

    for (; l; l = hash_table_next(l)) {
        const struct core_keyspace *k = CONTAINER_OF(l, struct core_keyspace, by_topic_id);
        if (mem_equal(k->topic_id.bytes, id, 16) && !k->hidden) return k;
    }
    return NULL;
}

void core_topic_id_print(const u8 id[16], char out[CORE_TOPIC_ID_TEXT_BYTES])
{
    out[base64_write(str_from(id, 16), BASE64_URL, out)] = 0;
}

bool core_topic_id_parse(str text, u8 out[16])
{
    u8 bytes[16];

    if (!base64_read_exact(text, BASE64_URL, bytes, 16)) return false;
    mem_copy(out, bytes, 16);
    return true;
}

/* ---- partitions ---- */

const struct core_keyspace *core_topic_next(const struct core *c, u32 *at)
{
    while (*at < c->keyspace_count) {
        const struct core_keyspace *k = c->keyspaces[(*at)++];
        if (core_is_topic(k) && !k->hidden) return k;
    }
    return NULL;
}

u32 core_topic_replica_nodes(const struct core_part *p, u32 out[CORE_MEMBERS_MAX])
{
    u32 count = 0;

    for (u32 i = 0; i < p->assigned_count; i++)
        if (core_part_member_on(p, p->assigned[i])) out[count++] = p->assigned[i];
    for (u32 i = 0; i < p->member_count; i++) {
        const struct core_member *m = &p->members[i];
        bool is_first_on_node = core_part_member_on(p, m->node) == m; /* a new disk makes two */
        if (is_first_on_node && !core_part_is_assigned_to(p, m->node)) out[count++] = m->node;
    }
    return count;
}

u32 core_topic_copies_needed(const struct core *c, const struct core_keyspace *k,
                             const struct core_part *p)
{
    u64 wanted = (u64)core_topic_setting(c, k, CORE_TOPIC_MIN_INSYNC_REPLICAS);
    u32 voters = 0;

    if (wanted <= 2 || c->cluster.version < 4) return 0;
    for (u32 i = 0; i < p->member_count; i++) voters += p->members[i].role == CORE_VOTER;
    u32 needed = (u32)u64_min(wanted, voters);
    return needed > voters / 2 + 1 ? needed : 0;
}

const struct core_part *core_coordinator_partition(const struct core *c, str name)
{
    const struct core_keyspace *k = core_coordinator(c);

    return k ? core_lookup_slot(c, k->id, store_slot(name)) : NULL;
}
