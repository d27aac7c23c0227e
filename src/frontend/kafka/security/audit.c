/* See frontend/kafka/audit.h. */
#include "frontend/kafka/audit.h"

#include "frontend/kafka/security/security.h"
#include "server/node/audit.h"
#include "server/node/audit_data.h"

void kafka_audit(struct kafka_call *call, str subject, enum kafka_error result)
{
    struct buf what = {0};

    if (!call->conn || !call->frontend->self->config.has_audit) return;
    buf_printf(&what, "%s ", kafka_schema_of(call->handler->key)->name);
    buf_append_str(&what, subject);
    audit_tell(node_audit(call->frontend->node),
               &(struct audit_event){.event = "admin",
                                     .user = principal_name(&call->conn->login->identity.principal),
                                     .from = str_of(call->conn->peer),
                                     .what = buf_str(&what),
                                     .result = result == KAFKA_NONE ? "OK"
                                               : result == KAFKA_REQUEST_TIMED_OUT
                                                   ? AUDIT_UNKNOWN
                                                   : kafka_error_name(result)});
    buf_done(&what);
}

void kafka_audit_records(struct kafka_call *call, str topic)
{
    struct audit *audit = node_audit(call->frontend->node);

    if (!audit_follows_data(audit)) return;
    struct audit_client client = {&call->conn->login->identity.principal,
                                  str_of(kafka_schema_of(call->handler->key)->name),
                                  .from = str_of(call->conn->peer)};
    audit_data_access(audit, &client, (struct audit_data){AUDIT_TOPIC, .name = topic});
}
