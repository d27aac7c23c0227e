/* `quorate user key`: access keys for the S3 API. */
#pragma once

#include "cli/common/verbs.h"

int user_key_run(struct verb_call *call);
