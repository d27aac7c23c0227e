/* The fragments of large objects, as the nodes of a survey report them. */
#pragma once

#include "server/survey/survey.h"

struct survey_objects {
    u64 objects, fragments, bytes;
    u64 groups_repairing, groups_arriving; /* counted once for each member */
    u64 chunks_lost;                       /* likewise */
    bool has_spare;
    i64 least_spare; /* as in server/objects/objects.h */
};

static inline bool survey_objects_are_unreadable(const struct survey_objects *o)
{
    return o->chunks_lost || (o->has_spare && o->least_spare < 0);
}

/* False: the cluster has no bucket. */
bool survey_objects(const struct survey *s, struct survey_objects *out);
/* One sentence. False: there is no fragment. */
bool survey_say_objects(const struct survey *s, struct buf *out);
