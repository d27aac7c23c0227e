/* The certificates and credentials that expire, for status and alerts. */
#pragma once

#include "base/buf.h"

struct node;

/* Appends the member "expiring" of /v1/local, with a comma before it, if anything expires soon. */
void expiries_put_status(const struct node *n, struct buf *out);
void expiries_put_metrics(const struct node *n, struct buf *out);
