/* Kafka's APIs that write, read and delete the records of topics. README.md has the reading order. */
#pragma once

#include "frontend/kafka/call.h"

extern const struct kafka_service kafka_records_service;
