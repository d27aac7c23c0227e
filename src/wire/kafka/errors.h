/* Kafka's error codes, as they appear in responses. */
#pragma once

/* Packed into the 16 bits that it has on the wire, so that a field takes it without a cast. */
enum __attribute__((packed)) kafka_error {
#define ERROR(code, name) KAFKA_##name = (code),
#include "wire/kafka/messages/errors.def"
#undef ERROR
};

_Static_assert(sizeof(enum kafka_error) == 2, "an error code is an int16");

/* Kafka's name of the code, as "NOT_COORDINATOR". Never NULL. */
const char *kafka_error_name(int code);
