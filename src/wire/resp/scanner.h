/* Finds where RESP values end in a stream, without holding a value in memory. */
#pragma once

#include "base/str.h"

struct resp_scanner { /* zero: before a value */
    u64 wanted;       /* elements that have not begun */
    u64 bulk_bytes;   /* still to skip, with the line end */
    bool is_in_line;  /* of a simple string, an error or a number */
};

enum resp_scan_status { RESP_SCAN_MORE, RESP_SCAN_END, RESP_SCAN_BAD };

/* Scans at most to the end of one value. The next call begins `*used` bytes later. With
 * RESP_SCAN_MORE, only a partial length line is left unused. */
enum resp_scan_status resp_scan(struct resp_scanner *s, str input, size_t *used);
