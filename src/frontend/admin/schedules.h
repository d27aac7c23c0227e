/* The admin routes and metrics of backup schedules (server/cluster/backup_schedule.h). */
#pragma once

#include "frontend/admin/commands.h"

/* The member "schedules", which is omitted if empty. */
void admin_put_schedules(const struct admin_door *d, struct buf *out, bool *first);
void admin_schedule_metrics(const struct admin_door *d, struct buf *out);

bool admin_make_schedule_set(struct admin_request *r, const struct core *map,
                             struct core_command *cmd);
bool admin_make_schedule_drop(struct admin_request *r, const struct core *map,
                              struct core_command *cmd);
bool admin_make_schedule_report(struct admin_request *r, const struct core *map,
                                struct core_command *cmd);
