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

struct audited_topic {
    u32 id;
    struct audited_topic *next;
};

/* A request may name a topic any number of times, and gets one line. */
void kafka_audit_records(struct kafka_call *call, u32 id, str topic)
{
    struct audit *audit = node_audit(call->frontend->node);

    if (!audit_follows_data(audit)) return;
    for (const struct audited_topic *t = call->audited_topics; t; t = t->next)
        if (t->id == id) return;
    u64 lines = audit_line_count(audit);
    struct audit_client client = {&call->conn->login->identity.principal,
                                  str_of(kafka_schema_of(call->handler->key)->name),
                                  .from = str_of(call->conn->peer)};
    audit_data_access(audit, &client, (struct audit_data){AUDIT_TOPIC, .name = topic});
    if (audit_line_count(audit) == lines) return;
    struct audited_topic *t = mem_arena_alloc(&call->arena, sizeof *t);
    *t = (struct audited_topic){id, call->audited_topics};
    call->audited_topics = t;
}
