/* Regular expressions in RE2's syntax, matched against whole topic names. Those are ASCII, so Unicode
 * classes are refused. A match takes time linear in the name, whatever the expression.
 *
 * Source: Thompson 1968, *Regular Expression Search Algorithm*. */
#pragma once

#include "base/str.h"

#define TOPIC_REGEX_BYTES_MAX 4096

struct topic_regex;

/* NULL: the expression is refused, and *problem is a static phrase that says why. */
struct topic_regex *topic_regex_new(str pattern, const char **problem);
void topic_regex_free(struct topic_regex *re);
bool topic_regex_matches(struct topic_regex *re, str name);
