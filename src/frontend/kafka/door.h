/* The Kafka frontend's row in the table of frontends. */
#pragma once

#include "server/node/door.h"

extern const struct door_ops kafka_door_ops;
