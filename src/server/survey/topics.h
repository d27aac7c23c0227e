/* The topics of a survey, as the leaders of their partitions report them. */
#pragma once

#include "server/survey/survey.h"

struct survey_topic {
    str name; /* borrowed from the survey, like `holder` */
    u64 keyspace_id;
    u32 partitions;
    u32 led;     /* partitions whose leader answers; the fields below cover only those */
    u64 offsets; /* from the start offsets to the end offsets: the records, before compaction */
    u64 bytes;   /* of one replica */
    /* What holds the start offset of one partition (docs/design/topics.md): a holder that retention
     * did not ask for if there is one, else that of the largest partition. Empty: none is led. */
    str holder;
    u32 holder_partition;
    bool is_holder_unusual;
};

/* In the order of keyspace ids. The caller frees the result with mem_free. */
struct survey_topic *survey_topics(struct survey *s, u32 *count);
