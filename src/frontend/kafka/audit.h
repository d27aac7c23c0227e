/* Administrative changes by Kafka clients, in the node's audit log. authorize.h records refusals. */
#pragma once

#include "frontend/kafka/call.h"

/* Writes the API's name and then `subject`, which must hold no secret. Call it for each topic, group
 * or user that the request has changed or tried to change, once the result is known. */
void kafka_audit(struct kafka_call *call, str subject, enum kafka_error result);
/* The request reads or writes records of the topic: server/node/audit_data.h. */
void kafka_audit_records(struct kafka_call *call, u32 id, str topic);
