/* The table of services, ApiVersions, which tells it to clients, and the feature levels. */
#include "frontend/kafka/admin/admin.h"
#include "frontend/kafka/authorize.h"
#include "frontend/kafka/groups/groups.h"
#include "frontend/kafka/listener.h"
#include "frontend/kafka/records/records.h"
#include "frontend/kafka/security/service.h"
#include "frontend/kafka/share/share.h"
#include "frontend/kafka/transactions/transactions.h"
#include "wire/kafka/messages/admin.h"
#include "wire/kafka/messages/data.h"

/* Clients choose among protocols by these levels. They are fixed, so their epoch never changes. */
static const struct {
    const char *name;
    i16 level;
} features[] = {{"share.version", 1}, {"transaction.version", 2}};

static void list_features(struct kafka_call *call, struct kafka_api_versions_response *response)
{
    response->supported_features = KAFKA_NEW_ARRAY(&call->arena, supported_feature_key,
                                                   ARRAY_LEN(features));
    response->finalized_features = KAFKA_NEW_ARRAY(&call->arena, finalized_feature_key,
                                                   ARRAY_LEN(features));
    response->finalized_features_epoch = 1;
    for (size_t i = 0; i < ARRAY_LEN(features); i++) {
        str name = str_of(features[i].name);
        i16 level = features[i].level;
        response->supported_features.at[i] = (struct kafka_supported_feature_key){name, level,
                                                                                  level};
        response->finalized_features.at[i] = (struct kafka_finalized_feature_key){name, level,
                                                                                  level};
    }
}

static bool changes_a_level(struct kafka_feature_update_array updates)
{
    for (u32 u = 0; u < updates.count; u++) {
        i16 level = 0;
        for (size_t i = 0; i < ARRAY_LEN(features); i++)
            if (str_equal(updates.at[u].feature, str_of(features[i].name)))
                level = features[i].level;
        if (updates.at[u].max_version_level != level) return true;
    }
    return false;
}

static void update_features(struct kafka_call *call)
{
    const struct kafka_update_features_request *request = call->request;
    struct kafka_update_features_response *response = call->response;

    if (!kafka_authorize_cluster(call, KAFKA_OP_ALTER)) {
        response->error_code = KAFKA_CLUSTER_AUTHORIZATION_FAILED;
    } else if (changes_a_level(request->feature_updates)) {
        response->error_code = KAFKA_INVALID_UPDATE_VERSION;
        response->error_message = STR("Quorate supports only the present level of each feature");
    } else {
        response->results = KAFKA_NEW_ARRAY(&call->arena, feature_update_result,
                                            request->feature_updates.count);
        for (u32 i = 0; i < response->results.count; i++)
            response->results.at[i].feature = request->feature_updates.at[i].feature;
    }
    kafka_respond(call);
}

static void respond_with_versions(struct kafka_call *call)
{
    struct kafka_api_versions_response *response = call->response;

    response->api_keys = KAFKA_NEW_ARRAY(&call->arena, api_version, KAFKA_API_KEYS);
    response->api_keys.count = 0;
    for (u32 key = 0; key < KAFKA_API_KEYS; key++) {
        const struct kafka_handler *h = call->frontend->handlers[key];
        if (!h) continue;
        response->api_keys.at[response->api_keys.count++] = (struct kafka_api_version){
            (i16)key, (i16)h->version_min, (i16)h->version_max};
    }
    list_features(call, response);
    kafka_respond(call);
}

/* The response has version 0, so that every client can read which versions to try (KIP-511). */
static void refuse_version(struct kafka_call *call)
{
    struct kafka_api_versions_response *response = call->response;

    response->error_code = KAFKA_UNSUPPORTED_VERSION;
    respond_with_versions(call);
}

const struct kafka_handler kafka_unknown_version_handler = {
    KAFKA_API_API_VERSIONS, 0, 0, refuse_version,
    .flags = KAFKA_API_BEFORE_LOGIN | KAFKA_API_BORROWS};

static const struct kafka_handler handlers[] = {
    {KAFKA_API_API_VERSIONS, 0, 4, respond_with_versions,
     .flags = KAFKA_API_BEFORE_LOGIN | KAFKA_API_BORROWS},
    {KAFKA_API_METADATA, 0, 13, .handle = kafka_handle_metadata},
    {KAFKA_API_UPDATE_FEATURES, 0, 2, .handle = update_features},
};

static const struct kafka_service discovery = {.handlers = handlers,
                                               .handler_count = ARRAY_LEN(handlers)};

const struct kafka_service *const kafka_services[] = {
    &discovery,
    &kafka_security_service,
    &kafka_admin_service,
    &kafka_records_service,
    &kafka_groups_service,
    &kafka_transactions_service,
    &kafka_share_service,
    &kafka_finished_service,
    NULL,
};
