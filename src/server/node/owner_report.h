/* What each owner takes of this node: processor time, time in the run queue, memory and disk. */
#pragma once

#include "base/buf.h"

struct node;

void owner_report_json(struct node *n, struct buf *out); /* the document of GET /v1/owners */
void owner_report_overdrafts(const struct node *n,
                             struct buf *out); /* a JSON member, after a comma */
void owner_report_metrics(struct node *n, struct buf *out);
