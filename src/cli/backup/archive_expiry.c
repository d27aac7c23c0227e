/* See archive_expiry.h. */
#include "cli/backup/archive_expiry.h"

#include "cli/backup/archive_chains.h"

#define GRACE_US_MAX (3600 * 1000000ULL)

/* One clock that jumps ahead, the cluster's or the agent's, expires nothing. */
static u64 cutoff_at(const struct archive_agent *a, u64 cluster_us)
{
    u64 now_us = u64_min(cluster_us, tool_wall_us(a->env));

    return now_us - u64_min(now_us, a->schedule.keep_ms * 1000);
}

/* Files outlast their points, because a restore of the oldest point may be running. */
static u64 with_grace(const struct archive_agent *a, u64 cutoff_us)
{
    return cutoff_us - u64_min(cutoff_us, u64_min(a->schedule.keep_ms * 1000, GRACE_US_MAX));
}

static u64 needed_log(const struct archive_agent *a)
{
    return a->image ? a->image_log : a->index.last_log + 1;
}

void archive_expire(struct archive_agent *a)
{
    struct archive_index *x = &a->index;
    u64 cutoff_us = cutoff_at(a, x->last_us);

    for (struct archive_keyspace *k = x->keyspaces; k < x->keyspaces + x->keyspace_count; k++)
        if (k->range.chain && k->cursor_us + x->tolerance_us < cutoff_us) chain_break(a, k);
    x->first_us = u64_max(x->first_us, cutoff_us);
    archive_index_expire(x, with_grace(a, cutoff_us), needed_log(a));
}

/* The latest stored point stays, however long the repository has been full. */
bool archive_expire_stored(struct archive_agent *a, struct buf *stored)
{
    struct archive_index x = {0};
    bool is_shorter = false;

    if (archive_index_decode(buf_str(stored), &x)) {
        u32 generations = x.generation_count;
        u64 cutoff_us = u64_min(with_grace(a, cutoff_at(a, a->point_us)), x.last_us);
        archive_index_expire(&x, cutoff_us, u64_min(needed_log(a), x.last_log));
        archive_index_expire(&a->index, cutoff_us, needed_log(a));
        a->stored_first_log = u64_min(x.generations[0].first_log,
                                      a->index.generations[0].first_log);
        is_shorter = x.generation_count < generations;
    }
    if (is_shorter) {
        buf_clear(stored);
        archive_index_encode(&x, stored);
        chains_summarise(a, &x);
    }
    archive_index_done(&x);
    return is_shorter;
}
