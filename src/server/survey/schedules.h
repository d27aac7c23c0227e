/* What status and the page say about backup schedules. */
#pragma once

#include "server/survey/warnings.h"

/* `item` is an element of "schedules" in /v1/cluster. */
void survey_say_schedule(const struct json *cluster, u32 item, struct buf *out);
bool survey_say_schedules(const struct survey *s, struct buf *out); /* a line each; false: none */
void warnings_of_schedules(const struct survey *s, struct warnings *w);
