/* The anomalies that nodes report of themselves. */
#pragma once

#include "server/survey/survey.h"

/* A line for each, without a final newline. False: there is none. */
bool survey_say_anomalies(const struct survey *s, struct buf *out);
