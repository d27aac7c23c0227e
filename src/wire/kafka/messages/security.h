/* The messages of SASL, ACLs, SCRAM credentials and quotas. */
#pragma once

#include "wire/kafka/codec.h"

#define KAFKA_FAMILY "wire/kafka/messages/security.def"
#include "wire/kafka/messages/declare.def"
