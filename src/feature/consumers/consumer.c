/* See consumer.h. */
#include "feature/consumers/consumer.h"

#include "feature/consumers/feature.h"
#include "frontend/redis/door_state.h"
#include "model/core/topics.h"
#include "model/kv/redis/cursors.h"
#include "model/kv/redis/restore_subscriptions.h"

#include <inttypes.h>
#include <stdio.h>

const struct core_definition *consumer_named(const struct core *map, u32 keyspace, str name)
{
    const struct core_definition *d = core_definition_named(map, keyspace, CORE_CONSUMER, name);

    return d ? d : core_definition_named(map, keyspace, CORE_VIEW, name);
}

/* A user who replaces a consumer's function runs code with the rights of the consumer's owner. */
static const char *refuses_functions(const struct core *map, u32 keyspace, str user)
{
    struct consumer_definition d;
    struct problem problem;
    u32 count;
    const struct core_definition *const *all = core_definitions(map, keyspace, &count);

    for (u32 i = 0; i < count; i++) {
        str owner = core_str(&all[i]->owner);
        if (is_consumer_kind(all[i]->kind) && owner.len && !str_equal(owner, user) &&
            consumer_parse(all[i]->text, &d, &problem) && d.action == ACTION_FUNCTION)
            return "NOPERM a consumer of another user calls the functions of this keyspace; only "
                   "that user or an administrator may change them";
    }
    return NULL;
}

static bool awaits_subscription(const struct core *map, str name)
{
    char token[CONSUMER_TOKEN_BYTES];
    u32 keyspace_count, count;
    const struct core_keyspace *const *keyspaces = core_keyspaces(map, &keyspace_count);

    if (!str_take_prefix(&name, STR(SUBSCRIPTION_RESTORED_PREFIX))) return false;
    for (u32 k = 0; k < keyspace_count; k++) {
        const struct core_definition *const *all = core_definitions(map, keyspaces[k]->id, &count);
        for (u32 i = 0; i < count; i++) {
            if (!is_consumer_kind(all[i]->kind)) continue;
            consumer_put_token(all[i], token);
            if (str_equal(name, str_of(token))) return true;
        }
    }
    return false;
}

const struct redis_hooks consumer_hooks = {.refuses_functions = refuses_functions,
                                           .awaits_subscription = awaits_subscription};

void consumer_put_token(const struct core_definition *d, char out[CONSUMER_TOKEN_BYTES])
{
    snprintf(out, CONSUMER_TOKEN_BYTES, "%016" PRIx64, consumer_token_of(d->text));
}

bool consumer_is_inherited(const struct consumer *c)
{
    return !c->owner.len || c->cursor.served.adoptions != c->definition.controls.requests.adoptions;
}

bool consumer_init(struct consumer *c, const struct core_definition *d)
{
    struct problem problem;

    *c = (struct consumer){.keyspace = core_definition_keyspace(d->id),
                           .kind = d->kind,
                           .made = d->made,
                           .epoch = d->changed,
                           .name = str_copy(core_str(&d->name)),
                           .owner = str_copy(core_str(&d->owner)),
                           .text = str_copy(d->text)};
    consumer_put_token(d, c->token);
    snprintf(c->id, sizeof c->id, SUBSCRIPTION_CONSUMER_PREFIX "%u:%" PRIu64 ":%s", c->keyspace,
             c->made, c->token);
    snprintf(c->restored_id, sizeof c->restored_id, SUBSCRIPTION_RESTORED_PREFIX "%s", c->token);
    cursor_init(&c->cursor);
    return consumer_parse(c->text, &c->definition, &problem) &&
           (c->definition.type == CONSUMER_VIEW) == (d->kind == CORE_VIEW);
}

void consumer_done(struct consumer *c)
{
    str_free(&c->name);
    str_free(&c->owner);
    str_free(&c->text);
    cursor_done(&c->cursor);
}

/* ---- Requests ---- */

const struct core_keyspace *consumer_find_keyspace(struct job *job, str name, bool is_topic)
{
    const struct core *map = job_map(job);
    const struct core_keyspace *k = !map       ? NULL
                                    : is_topic ? core_topic_named(map, name)
                                               : core_keyspace_named(map, name);

    if (!k)
        (void)job_fail(job, "ERR there is no %s '%.*s'", is_topic ? "topic" : "keyspace",
                       STR_ARG(name));
    return k;
}

bool consumer_find_source(struct job *job, const struct consumer *c, u32 *id)
{
    const struct core_keyspace *k = consumer_find_keyspace(job, c->definition.source,
                                                           c->definition.is_from_topic);

    if (!k) return false;
    *id = k->id;
    return c->definition.is_from_topic ||
           (k->id != CORE_KEYSPACE && k->settings[CORE_MODEL] == CORE_MODEL_REDIS &&
            core_engine_traits(k)->has_leader) ||
           job_fail(job, "ERR from= needs a linearizable Redis keyspace with leader=yes");
}

bool consumer_check_empty(struct job *job, u32 keyspace)
{
    struct commands list = {0};

    COMMANDS_ADD(&list, STR("SELECT"), NUMBER_STR(VIEW_SPARE_DATABASE));
    COMMANDS_ADD(&list, STR("DBSIZE"));
    COMMANDS_ADD(&list, STR("SELECT"), STR("0"));
    COMMANDS_ADD(&list, STR("DBSIZE"));
    return job_send(job, keyspace, &list) &&
           (str_equal(job->replies, STR("+OK\r\n:0\r\n+OK\r\n:0\r\n")) ||
            job_fail(job, "ERR a view needs an empty keyspace of its own"));
}

bool consumer_read_cursor(struct job *job, struct consumer *c)
{
    struct commands list = {0};
    str rest, whole, state;
    i64 count;

    COMMANDS_ADD(&list, STR("Q.CONSUMER"), STR("CURSOR"), str_of(c->token));
    if (!job_send(job, c->keyspace, &list)) return false;
    cursor_done(&c->cursor);
    if (!resp_take_number(job->replies, '*', &count, &rest) ||
        !resp_take_number(rest, ':', &c->version, &rest) ||
        !resp_take_bulk(&rest, &whole, &state) || (state.len && !cursor_decode(state, &c->cursor)))
        return job_reply_is_malformed(job);
    c->is_dropped = c->version && !state.len;
    return true;
}

static bool take_position(str *rest, struct change_place *out)
{
    str whole, text;

    return resp_take_bulk(rest, &whole, &text) && change_place_parse(text, out);
}

bool consumer_read_barrier(struct job *job, const struct consumer *c, u32 source,
                           struct change_place *out)
{
    struct commands list = {0};

    COMMANDS_ADD(&list, STR("Q.FEED"), STR("BARRIER"), str_of(c->id));
    if (!job_send(job, source, &list)) return false;
    return take_position(&job->replies, out) || job_reply_is_malformed(job);
}

bool consumer_fetch(struct job *job, const struct consumer *c, u32 source, u32 count, u32 block_ms,
                    struct change_place *upto, str *records)
{
    struct commands list = {0};
    char after[CHANGE_PLACE_TEXT];
    const str words[] = {STR("Q.FEED"), STR("FETCH"),
                         str_of(c->id), change_place_print(&c->cursor.place, after),
                         STR("COUNT"),  NUMBER_STR(count),
                         STR("BLOCK"),  NUMBER_STR(block_ms)};
    i64 number;

    commands_add(&list, words, block_ms ? 8 : 6);
    if (!job_send(job, source, &list)) return false;
    return (resp_take_number(job->replies, '*', &number, records) && take_position(records, upto) &&
            resp_take_number(*records, '*', &number, records)) ||
           job_reply_is_malformed(job);
}

void consumer_put_topic_read(const struct consumer *c, u32 lane, u32 count, struct commands *out)
{
    i64 offset = lane < c->cursor.lane_count ? c->cursor.lanes[lane].offset : OFFSET_AT_START;

    COMMANDS_ADD(out, STR("Q.TOPIC"), STR("READ"), c->definition.source, NUMBER_STR(lane),
                 NUMBER_STR(offset == OFFSET_AT_START ? 0 : offset), STR("COUNT"),
                 NUMBER_STR(count));
}
