/* A program without format level 4 cannot parse a host of over 63 bytes. */
#pragma once

#include "wire/peer/listeners.h"

#define LONG_HOST_TEXT "a host name of over 63 bytes needs format level 4"

/* The lowest format level that can store a node's addresses. `peer` may be empty. */
u32 addresses_level_min(str peer, const struct listeners *listeners);
