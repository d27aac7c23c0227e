/* SASL, ACLs, SCRAM credentials and quotas. The service also sets the frontend's guard. */
#pragma once

#include "frontend/kafka/call.h"

extern const struct kafka_service kafka_security_service;
