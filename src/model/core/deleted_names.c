/* The names of deleted topics (level 4). Clients keep a producer's sequences by topic name, so only
 * a topic with such a name can get a first batch whose sequence is not 0.
 *
 * A row stays, because a producer can live for any time. Each name has used up a partition id, so
 * the limit of those ids bounds the rows. */
#include "base/hash.h"
#include "base/search.h"
#include "model/core/topics_internal.h"

static u64 id_of(str name) { return hash64(name.at, name.len) | 1; }

u64 core_topic_deleted_until_s(const struct core *c, str name)
{
    if (!c->deleted_name_count) return 0;
    const struct core_deleted_name *row = core_find_deleted_name(c, id_of(name));
    return row ? row->deleted_us / 1000000 + 1 : 0;
}

void core_note_deleted_name(struct core_call *call, const struct core_keyspace *k)
{
    struct core *c = call->core;
    struct core_deleted_name row = {.id = id_of(core_str(&k->name))};
    u32 at;

    if (!core_is_topic(k) || k->hidden) return;
    LOWER_BOUND(at, c->deleted_name_count, c->deleted_names[at]->id < row.id);
    if (!core_find_deleted_name(c, row.id)) {
        c->deleted_names = mem_insert((void *)c->deleted_names, at, &c->deleted_name_count,
                                      &c->deleted_name_cap, sizeof *c->deleted_names);
        c->deleted_names[at] = mem_copy_of(&row, sizeof row);
    }
    c->deleted_names[at]->deleted_us = u64_max(c->deleted_names[at]->deleted_us, c->time_us);
    core_save_deleted_name(call, c->deleted_names[at]);
}
