/* DescribeAcls, CreateAcls and DeleteAcls. A binding is one operation of an allow= or deny= rule. */
#include "frontend/kafka/security/edits.h"
#include "frontend/kafka/security/security.h"

#include <stdlib.h>

enum pattern { PATTERN_ANY = 1, PATTERN_MATCH, PATTERN_LITERAL, PATTERN_PREFIXED };
enum permission { PERMISSION_ANY = 1, PERMISSION_DENY, PERMISSION_ALLOW };

/* Kafka knows more types and operations. A filter may name them, and finds nothing. */
#define RESOURCE_TYPE_MAX 7
#define OPERATION_MAX     15
#define FILTERS_MAX       1000u /* each is compared with every binding */

static const char user_prefix[] = "User:";
static const char role_prefix[] = "Role:";

struct binding { /* all texts are in the call's arena */
    struct kafka_principal owner;
    str principal; /* as Kafka writes it */
    struct auth_acl acl;
    enum kafka_operation operation;
    enum permission permission;
    u32 filter; /* the first that matches */
};

struct bindings {
    struct binding *at;
    u32 count, cap;
};

static str host_of(const struct auth_acl *acl) { return acl->host.len ? acl->host : STR("*"); }

static i8 pattern_of(const struct auth_acl *acl)
{
    return acl->is_prefix ? PATTERN_PREFIXED : PATTERN_LITERAL;
}

/* NULL: the request may go on. */
static const char *check_access(struct kafka_call *call, enum kafka_operation op,
                                enum kafka_error *error)
{
    *error = KAFKA_SECURITY_DISABLED;
    if (access_is_open(call->frontend->security->access)) return kafka_no_users_text;
    *error = KAFKA_CLUSTER_AUTHORIZATION_FAILED;
    if (!kafka_authorize_users(call, op)) return kafka_not_authorized_text;
    *error = KAFKA_INVALID_REQUEST;
    return NULL;
}

static void add_edit(struct kafka_call *call, const struct binding *b, bool removes,
                     struct kafka_result result)
{
    struct auth_acl acl = b->acl;
    struct buf *word = kafka_body(call);

    acl.operations = BIT(b->operation);
    buf_printf(word, "%s%s=", removes ? "no" : "",
               b->permission == PERMISSION_ALLOW ? "allow" : "deny");
    auth_acl_print(&acl, word);
    kafka_edits_add(call, (struct kafka_edit){b->owner, kafka_copy_str(&call->arena, buf_str(word)),
                                              removes, .result = result});
}

/* ---- filters ---- */

static const char bad_filter[] = "the filter has an unknown type, operation or permission";

static bool is_valid_filter(const struct kafka_delete_acls_filter *f)
{
    return f->resource_type_filter >= KAFKA_ON_ANY &&
           f->resource_type_filter <= RESOURCE_TYPE_MAX && f->pattern_type_filter >= PATTERN_ANY &&
           f->pattern_type_filter <= PATTERN_PREFIXED && f->operation >= KAFKA_OP_ANY &&
           f->operation <= OPERATION_MAX && f->permission_type >= PERMISSION_ANY &&
           f->permission_type <= PERMISSION_ALLOW;
}

static bool matches_resource(const struct kafka_delete_acls_filter *f, const struct auth_acl *acl)
{
    if (f->resource_type_filter != KAFKA_ON_ANY && f->resource_type_filter != (i8)acl->resource)
        return false;
    if (f->pattern_type_filter >= PATTERN_LITERAL && f->pattern_type_filter != pattern_of(acl))
        return false;
    if (!f->resource_name_filter.at) return true;
    return f->pattern_type_filter == PATTERN_MATCH
               ? auth_acl_matches_name(acl, f->resource_name_filter)
               : str_equal(f->resource_name_filter, acl->name);
}

static bool matches(const struct kafka_delete_acls_filter *f, const struct binding *b)
{
    return (f->operation == KAFKA_OP_ANY || f->operation == (i8)b->operation) &&
           (f->permission_type == PERMISSION_ANY || f->permission_type == (i8)b->permission) &&
           (!f->principal_filter.at || str_equal(f->principal_filter, b->principal)) &&
           (!f->host_filter.at || str_equal(f->host_filter, host_of(&b->acl))) &&
           matches_resource(f, &b->acl) && is_valid_filter(f);
}

/* Adds the operations of one rule that a filter matches. */
static void find_in_rule(struct kafka_call *call, struct kafka_delete_acls_filter_array filters,
                         struct binding b, struct bindings *out)
{
    for (b.operation = KAFKA_OP_ALL; b.operation < KAFKA_OP_END; b.operation++) {
        if (!(b.acl.operations & BIT(b.operation))) continue;
        b.filter = 0;
        while (b.filter < filters.count && !matches(&filters.at[b.filter], &b)) b.filter++;
        if (b.filter == filters.count) continue;
        out->at = mem_grow(out->at, out->count, &out->cap, sizeof *out->at);
        struct binding *kept = &out->at[out->count++];
        *kept = b;
        kept->acl.name = kafka_copy_str(&call->arena, b.acl.name);
        kept->acl.host = kafka_copy_str(&call->arena, b.acl.host);
    }
}

static void find_in_user(struct kafka_call *call, struct kafka_delete_acls_filter_array filters,
                         const struct core_user *user, struct bindings *out)
{
    struct auth_rules *rules = auth_rules_parse(user->rules);
    struct binding b = {
        .owner = {user->is_role, kafka_copy_str(&call->arena, core_str(&user->name))}};
    bool is_everyone = str_equal(b.owner.name, STR(AUTH_EVERYONE));

    b.principal = kafka_printf(&call->arena, "%s%.*s",
                               user->is_role && !is_everyone ? role_prefix : user_prefix,
                               STR_ARG(b.owner.name));
    for (u32 i = 0; rules && i < rules->sets[0]->count; i++) {
        const struct auth_word *w = &rules->sets[0]->words[i];
        if (w->kind != AUTH_ALLOW && w->kind != AUTH_DENY) continue;
        b.acl = auth_acl_of(w);
        b.permission = w->kind == AUTH_ALLOW ? PERMISSION_ALLOW : PERMISSION_DENY;
        find_in_rule(call, filters, b, out);
    }
    auth_rules_free(rules);
}

/* The caller frees `at`. */
static struct bindings find_bindings(struct kafka_call *call,
                                     struct kafka_delete_acls_filter_array filters)
{
    struct bindings found = {0};
    u32 count;
    const struct core_user *const *users = core_users(kafka_map(call->frontend), &count);

    for (u32 i = 0; i < count; i++)
        if (kafka_rules_mention(users[i], " allow=") || kafka_rules_mention(users[i], " deny="))
            find_in_user(call, filters, users[i], &found);
    return found;
}

/* ---- DescribeAcls ---- */

static int compare_resources(const struct auth_acl *a, const struct auth_acl *b)
{
    if (a->resource != b->resource) return (int)a->resource - (int)b->resource;
    if (a->is_prefix != b->is_prefix) return a->is_prefix - b->is_prefix;
    return str_compare(a->name, b->name);
}

static int compare_bindings(const void *a, const void *b)
{
    const struct binding *x = a;
    const struct binding *y = b;
    int order = compare_resources(&x->acl, &y->acl);

    if (!order) order = str_compare(x->principal, y->principal);
    if (!order) order = str_compare(x->acl.host, y->acl.host);
    if (!order) order = (int)x->permission - (int)y->permission;
    return order ? order : (int)x->operation - (int)y->operation;
}

static void describe(struct kafka_call *call, struct bindings found)
{
    struct kafka_describe_acls_response *response = call->response;
    struct kafka_acl_description *acls = kafka_alloc(call, found.count, sizeof *acls);
    struct kafka_describe_acls_resource *resource = NULL;

    if (found.count) qsort(found.at, found.count, sizeof *found.at, compare_bindings);
    response->resources.at = kafka_alloc(call, found.count, sizeof *resource);
    for (u32 i = 0; i < found.count; i++) {
        const struct binding *b = &found.at[i];
        if (!resource || compare_resources(&b[-1].acl, &b->acl)) {
            resource = &response->resources.at[response->resources.count++];
            resource->resource_type = (i8)b->acl.resource;
            resource->resource_name = b->acl.name;
            resource->pattern_type = pattern_of(&b->acl);
            resource->acls.at = &acls[i];
        }
        acls[i] = (struct kafka_acl_description){.principal = b->principal,
                                                 .host = host_of(&b->acl),
                                                 .operation = (i8)b->operation,
                                                 .permission_type = (i8)b->permission};
        resource->acls.count++;
    }
}

void kafka_describe_acls(struct kafka_call *call)
{
    const struct kafka_describe_acls_request *request = call->request;
    struct kafka_describe_acls_response *response = call->response;
    struct kafka_delete_acls_filter filter = {.resource_type_filter = request->resource_type_filter,
                                              .resource_name_filter = request->resource_name_filter,
                                              .pattern_type_filter = request->pattern_type_filter,
                                              .principal_filter = request->principal_filter,
                                              .host_filter = request->host_filter,
                                              .operation = request->operation,
                                              .permission_type = request->permission_type};
    enum kafka_error error;
    const char *problem = check_access(call, KAFKA_OP_DESCRIBE, &error);

    if (!problem && !is_valid_filter(&filter)) problem = bad_filter;
    if (problem) {
        kafka_result_fail(KAFKA_RESULT(response), error, problem);
    } else {
        struct bindings found = find_bindings(call,
                                              (struct kafka_delete_acls_filter_array){&filter, 1});
        describe(call, found);
        mem_free(found.at);
    }
    kafka_respond(call);
}

/* ---- CreateAcls ---- */

static const char *read_principal(str text, struct kafka_principal *out)
{
    size_t prefix_bytes = sizeof user_prefix - 1;

    out->is_role = str_begins(text, str_of(role_prefix));
    if (!out->is_role && !str_begins(text, str_of(user_prefix)))
        return "a principal is User:NAME, User:* or Role:NAME";
    out->name = str_from(text.at + prefix_bytes, text.len - prefix_bytes);
    if (!str_equal(out->name, STR(AUTH_EVERYONE))) return kafka_principal_problem(*out);
    if (out->is_role) return "the principal for all users is User:*";
    out->is_role = true;
    return NULL;
}

static const char *read_resource(const struct kafka_acl_creation *c, struct auth_acl *out)
{
    if (c->resource_type < KAFKA_ON_TOPIC || c->resource_type >= KAFKA_ON_END)
        return "a binding is for a topic, a group, a transactional id or the cluster";
    if (c->resource_pattern_type != PATTERN_LITERAL && c->resource_pattern_type != PATTERN_PREFIXED)
        return "the pattern type of a binding is literal or prefixed";
    if (!c->resource_name.len || c->resource_name.len > AUTH_ACL_NAME_BYTES_MAX)
        return "a resource name has 1 to 1024 bytes";
    out->resource = (enum kafka_resource)c->resource_type;
    out->is_prefix = c->resource_pattern_type == PATTERN_PREFIXED;
    out->name = c->resource_name;
    if (out->resource == KAFKA_ON_CLUSTER &&
        (out->is_prefix || !str_equal(out->name, KAFKA_CLUSTER_NAME)))
        return "the cluster has the literal name kafka-cluster";
    return NULL;
}

static bool is_address_or_network(str host)
{
    struct auth_rules *rules = auth_rules_new();
    struct buf word = {0};

    buf_append_text(&word, "allow=all:cluster:");
    buf_append_str(&word, host);
    bool is_valid = !auth_rules_take(rules, buf_str(&word));
    buf_done(&word);
    auth_rules_free(rules);
    return is_valid;
}

static const char *read_creation(const struct kafka_acl_creation *c, struct binding *out)
{
    if (c->operation < KAFKA_OP_ALL || c->operation >= KAFKA_OP_END)
        return "a binding cannot have this operation";
    if (c->permission_type != PERMISSION_ALLOW && c->permission_type != PERMISSION_DENY)
        return "the permission of a binding is allow or deny";
    out->operation = (enum kafka_operation)c->operation;
    out->permission = (enum permission)c->permission_type;
    if (!str_equal(c->host, STR("*"))) {
        if (!is_address_or_network(c->host)) return "a host is *, an IP address or a network";
        out->acl.host = c->host;
    }
    const char *problem = read_resource(c, &out->acl);
    return problem ? problem : read_principal(c->principal, &out->owner);
}

void kafka_create_acls(struct kafka_call *call)
{
    const struct kafka_create_acls_request *request = call->request;
    struct kafka_create_acls_response *response = call->response;
    enum kafka_error error;
    const char *refusal = check_access(call, KAFKA_OP_ALTER, &error);

    if (request->creations.count > KAFKA_SECURITY_ITEMS_MAX) {
        kafka_disconnect(call, kafka_too_many_items_text);
        return;
    }
    response->results = KAFKA_NEW_ARRAY(&call->arena, acl_creation_result,
                                        request->creations.count);
    for (u32 i = 0; i < request->creations.count; i++) {
        struct binding b = {0};
        const char *problem = refusal ? refusal : read_creation(&request->creations.at[i], &b);
        if (problem)
            kafka_result_fail(KAFKA_RESULT(&response->results.at[i]), error, problem);
        else
            add_edit(call, &b, false, KAFKA_RESULT(&response->results.at[i]));
    }
    kafka_edits_apply(call);
}

/* ---- DeleteAcls ---- */

static void delete_matches(struct kafka_call *call, struct kafka_delete_acls_filter_array filters,
                           struct kafka_delete_acls_filter_result *results)
{
    struct bindings found = find_bindings(call, filters);

    for (u32 i = 0; i < found.count; i++) results[found.at[i].filter].matching_acls.count++;
    for (u32 i = 0; i < filters.count; i++) {
        results[i].matching_acls.at = kafka_alloc(call, results[i].matching_acls.count,
                                                  sizeof *results[i].matching_acls.at);
        results[i].matching_acls.count = 0;
    }
    for (u32 i = 0; i < found.count; i++) {
        const struct binding *b = &found.at[i];
        struct kafka_delete_acls_filter_result *result = &results[b->filter];
        struct kafka_delete_acls_matching_acl *match =
            &result->matching_acls.at[result->matching_acls.count++];
        *match = (struct kafka_delete_acls_matching_acl){.resource_type = (i8)b->acl.resource,
                                                         .resource_name = b->acl.name,
                                                         .pattern_type = pattern_of(&b->acl),
                                                         .principal = b->principal,
                                                         .host = host_of(&b->acl),
                                                         .operation = (i8)b->operation,
                                                         .permission_type = (i8)b->permission};
        add_edit(call, b, true, KAFKA_RESULT(match));
    }
    mem_free(found.at);
}

void kafka_delete_acls(struct kafka_call *call)
{
    const struct kafka_delete_acls_request *request = call->request;
    struct kafka_delete_acls_response *response = call->response;
    enum kafka_error error;
    const char *refusal = check_access(call, KAFKA_OP_ALTER, &error);

    if (request->filters.count > KAFKA_SECURITY_ITEMS_MAX) {
        kafka_disconnect(call, kafka_too_many_items_text);
        return;
    }
    if (!refusal && request->filters.count > FILTERS_MAX)
        refusal = "a request may have at most 1,000 filters";
    response->filter_results = KAFKA_NEW_ARRAY(&call->arena, delete_acls_filter_result,
                                               request->filters.count);
    for (u32 i = 0; i < request->filters.count; i++)
        if (refusal || !is_valid_filter(&request->filters.at[i]))
            kafka_result_fail(KAFKA_RESULT(&response->filter_results.at[i]), error,
                              refusal ? refusal : bad_filter);
    if (!refusal) delete_matches(call, request->filters, response->filter_results.at);
    kafka_edits_apply(call);
}
