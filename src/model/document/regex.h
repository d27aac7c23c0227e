/* The regular expressions of path filters. A match takes time proportional to pattern * text, and
 * its result is an apply rule, so no library decides it.
 *
 * Syntax: literals . [a-z] [^a] \d \w \s \D \W \S ^ $ | ( ) (?: ) * + ? {n} {n,} {n,m}, and (?i)
 * at the start. Classes and (?i) know ASCII only; `.` is one UTF-8 character.
 *
 * Source: Thompson 1968, "Regular expression search algorithm". */
#pragma once

#include "model/document/document.h"

struct doc_regex;

/* NULL: it is invalid or too large. The work has a bound of its own, so the meter is optional. */
struct doc_regex *doc_regex_new(str pattern, struct doc_meter *m);
void doc_regex_free(struct doc_regex *r); /* NULL is accepted */
/* Whether any part of the text matches. False also when the meter stops. */
bool doc_regex_finds(const struct doc_regex *r, str text, struct doc_meter *m);
