/* Times as people type and read them. A time without a zone is in the zone of TZ. */
#pragma once

#include "base/problem.h"
#include "base/str.h"

#define POINT_TIME_LATEST UINT64_MAX

/* Takes 2027-01-09 14:03:00.5 +01:00, with T or a blank, and with Z or UTC. The seconds and the zone are
 * optional. Also takes 14:03 (the latest such time), today 14:03, yesterday 14:03, 10m ago,
 * 10 minutes ago, @UNIX_SECONDS, and latest. */
bool point_time_parse(str text, u64 now_us, u64 *out_us, struct problem *problem);

struct point_time_text {
    char at[48];
};
/* 2027-01-09 14:03:00.124 +01:00. It is rounded up, so a point's text selects that point. */
struct point_time_text point_time_print(u64 unix_us);
