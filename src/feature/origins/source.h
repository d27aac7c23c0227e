/* An origin that a later feature provides in place of an HTTP server. Its type is ORIGIN_TYPE_LINKED. */
#pragma once

#include "base/str.h"

struct job;
struct origin_call;
struct origin_definition;

struct origin_source {
    u8 fmt; /* the first byte of its definitions */
    bool (*parse)(str text, struct origin_definition *out);
    /* On a job's fiber: answers the GET of `call`. False: the job is cancelled. */
    bool (*load)(struct job *job, u32 keyspace, struct origin_call *call);
};

extern const struct origin_source *origin_linked_source; /* NULL until features_register */
