/* A directory of keys and where it is led. */
#pragma once

#include "cli/common/verbs.h"

int pin_directory(struct verb_call *call); /* words: keyspace, prefix; rows: node=N or group=ID. The exit status */
/* After a pin: a group can be led only where it has a replica, so the others are named. */
void pin_warn_of_missing_replicas(struct verb_call *call);
