/* The messages of consumer groups and their offsets. */
#pragma once

#include "wire/kafka/codec.h"

#define KAFKA_FAMILY "wire/kafka/messages/groups.def"
#include "wire/kafka/messages/declare.def"
