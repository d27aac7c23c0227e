/* The variables, profile files and time stamps that the AWS tools share. */
#pragma once

#include "base/str.h"

const char *aws_variable(const char *name, const char *fallback); /* an empty variable is unset */

/* The value of `name = value` below [PROFILE] or [profile PROFILE]; empty if there is none. */
str aws_profile_setting(str file, str profile, const char *name);

bool aws_read_expiration(str text, i64 *seconds); /* RFC 3339, in any time zone */
