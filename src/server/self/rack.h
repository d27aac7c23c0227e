/* Rack labels are any UTF-8 text without control characters. The cluster map takes only printable
 * ASCII without spaces, at every level, so the other bytes are stored as %XX. */
#pragma once

#include "base/buf.h"

/* Appends the stored form. False: the label has a control character, or is not UTF-8. */
bool rack_encode(str label, struct buf *out);
/* Appends the label as its operator wrote it. */
void rack_decode(str stored, struct buf *out);
