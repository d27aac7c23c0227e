/* See status.h. */
#include "feature/consumers/status.h"

#include "feature/catalogue/status.h"
#include "frontend/redis/door_state.h"
#include "model/kv/redis/restore_subscriptions.h"
#include "server/host/parts.h"
#include "wire/json/json.h"

#include <inttypes.h>
#include <stdio.h>

/* ---- Consumers ---- */

/* A runner that cannot commit cannot store its error in the cursor either. */
static const char *runner_state(const struct runner *r)
{
    const struct consumer *c = &r->consumer;
    bool is_halted = !c->owner.len || c->definition.controls.is_paused ||
                     c->cursor.stopped_epoch == c->epoch;

    if (is_halted || !runner_is_failing(r)) return consumer_state(c);
    return r->job.fiber ? "retrying" : "stopped";
}

void runner_put_status(const struct runner *r, const struct core *map, struct buf *out)
{
    const struct consumer *c = &r->consumer;
    const struct definition_status status = {
        .keyspace = c->keyspace,
        .name = c->name,
        .type = str_of(c->definition.type ? consumer_type_name(c->definition.type) : "consumer"),
        .state = str_of(runner_state(r)),
        .error = consumer_error_name(c->cursor.error)};

    catalogue_put_status(map, &status, out);
}

/* ---- Subscriptions ---- */

struct subscription_report {
    const struct core *map;
    const struct core_keyspace *keyspace;
    struct buf *out;
};

static void put_reader(const struct core *map, str subscription, bool *first, struct buf *out)
{
    u32 keyspace_count, count;
    const struct core_keyspace *const *keyspaces = core_keyspaces(map, &keyspace_count);
    char id[48];

    for (u32 k = 0; k < keyspace_count; k++) {
        const struct core_definition *const *all = core_definitions(map, keyspaces[k]->id, &count);
        for (u32 i = 0; i < count; i++) {
            snprintf(id, sizeof id, SUBSCRIPTION_CONSUMER_PREFIX "%u:%" PRIu64 ":",
                     keyspaces[k]->id, all[i]->made);
            if (!is_consumer_kind(all[i]->kind) || !str_begins(subscription, str_of(id))) continue;
            json_put_text(out, first, "consumer", core_str(&all[i]->name));
            json_put_text(out, first, "into", core_str(&keyspaces[k]->name));
            return;
        }
    }
}

static void put_subscription(void *context, str name)
{
    const struct subscription_report *report = context;
    bool first = true;

    json_begin_element(report->out);
    json_put_text(report->out, &first, "keyspace", core_str(&report->keyspace->name));
    json_put_text(report->out, &first, "name", name);
    put_reader(report->map, name, &first, report->out);
    buf_append_u8(report->out, '}');
}

void subscriptions_put_status(struct node *n, const struct core *map, struct buf *out)
{
    struct parts *parts = node_parts(n);

    buf_append_text(out, ",\"full-subscriptions\":[");
    for (u32 i = 0; i < parts_count(parts); i++) {
        const struct partition *h = parts_at(parts, i);
        const struct core_part *p = h->part ? core_part(map, h->id) : NULL;
        if (!p || partition_leader(h) != node_self(n)->identity.node) continue;
        struct subscription_report report = {map, core_keyspace(map, p->keyspace), out};
        kv_each_full_subscription(part_machine(h->part), put_subscription, &report);
    }
    buf_append_u8(out, ']');
}
