/* Regular expressions in RE2's syntax, matched against whole topic names. Those are ASCII, so Unicode
 * classes are refused. A match takes time linear in the name, whatever the expression.
 *
 * Source: Thompson 1968, *Regular Expression Search Algorithm*. */
#pragma once

#include "base/str.h"

#define TOPIC_REGEX_BYTES_MAX 4096
/* For all the matches of one request, in the unit of topic_regex_work: about half a second. */
#define TOPIC_REGEX_WORK_MAX ((u64)1 << 27)

struct topic_regex;

/* NULL: the expression is refused, and *problem is a static phrase that says why. */
struct topic_regex *topic_regex_new(str pattern, const char **problem);
void topic_regex_free(struct topic_regex *re);
bool topic_regex_matches(struct topic_regex *re, str name);
/* The states that were built or visited since topic_regex_new. 0 for NULL. */
u64 topic_regex_work(const struct topic_regex *re);
