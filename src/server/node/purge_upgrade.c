/* See purge_upgrade.h. */
#include "server/node/purge_upgrade.h"

#include "model/kv/head.h"
#include "server/node/node_state.h"
#include "storage/store/page_sweep.h"

static bool life_of_head(str value, struct store_life *out)
{
    struct kv_row row;

    if (!head_decode(value, &row)) return false;
    if (row.head.flags & HEAD_PAGES) *out = head_life(&row, STR(""), &(u64){0});
    return true;
}

bool purge_upgrade_store(struct node *n)
{
    const struct core *map = n->cluster ? map_newest(&n->map) : NULL;
    u32 count = 0;
    const struct core_keyspace *const *all = map ? core_keyspaces(map, &count) : NULL;
    bool may_have_subjects = !count;

    for (u32 i = 0; i < count; i++) may_have_subjects |= all[i]->settings[CORE_SUBJECTS] != 0;
    if (n->joiner || !may_have_subjects || !n->self.identity.disk_keys.keys) return true;
    err e = store_sweep_pages(n->host.kvs, life_of_head);
    if (e)
        env_log(n->self.env, LOG_WARN,
                "cannot delete orphaned pages: %s; restart the node before a purge", err_text(e));
    n->purge.has_unswept_pages = e != OK;
    return !e;
}
