/* The small text forms of the S3 API: lists, numbers and times. */
#pragma once

#include "base/buf.h"

/* Returns the text before the separator, or all of it, and leaves the text after it. */
str s3_take_until(str *text, u8 separator);
bool s3_take_prefix(str *text, const char *prefix); /* false: `text` lacks it, and is unchanged */
str s3_trim(str text);                              /* without blanks and tabs at its ends */
bool s3_read_decimal(str text, u64 *out);           /* only digits, at most INT64_MAX */

/* Times are seconds since 1970. */
void s3_iso_time_append(i64 seconds, struct buf *out);  /* 2013-05-24T00:00:00.000Z */
void s3_http_time_append(i64 seconds, struct buf *out); /* Fri, 24 May 2013 00:00:00 GMT */
bool s3_read_iso_time(str text, i64 *out);              /* the fraction is optional */
bool s3_read_amz_date(str text, i64 *out); /* 20130524T000000Z, as seconds since 1970 */
