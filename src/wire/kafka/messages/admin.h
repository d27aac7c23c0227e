/* The messages that administer topics, settings and the cluster. */
#pragma once

#include "wire/kafka/codec.h"

#define KAFKA_FAMILY "wire/kafka/messages/admin.def"
#include "wire/kafka/messages/declare.def"
