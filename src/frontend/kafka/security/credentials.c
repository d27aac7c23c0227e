/* DescribeUserScramCredentials and AlterUserScramCredentials. The client salts the password, so
 * nothing here is slow. */
#include "base/mutant.h"
#include "frontend/kafka/security/edits.h"
#include "frontend/kafka/security/security.h"

#include <stdlib.h>

static const char no_credential[] = "the user has no such SCRAM credential";

static int compare_names(const void *a, const void *b)
{
    return str_compare(*(const str *)a, *(const str *)b);
}

/* Sorts the names and drops the repeated ones. */
static void make_set(struct kafka_str_array *names)
{
    u32 kept = 0;

    qsort(names->at, names->count, sizeof *names->at, compare_names);
    for (u32 i = 0; i < names->count; i++)
        if (!kept || !str_equal(names->at[kept - 1], names->at[i]))
            names->at[kept++] = names->at[i];
    names->count = kept;
}

static struct kafka_principal user_named(str name)
{
    return (struct kafka_principal){.name = name};
}

/* ---- DescribeUserScramCredentials ---- */

static struct kafka_str_array names_to_describe(struct kafka_call *call)
{
    const struct kafka_describe_user_scram_credentials_request *request = call->request;
    u32 count;
    const struct core_user *const *users = core_users(kafka_map(call->frontend), &count);
    struct kafka_str_array names = {
        .at = kafka_alloc(call, request->users.count ? request->users.count : count, sizeof(str))};

    for (u32 i = 0; i < request->users.count; i++)
        names.at[names.count++] = request->users.at[i].name;
    for (u32 i = 0; i < count && !request->users.count; i++)
        if (kafka_rules_mention(users[i], " " SCRAM_WORD_PREFIX))
            names.at[names.count++] = core_str(&users[i]->name);
    make_set(&names);
    return names;
}

static void describe_user(struct kafka_call *call, str name,
                          struct kafka_describe_user_scram_credentials_result *result)
{
    struct auth_rules *rules = kafka_rules_of(call, user_named(name));
    struct kafka_credential_info *infos = kafka_alloc(call, SCRAM_MECHANISMS_END, sizeof *infos);
    struct scram_credential c;

    result->user = name;
    result->credential_infos.at = infos;
    for (enum scram_mechanism m = SCRAM_SHA_256; rules && m < SCRAM_MECHANISMS_END; m++) {
        const struct auth_word *w = scram_find(rules->sets[0], m);
        if (w && scram_credential_parse(w->text, &c))
            infos[result->credential_infos.count++] = (struct kafka_credential_info){
                .mechanism = (i8)m, .iterations = (i32)c.iterations};
    }
    if (!result->credential_infos.count)
        kafka_result_fail(KAFKA_RESULT(result), KAFKA_RESOURCE_NOT_FOUND, no_credential);
    auth_rules_free(rules);
}

void kafka_describe_scram(struct kafka_call *call)
{
    const struct kafka_describe_user_scram_credentials_request *request = call->request;
    struct kafka_describe_user_scram_credentials_response *response = call->response;

    if (!kafka_authorize_users(call, KAFKA_OP_DESCRIBE)) {
        kafka_result_fail(KAFKA_RESULT(response), KAFKA_CLUSTER_AUTHORIZATION_FAILED,
                          kafka_not_authorized_text);
    } else if (request->users.count > KAFKA_SECURITY_ITEMS_MAX) {
        kafka_result_fail(KAFKA_RESULT(response), KAFKA_INVALID_REQUEST, kafka_too_many_items_text);
    } else {
        struct kafka_str_array names = names_to_describe(call);
        response->results = KAFKA_NEW_ARRAY(&call->arena, describe_user_scram_credentials_result,
                                            names.count);
        for (u32 i = 0; i < names.count; i++)
            describe_user(call, names.at[i], &response->results.at[i]);
    }
    kafka_respond(call);
}

/* ---- AlterUserScramCredentials: all changes of a user are made, or none ---- */

struct alteration {
    struct kafka_call *call;
    struct kafka_str_array names; /* a set, in the order of the results */
    struct kafka_alter_user_scram_credentials_result *results;
    u8 *mechanisms; /* of each user: a bit for each that the request has named so far */
};

/* False: the user's changes have failed. */
static bool begin_item(struct alteration *a, str name, i8 mechanism, struct kafka_result *out)
{
    const str *found = bsearch(&name, a->names.at, a->names.count, sizeof name, compare_names);
    size_t index = (size_t)(found - a->names.at);
    const char *problem = kafka_principal_problem(user_named(name));

    *out = KAFKA_RESULT(&a->results[index]);
    if (*out->error_code) return false;
    if (problem)
        kafka_result_fail(*out, KAFKA_UNACCEPTABLE_CREDENTIAL, problem);
    else if (mechanism < SCRAM_SHA_256 || mechanism >= SCRAM_MECHANISMS_END)
        kafka_result_fail(*out, KAFKA_UNSUPPORTED_SASL_MECHANISM, "unknown SCRAM mechanism");
    else if (a->mechanisms[index] & BIT(mechanism))
        kafka_result_fail(*out, KAFKA_DUPLICATE_RESOURCE, "the request changes a credential twice");
    else
        a->mechanisms[index] |= (u8)BIT(mechanism);
    return !*out->error_code;
}

static void add_deletion(struct alteration *a, const struct kafka_scram_credential_deletion *d)
{
    enum scram_mechanism m = (enum scram_mechanism)d->mechanism;
    struct kafka_edit edit = {.principal = user_named(d->name), .removes = true};

    if (!begin_item(a, d->name, d->mechanism, &edit.result)) return;
    struct auth_rules *rules = kafka_rules_of(a->call, edit.principal);
    if (!rules || !scram_find(rules->sets[0], m))
        kafka_result_fail(edit.result, KAFKA_RESOURCE_NOT_FOUND, no_credential);
    auth_rules_free(rules);
    edit.word = kafka_printf(&a->call->arena, "noscram=%s", scram_hash_name(m));
    kafka_edits_add(a->call, edit);
}

static const char *upsertion_problem(const struct kafka_scram_credential_upsertion *u)
{
    if (u->iterations < SCRAM_ITERATIONS_MIN || u->iterations > SCRAM_ITERATIONS_MAX)
        return "a credential has 4096 to 16384 iterations";
    if (!u->salt.len || u->salt.len > SCRAM_SALT_BYTES_MAX) return "a salt has 1 to 128 bytes";
    if (u->salted_password.len != scram_key_bytes((enum scram_mechanism)u->mechanism))
        return "the salted password does not have the length of the mechanism's hash";
    return NULL;
}

static void add_upsertion(struct alteration *a, const struct kafka_scram_credential_upsertion *u)
{
    struct kafka_edit edit = {.principal = user_named(u->name)};
    struct buf *word = kafka_body(a->call);

    if (!begin_item(a, u->name, u->mechanism, &edit.result)) return;
    const char *problem = upsertion_problem(u);
    if (problem) {
        kafka_result_fail(edit.result, KAFKA_UNACCEPTABLE_CREDENTIAL, problem);
        return;
    }
    struct scram_credential c = {(enum scram_mechanism)u->mechanism, (u32)u->iterations,
                                 .salt_bytes = u->salt.len};
    mem_copy(c.salt, u->salt.at, u->salt.len);
    scram_set_salted_password(&c, u->salted_password);
    scram_credential_print(&c, word);
    edit.word = kafka_copy_str(&a->call->arena, buf_str(word));
    kafka_edits_add(a->call, edit);
}

void kafka_alter_scram(struct kafka_call *call)
{
    const struct kafka_alter_user_scram_credentials_request *request = call->request;
    struct kafka_alter_user_scram_credentials_response *response = call->response;
    u32 items = request->deletions.count + request->upsertions.count;

    if (items > KAFKA_SECURITY_ITEMS_MAX) {
        kafka_disconnect(call, kafka_too_many_items_text);
        return;
    }
    struct alteration a = {call, .names.at = kafka_alloc(call, items, sizeof(str)),
                           .mechanisms = kafka_alloc(call, items, 1)};
    for (u32 i = 0; i < request->deletions.count; i++)
        a.names.at[a.names.count++] = request->deletions.at[i].name;
    for (u32 i = 0; i < request->upsertions.count; i++)
        a.names.at[a.names.count++] = request->upsertions.at[i].name;
    make_set(&a.names);
    response->results = KAFKA_NEW_ARRAY(&call->arena, alter_user_scram_credentials_result,
                                        a.names.count);
    a.results = response->results.at;

    bool is_allowed = kafka_authorize_users(call, KAFKA_OP_ALTER);
    for (u32 i = 0; i < a.names.count; i++) {
        struct kafka_result result = KAFKA_RESULT(&a.results[i]);
        a.results[i].user = a.names.at[i];
        if (!is_allowed)
            kafka_result_fail(result, KAFKA_CLUSTER_AUTHORIZATION_FAILED,
                              kafka_not_authorized_text);
        else if (access_is_open(call->frontend->security->access))
            kafka_result_fail(result, KAFKA_SECURITY_DISABLED, kafka_no_users_text);
    }
    if (MUTANT(access_kafka_refused_change_is_made))
        a.results = KAFKA_NEW_ARRAY(&call->arena, alter_user_scram_credentials_result, items).at;
    for (u32 i = 0; i < request->deletions.count; i++) add_deletion(&a, &request->deletions.at[i]);
    for (u32 i = 0; i < request->upsertions.count; i++)
        add_upsertion(&a, &request->upsertions.at[i]);
    kafka_edits_apply(call);
}
