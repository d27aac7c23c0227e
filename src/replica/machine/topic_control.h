/* The requests to a topic that neither carry nor return a record. Coordinators send such requests from
 * any node, so a gateway lets them pass residency=strict. model/topic/request.c checks the numbers. */
#pragma once

#include "base/str.h"

#define TOPIC_CONTROL_KINDS 0x3e000000a4ULL /* a bit for each enum topic_kind */

static inline bool topic_request_is_control(str body)
{
    return body.len >= 2 && body.at[1] < 64 && (TOPIC_CONTROL_KINDS >> body.at[1] & 1);
}
