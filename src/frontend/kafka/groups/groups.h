/* Kafka's APIs for consumer groups and their offsets. model/coordinator holds the state. */
#pragma once

#include "frontend/kafka/call.h"

extern const struct kafka_service kafka_groups_service;
