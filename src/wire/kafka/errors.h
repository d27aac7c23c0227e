/* Kafka's error codes, as they appear in responses. */
#pragma once

enum kafka_error {
#define ERROR(code, name) KAFKA_##name = (code),
#include "wire/kafka/messages/errors.def"
#undef ERROR
};

/* Kafka's name of the code, as "NOT_COORDINATOR". Never NULL. */
const char *kafka_error_name(int code);
