/* The lookups of hidden.h. */
#include "base/hash.h"
#include "model/core/buckets.h"
#include "model/core/core_internal.h"
#include "model/core/topics.h"

#define STAGED_SECONDS_MAX (7 * 86400ULL) /* then the restore counts as abandoned */

u32 core_number_of(const struct core *c, u32 id)
{
    const struct core_keyspace *k = c ? core_find_keyspace(c, id) : NULL;

    return k ? core_keyspace_number(k) : id;
}

static bool is_selected_by(const struct core_keyspace *k, u32 number)
{
    return k && core_keyspace_number(k) == number && !k->hidden &&
           core_keyspace_model(k)->serves_redis;
}

const struct core_keyspace *core_keyspace_numbered(const struct core *c, u32 number)
{
    const struct core_keyspace *usual = core_find_keyspace(c, number);

    if (is_selected_by(usual, number)) return usual;
    for (u32 i = 0; i < c->keyspace_count; i++)
        if (is_selected_by(c->keyspaces[i], number)) return c->keyspaces[i];
    return usual && is_selected_by(usual, usual->number) ? usual : NULL;
}

u64 core_first_lineage(const struct core_uuid *cluster, u32 keyspace)
{
    return hash_mix(hash64(cluster, sizeof *cluster), keyspace) >> 1 | 1;
}

u64 core_keyspace_lineage(const struct core *c, const struct core_keyspace *k)
{
    return k->lineage ? k->lineage : core_first_lineage(&c->cluster.uuid, k->id);
}

struct core_text core_public_label(const struct core_keyspace *k)
{
    if (!k->hidden) return core_keyspace_label(k);
    struct core_keyspace visible = *k;
    visible.name = k->public_name;
    return core_keyspace_label(&visible);
}

bool core_has_public_label(const struct core_keyspace *k, str label)
{
    struct core_text own = core_public_label(k);

    return str_equal(core_str(&own), label);
}

const struct core_keyspace *core_hidden_labelled(const struct core *c, str label)
{
    const u8 *at = label.len ? memchr(label.at, '@', label.len) : NULL;
    i64 id;

    if (!at || !str_to_i64(str_from(at + 1, (size_t)(label.at + label.len - at - 1)), &id))
        return NULL;
    const struct core_keyspace *k = core_find_keyspace(c, (u32)id);
    if (!k || !k->hidden) return NULL;
    struct core_text own = core_keyspace_label(k);
    return str_equal(core_str(&own), label) ? k : NULL;
}

const struct core_keyspace *core_last_dropped(const struct core *c, str public_label)
{
    const struct core_keyspace *last = NULL;

    for (u32 i = 0; i < c->keyspace_count; i++) {
        const struct core_keyspace *k = c->keyspaces[i];
        if (k->hidden != CORE_DROPPED || !core_has_public_label(k, public_label)) continue;
        if (!last || k->hidden_us >= last->hidden_us) last = k;
    }
    return last;
}

const struct core_keyspace *core_kept_topic_with_id(const struct core *c, const u8 id[16])
{
    const struct core_keyspace *last = NULL;
    struct hash_link *l = hash_table_find(&c->topic_ids, hash64(id, 16));

    for (; l; l = hash_table_next(l)) {
        const struct core_keyspace *k = CONTAINER_OF(l, struct core_keyspace, by_topic_id);
        if (!mem_equal(k->topic_id.bytes, id, 16)) continue;
        if (!k->hidden) return k;
        if (k->hidden == CORE_DROPPED && (!last || k->hidden_us > last->hidden_us)) last = k;
    }
    return last;
}

bool core_is_gone_for_clients(const struct core *c, u32 keyspace)
{
    const struct core_keyspace *k = core_find_keyspace(c, keyspace);

    return k ? k->hidden && k->hidden != CORE_STAGED : core_keyspace_was_dropped(c, keyspace);
}

u64 core_hidden_until_us(const struct core *c, const struct core_keyspace *k)
{
    if (k->hidden == CORE_STAGED) return k->hidden_us + STAGED_SECONDS_MAX * 1000000;
    if (k->hidden != CORE_DROPPED) return UINT64_MAX;
    return k->hidden_us + c->cluster.settings[CORE_DROP_GRACE_S] * 1000000;
}
