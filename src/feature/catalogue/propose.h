/* The only way in which a feature changes the catalogue (model/core/definitions.h). */
#pragma once

#include "frontend/redis/jobs.h"

struct catalogue_change {
    u32 keyspace;
    u8 kind;
    str name, owner, text; /* not borrowed from the map */
    u64 epoch; /* `changed` of the definition that is replaced or removed; 0 creates one */
    bool removes;
    bool ignores_exclusions; /* between kinds, as a restore does */
};

/* On a job's fiber: waits for the metadata service. False sets job->error. */
bool catalogue_propose(struct job *job, const struct catalogue_change *change);
/* The same for a copy record (model/core/flows.h), unless the keyspace needs none. */
bool catalogue_record_copy(struct job *job, u32 keyspace, const char *label, const char *cause);
