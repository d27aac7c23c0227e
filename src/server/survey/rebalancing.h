/* How much is left to move, and how long that will take. */
#pragma once

#include "server/survey/survey.h"

/* One sentence. False: nothing is to be moved. */
bool survey_say_rebalancing(struct survey *s, struct buf *out);
