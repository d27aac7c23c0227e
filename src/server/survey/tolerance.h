/* The verdict on fault tolerance (GET /v1/tolerance), in words. */
#pragma once

#include "server/survey/survey.h"

struct survey_tolerance {
    str name, reason; /* the reason is empty while no copy is missing */
    i64 stop_nodes, loss_nodes, stop_racks, loss_racks;
    u64 missing;
    bool has_racks;
};

/* Of the keyspace, or without a name of the one that is worst off. False: the verdict lacks it. */
bool survey_tolerance(const struct survey *s, str keyspace, struct survey_tolerance *out);
struct survey_tolerance survey_tolerance_at(const struct json *document, u32 item);

/* One line about the keyspace, or without a name about the cluster. */
void survey_say_tolerance(const struct survey *s, str keyspace, struct buf *out);
