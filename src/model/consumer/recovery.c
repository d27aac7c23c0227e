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

struct clamp {
    const struct consumer_recovery *recovery;
    struct consumer_definition definition;
    bool has_owner;
};

static void clamp_state(void *context, u8 *state, size_t len)
{
    const struct clamp *clamp = context;
    const struct consumer_definition *d = &clamp->definition;
    const struct core *map = clamp->recovery->map;
    struct buf clamped = {0};
    struct cursor c;

    cursor_init(&c);
    if (cursor_decode(str_from(state, len), &c)) {
        /* A restored cursor has the id that the topic had in the backup. */
        bool is_restored = !clamp->has_owner ||
                           c.served.adoptions != d->controls.requests.adoptions;
        clamp_lanes(&c,
                    is_restored ? core_topic_named(map, d->source) : core_keyspace(map, c.source),
                    clamp->recovery);
        cursor_encode(&c, &clamped);
        if (clamped.len == len) mem_copy(state, buf_bytes(&clamped), len);
    }
    cursor_done(&c);
    buf_done(&clamped);
}

static void mark_lost_cursor(struct machine *m, str token, const struct consumer_definition *d)
{
    struct buf state = {0};
    struct cursor c;

    cursor_init(&c);
    c.source = CURSOR_WAS_LOST;
    c.served = d->controls.requests;
    cursor_encode(&c, &state);
    kv_cursor_create(m, token, buf_str(&state));
    cursor_done(&c);
    buf_done(&state);
}

static void recover_cursor(struct machine *m, const struct core_definition *entry,
                           const struct consumer_recovery *r)
{
    struct clamp clamp = {.recovery = r, .has_owner = entry->owner.len};
    struct consumer_definition *d = &clamp.definition;
    struct problem problem = {0};
    struct buf token = {0};

    if (!consumer_parse(entry->text, d, &problem) || !d->is_from_topic) return;
    buf_printf(&token, "%016" PRIx64, d->controls.token);
    kv_cursor_edit(m, buf_str(&token), clamp_state, &clamp);
    if (r->has_lost_rows && entry->kind == CORE_CONSUMER) mark_lost_cursor(m, buf_str(&token), d);
    buf_done(&token);
}

void consumers_recover_cursors(struct machine *m, u32 keyspace, const struct consumer_recovery *r)
{
    u32 count;
    const struct core_definition *const *all = core_definitions(r->map, keyspace, &count);

    for (u32 i = 0; i < count; i++)
        if (all[i]->kind == CORE_CONSUMER || all[i]->kind == CORE_VIEW)
            recover_cursor(m, all[i], r);
}
