/* The table of the security APIs, and the state that they share. */
#include "frontend/kafka/security/service.h"

#include "frontend/kafka/security/edits.h"
#include "frontend/kafka/security/security.h"
#include "server/self/metric.h"

static void release_authenticate(struct kafka_call *call)
{
    struct kafka_exchange *e = call->conn->login->exchange;

    if (e && e->call == call) kafka_exchange_end(call->conn);
}

#define EDITS .state_bytes = sizeof(struct kafka_edits), .release = kafka_edits_release

static const struct kafka_handler handlers[] = {
    {KAFKA_API_SASL_AUTHENTICATE, 0, 2, kafka_sasl_authenticate,
     .flags = KAFKA_API_BEFORE_LOGIN | KAFKA_API_WAITS | KAFKA_API_BORROWS,
     .release = release_authenticate},
    {KAFKA_API_SASL_HANDSHAKE, 0, 1, kafka_sasl_handshake, .flags = KAFKA_API_BEFORE_LOGIN},
    {KAFKA_API_DESCRIBE_ACLS, 1, 3, .handle = kafka_describe_acls},
    {KAFKA_API_CREATE_ACLS, 1, 3, kafka_create_acls, EDITS},
    {KAFKA_API_DELETE_ACLS, 1, 3, kafka_delete_acls, EDITS},
    {KAFKA_API_DESCRIBE_CLIENT_QUOTAS, 0, 1, .handle = kafka_describe_quotas},
    {KAFKA_API_ALTER_CLIENT_QUOTAS, 0, 1, kafka_alter_quotas, EDITS},
    {KAFKA_API_DESCRIBE_USER_SCRAM_CREDENTIALS, 0, 0, .handle = kafka_describe_scram},
    {KAFKA_API_ALTER_USER_SCRAM_CREDENTIALS, 0, 0, kafka_alter_scram, EDITS},
};

const struct kafka_handler *const kafka_sasl_authenticate_handler = &handlers[0];

static const struct kafka_guard guard = {.on_connect = kafka_login_on_connect,
                                         .on_free = kafka_login_on_free,
                                         .admit = kafka_login_admit,
                                         .may_stay = kafka_login_may_stay,
                                         .throttle = kafka_throttle,
                                         .produce_debt = kafka_produce_debt};

static void init(struct kafka_frontend *f)
{
    f->guard = &guard;
    f->security = mem_zalloc(sizeof *f->security);
    f->security->access = node_access(f->node);
    f->security->rate_seed = env_random(f->self->env);
}

static void done(struct kafka_frontend *f)
{
    rates_done(&f->security->rates);
    mem_free(f->security);
    f->security = NULL;
}

static void metrics(const struct kafka_frontend *f, struct buf *out)
{
    metric_head(out, "kafka_logins_total", "counter",
                "Kafka logins that succeeded, by SASL mechanism or certificate.");
    for (enum kafka_mechanism m = KAFKA_NO_SASL; m < KAFKA_MECHANISMS_END; m++)
        buf_printf(out, "quorate_kafka_logins_total{mechanism=\"%s\"} %llu\n",
                   kafka_mechanism_name(m), (unsigned long long)f->security->logins[m]);
}

const struct kafka_service kafka_security_service = {.handlers = handlers,
                                                     .handler_count = ARRAY_LEN(handlers),
                                                     .init = init,
                                                     .done = done,
                                                     .metrics = metrics};
