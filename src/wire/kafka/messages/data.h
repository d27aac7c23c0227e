/* The messages that produce and fetch records, and those that find the brokers. */
#pragma once

#include "wire/kafka/codec.h"

#define KAFKA_FAMILY "wire/kafka/messages/data.def"
#include "wire/kafka/messages/declare.def"
