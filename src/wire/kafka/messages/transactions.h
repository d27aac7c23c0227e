/* The messages of transactions. */
#pragma once

#include "wire/kafka/codec.h"

#define KAFKA_FAMILY "wire/kafka/messages/transactions.def"
#include "wire/kafka/messages/declare.def"
