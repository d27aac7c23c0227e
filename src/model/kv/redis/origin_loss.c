/* Links with mode=cache after an accepted loss of log entries. A partition of the cache empties itself,
 * because the source does not repeat a lost invalidation. A partition of the source ends the
 * subscriptions of its caches, which then empty themselves, because they may have a lost write.
 *
 *   TICK       0xffffffff:u32 | term:u64
 *   row "ol"   term:u64 of the latest loss
 *   row "ou"   1:u8; the partition had no id left for a flush */
#include "model/kv/redis/origins.h"

#include "base/mutant.h"
#include "model/kv/redis/subscription_commands.h"
#include "model/kv/redis/subscriptions.h"

#define TERM_KEY   STR("ol")
#define UNSAFE_KEY STR("ou")
#define TICK_MARK  UINT32_MAX /* in place of the number of keys */
#define TICK_BYTES (sizeof(u32) + sizeof(u64))

static bool is_linked(const struct kv_machine *m)
{
    return m->kv->origin && m->kv->origin->settings.type == ORIGIN_TYPE_LINKED;
}

/* NULL: the keyspace is the source of no cache. */
static struct feed_subscription *subscription_of_a_cache(const struct kv_machine *m)
{
    for (u32 i = 0; m->subscriptions && i < m->subscriptions->count; i++) {
        struct feed_subscription *s = m->subscriptions->all[i];
        if (s->is_active && s->records == WATCH_KEYS &&
            str_begins(s->name, STR(LINK_SUBSCRIPTION_PREFIX)))
            return s;
    }
    return NULL;
}

static u64 loss_term(const struct kv_machine *m)
{
    str row;

    return kept_find(&m->kept, TERM_KEY, &row) ? get_u64(row.at) : 0;
}

/* Only level 3 has links, so no older replica gets this TICK. */
void origin_note_loss(const struct machine *m, u64 term, struct buf *tick_body)
{
    const struct kv_machine *own = kv_machine_of(m);

    if (!(is_linked(own) || subscription_of_a_cache(own)) || term <= loss_term(own)) return;
    buf_append_u32(tick_body, TICK_MARK);
    buf_append_u64(tick_body, term);
}

/* The leases go too, because a lost invalidation may have cancelled a load. */
static void empty_cache(struct kv_call *c)
{
    if (!view_settle(c->view) || MUTANT(cache_keeps_keys_after_own_loss)) return;
    kv_reads_forget(c->machine);
    if (!view_flush(c->view, 0, KV_DATABASES)) kept_put(&c->machine->kept, UNSAFE_KEY, STR("\1"));
}

bool origin_apply_loss(struct kv_call *c, str tick_body)
{
    struct kv_machine *m = c->machine;

    if (tick_body.len != TICK_BYTES || get_u32(tick_body.at) != TICK_MARK) return false;
    if (is_linked(m)) empty_cache(c);
    for (struct feed_subscription *s; (s = subscription_of_a_cache(m));) subscription_end(m, s);
    kept_put(&m->kept, TERM_KEY, str_from(tick_body.at + sizeof(u32), sizeof(u64)));
    return true;
}

/* Each partition has terms of its own. A forgotten term costs one more flush at most. */
void origin_forget_loss_term(struct kv_machine *m) { kept_remove(&m->kept, TERM_KEY); }

bool origin_is_loss_row(str key, str value)
{
    return str_equal(key, UNSAFE_KEY) || (str_equal(key, TERM_KEY) && value.len == sizeof(u64));
}

bool origin_has_unsafe_keys(const struct kv_machine *m)
{
    str row;

    return kept_find(&m->kept, UNSAFE_KEY, &row);
}
