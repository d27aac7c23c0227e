/* See recovery.h. */
#include "model/consumer/recovery.h"

#include "model/consumer/cursor.h"
#include "model/core/definitions.h"
#include "model/core/topics.h"
#include "model/kv/redis/cursors.h"

#include <inttypes.h>

static void clamp_lanes(struct cursor *c, const struct core_keyspace *topic,
                        const struct consumer_recovery *r)
{
    for (u32 i = 0; topic && i < c->lane_count; i++)
        if (c->lanes[i].offset > 0)
            c->lanes[i].offset = (i64)u64_min((u64)c->lanes[i].offset,
                                              r->end_of(r->context, topic, i));
}

static void clamp_consumer(struct machine *m, const struct core_definition *entry,
                           const struct consumer_recovery *r)
{
    struct consumer_definition d;
    struct problem problem = {0};
    struct buf token = {0}, state = {0};
    struct cursor c;

    if (!consumer_parse(entry->text, &d, &problem) || !d.is_from_topic) return;
    buf_printf(&token, "%016" PRIx64, d.controls.token);
    cursor_init(&c);
    if (cursor_decode(kv_cursor_state(m, buf_str(&token)), &c)) {
        /* A restored cursor has the id that the topic had in the backup. */
        bool is_restored = !entry->owner.len || c.served.adoptions != d.controls.requests.adoptions;
        clamp_lanes(
            &c, is_restored ? core_topic_named(r->map, d.source) : core_keyspace(r->map, c.source),
            r);
        cursor_encode(&c, &state);
        kv_cursor_rewrite(m, buf_str(&token), buf_str(&state));
    }
    cursor_done(&c);
    buf_done(&token);
    buf_done(&state);
}

void consumers_clamp_offsets(struct machine *m, u32 keyspace, const struct consumer_recovery *r)
{
    u32 count;
    const struct core_definition *const *all = core_definitions(r->map, keyspace, &count);

    for (u32 i = 0; i < count; i++)
        if (all[i]->kind == CORE_CONSUMER || all[i]->kind == CORE_VIEW)
            clamp_consumer(m, all[i], r);
}
