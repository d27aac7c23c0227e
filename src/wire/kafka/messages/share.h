/* The messages of share groups. */
#pragma once

#include "wire/kafka/messages/data.h"
#include "wire/kafka/messages/groups.h"

#define KAFKA_FAMILY "wire/kafka/messages/share.def"
#include "wire/kafka/messages/declare.def"
