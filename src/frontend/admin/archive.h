/* The routes of the continuous archive (docs/formats/archive.md), and its status. */
#pragma once

#include "frontend/admin/admin_internal.h"

void admin_post_archive_hold(struct admin_request *r);
void admin_post_archive_release(struct admin_request *r);
void admin_post_archive_status(struct admin_request *r);
void admin_post_archive_log(struct admin_request *r);
void admin_post_archive_open(struct admin_request *r);
void admin_post_archive_image(struct admin_request *r);
void admin_get_archive_map(struct admin_request *r);

/* The member "archive" of a schedule in /v1/cluster. */
void admin_put_archive(const struct admin_door *d, str schedule, u64 backlog_bytes, struct buf *out,
                       bool *first);
/* Of the latest point to which all keyspaces can be restored. UINT64_MAX: there is none. */
u64 admin_archive_lag_ms(const struct admin_door *d, str schedule);
