/* DescribeClientQuotas and AlterClientQuotas. An entity is the owner of a quota= or clientquota=
 * rule, together with the rule's client id. */
#include "frontend/kafka/security/edits.h"
#include "frontend/kafka/security/security.h"
#include "security/auth/quota.h"

enum match_type { MATCH_EXACT, MATCH_DEFAULT, MATCH_ANY };

static const char user_type[] = "user";
static const char client_type[] = "client-id";
static const char *const keys[AUTH_QUOTA_DIRECTIONS] = {"producer_byte_rate", "consumer_byte_rate"};

/* ---- DescribeClientQuotas ---- */

/* A null name is the default. */
static struct kafka_entity_data_array entity_of(const struct core_user *owner,
                                                const struct auth_word *w,
                                                struct kafka_entity_data room[2])
{
    struct kafka_entity_data_array entity = {room, 0};

    if (!w->quota.ignores_user)
        room[entity.count++] = (struct kafka_entity_data){
            str_of(user_type), owner->is_role ? (str){0} : core_str(&owner->name)};
    if (w->quota.client == AUTH_CLIENT_NAMED)
        room[entity.count++] = (struct kafka_entity_data){str_of(client_type),
                                                          w->text.len ? w->text : STR("")};
    if (w->quota.client == AUTH_CLIENT_EACH)
        room[entity.count++] = (struct kafka_entity_data){.entity_type = str_of(client_type)};
    return entity;
}

static bool has_component(struct kafka_entity_data_array entity,
                          const struct kafka_component_data *c)
{
    for (u32 i = 0; i < entity.count; i++) {
        str name = entity.at[i].entity_name;
        if (!str_equal(entity.at[i].entity_type, c->entity_type)) continue;
        return c->match_type == MATCH_ANY ||
               (c->match_type == MATCH_DEFAULT ? !name.at : name.at && str_equal(name, c->match));
    }
    return false;
}

static bool matches(const struct kafka_describe_client_quotas_request *filter,
                    struct kafka_entity_data_array entity)
{
    for (u32 i = 0; i < filter->components.count; i++)
        if (!has_component(entity, &filter->components.at[i])) return false;
    return !filter->strict || entity.count == filter->components.count;
}

/* The rule of the same entity for one direction, or NULL. */
static const struct auth_word *sibling(const struct auth_set *s, const struct auth_word *w,
                                       enum auth_quota_direction direction)
{
    struct auth_word wanted = *w;

    wanted.quota.direction = (u8)direction;
    for (u32 i = 0; i < s->count; i++)
        if (auth_quota_is_same(&s->words[i], &wanted)) return &s->words[i];
    return NULL;
}

static void append_entry(struct kafka_call *call, struct kafka_entity_data_array entity,
                         const struct auth_set *s, const struct auth_word *w, struct buf *entries)
{
    struct kafka_describe_client_quotas_entry_data entry = {
        .entity = KAFKA_NEW_ARRAY(&call->arena, entity_data, entity.count),
        .values.at = kafka_alloc(call, AUTH_QUOTA_DIRECTIONS, sizeof *entry.values.at)};

    for (u32 i = 0; i < entity.count; i++)
        entry.entity.at[i] = (struct kafka_entity_data){
            entity.at[i].entity_type, kafka_copy_str(&call->arena, entity.at[i].entity_name)};
    for (enum auth_quota_direction d = 0; d < AUTH_QUOTA_DIRECTIONS; d++) {
        const struct auth_word *rule = sibling(s, w, d);
        if (rule)
            entry.values.at[entry.values.count++] = (struct kafka_value_data){
                str_of(keys[d]), (double)rule->quota.rate};
    }
    buf_append(entries, &entry, sizeof entry);
}

static void describe_owner(struct kafka_call *call, const struct core_user *owner,
                           struct buf *entries)
{
    struct auth_rules *rules = auth_rules_parse(owner->rules);
    struct kafka_entity_data room[2];

    for (u32 i = 0; rules && i < rules->sets[0]->count; i++) {
        const struct auth_word *w = &rules->sets[0]->words[i];
        if (w->kind != AUTH_QUOTA || w->quota.direction >= AUTH_QUOTA_DIRECTIONS) continue;
        if (w->quota.direction == AUTH_QUOTA_FETCH &&
            sibling(rules->sets[0], w, AUTH_QUOTA_PRODUCE))
            continue; /* one entry has both */
        struct kafka_entity_data_array entity = entity_of(owner, w, room);
        if (matches(call->request, entity)) append_entry(call, entity, rules->sets[0], w, entries);
    }
    auth_rules_free(rules);
}

/* A filter for addresses is valid, and finds nothing. */
static const char *filter_problem(const struct kafka_describe_client_quotas_request *filter)
{
    for (u32 i = 0; i < filter->components.count; i++) {
        const struct kafka_component_data *c = &filter->components.at[i];
        if (!str_equal(c->entity_type, str_of(user_type)) &&
            !str_equal(c->entity_type, str_of(client_type)) &&
            !str_equal(c->entity_type, STR("ip")))
            return "an entity type is user or client-id";
        if (c->match_type < MATCH_EXACT || c->match_type > MATCH_ANY ||
            (c->match_type == MATCH_EXACT) != (c->match.at != NULL))
            return "a component has a name if and only if its match type is exact";
        for (u32 j = 0; j < i; j++)
            if (str_equal(filter->components.at[j].entity_type, c->entity_type))
                return "the filter names an entity type twice";
    }
    return NULL;
}

void kafka_describe_quotas(struct kafka_call *call)
{
    struct kafka_describe_client_quotas_response *response = call->response;
    const char *problem = filter_problem(call->request);
    struct buf entries = {0};

    if (!kafka_authorize_cluster(call, KAFKA_OP_DESCRIBE_CONFIGS)) {
        kafka_result_fail(KAFKA_RESULT(response), KAFKA_CLUSTER_AUTHORIZATION_FAILED,
                          kafka_not_authorized_text);
    } else if (problem) {
        kafka_result_fail(KAFKA_RESULT(response), KAFKA_INVALID_REQUEST, problem);
    } else {
        u32 count;
        const struct core_user *const *users = core_users(kafka_map(call->frontend), &count);
        for (u32 i = 0; i < count; i++)
            if (kafka_rules_mention(users[i], "quota=")) describe_owner(call, users[i], &entries);
        response->entries.count = (u32)(entries.len / sizeof *response->entries.at);
        response->entries.at = kafka_alloc(call, entries.len, 1);
        mem_copy(response->entries.at, buf_bytes(&entries), entries.len);
    }
    buf_done(&entries);
    kafka_respond(call);
}

/* ---- AlterClientQuotas ---- */

static const char *read_entity(struct kafka_entity_data_array entity, struct kafka_principal *owner,
                               struct auth_word *rule)
{
    *owner = (struct kafka_principal){true, STR(AUTH_EVERYONE)};
    *rule = (struct auth_word){.kind = AUTH_QUOTA,
                               .quota = {.client = AUTH_CLIENT_ALL, .ignores_user = true}};
    for (u32 i = 0; i < entity.count; i++) {
        str type = entity.at[i].entity_type;
        str name = entity.at[i].entity_name;
        if (str_equal(type, str_of(user_type)) && rule->quota.ignores_user) {
            rule->quota.ignores_user = false;
            if (name.at) *owner = (struct kafka_principal){false, name};
        } else if (str_equal(type, str_of(client_type)) && rule->quota.client == AUTH_CLIENT_ALL) {
            rule->quota.client = name.at ? AUTH_CLIENT_NAMED : AUTH_CLIENT_EACH;
            rule->text = name;
        } else {
            return "an entity is a user, a client-id, or both";
        }
    }
    if (!entity.count) return "the entity is empty";
    if (rule->text.len > AUTH_QUOTA_CLIENT_BYTES_MAX) return "a client id has at most 1024 bytes";
    return kafka_principal_problem(*owner);
}

static const char *read_operation(const struct kafka_op_data *op, struct auth_word *rule)
{
    rule->quota.direction = 0;
    while (!str_equal(op->key, str_of(keys[rule->quota.direction])))
        if (++rule->quota.direction == AUTH_QUOTA_DIRECTIONS)
            return "only producer_byte_rate and consumer_byte_rate are supported";
    rule->quota.rate = 0;
    if (op->remove) return NULL;
    if (op->value >= 1 && op->value <= (double)AUTH_QUOTA_RATE_MAX)
        rule->quota.rate = (u64)op->value;
    /* Beyond that range there are no fractions, and clients send Long.MAX_VALUE for "unlimited". */
    if (op->value > (double)AUTH_QUOTA_RATE_MAX) rule->quota.rate = AUTH_QUOTA_RATE_MAX;
    return rule->quota.rate && (rule->quota.rate == AUTH_QUOTA_RATE_MAX ||
                                (double)rule->quota.rate == op->value)
               ? NULL
               : "a rate is a positive whole number of bytes per second";
}

static const char *add_entry(struct kafka_call *call,
                             const struct kafka_alter_client_quotas_request_entry_data *entry,
                             struct kafka_result result)
{
    const struct kafka_alter_client_quotas_request *request = call->request;
    struct kafka_edit edit = {.result = result};
    struct auth_word rule;
    u32 directions = 0;

    const char *problem = read_entity(entry->entity, &edit.principal, &rule);
    if (problem) return problem;
    if (!edit.principal.is_role && access_is_open(call->frontend->security->access))
        return kafka_no_users_text;
    for (u32 i = 0; i < entry->ops.count; i++) {
        problem = read_operation(&entry->ops.at[i], &rule);
        if (problem) return problem;
        if (directions & BIT(rule.quota.direction)) return "the entry names a key twice";
        directions |= BIT(rule.quota.direction);
        if (request->validate_only) continue;
        struct buf *word = kafka_body(call);
        auth_quota_print(&rule, word);
        edit.word = kafka_copy_str(&call->arena, buf_str(word));
        edit.removes = !rule.quota.rate;
        kafka_edits_add(call, edit);
    }
    return NULL;
}

void kafka_alter_quotas(struct kafka_call *call)
{
    const struct kafka_alter_client_quotas_request *request = call->request;
    struct kafka_alter_client_quotas_response *response = call->response;

    if (request->entries.count > KAFKA_SECURITY_ITEMS_MAX) {
        kafka_disconnect(call, kafka_too_many_items_text);
        return;
    }
    bool is_allowed = kafka_authorize_cluster(call, KAFKA_OP_ALTER_CONFIGS);
    response->entries = KAFKA_NEW_ARRAY(&call->arena, alter_client_quotas_response_entry_data,
                                        request->entries.count);
    for (u32 i = 0; i < request->entries.count; i++) {
        struct kafka_result result = KAFKA_RESULT(&response->entries.at[i]);
        response->entries.at[i].entity = request->entries.at[i].entity;
        const char *problem = is_allowed ? add_entry(call, &request->entries.at[i], result)
                                         : kafka_not_authorized_text;
        if (problem)
            kafka_result_fail(
                result, is_allowed ? KAFKA_INVALID_REQUEST : KAFKA_CLUSTER_AUTHORIZATION_FAILED,
                problem);
    }
    kafka_edits_apply(call);
}
