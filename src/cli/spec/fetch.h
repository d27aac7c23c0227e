/* Reads a cluster into a spec, with the caller's rights. After false, the client has the problem.
 * `out` is empty at first, and needs spec_done in any case. */
#pragma once

#include "cli/spec/client.h"

/* What a plan for the file needs, without spec_fetch_facts. With no file: all that the caller may read. */
bool spec_fetch(struct spec_client *c, const struct spec *file, struct spec *out);
/* Verifies the file's passwords, and finds out whether a new view or link would meet keys. */
bool spec_fetch_facts(struct spec_client *c, const struct spec *file, struct spec *cluster);
/* The object if it exists, and perhaps others. SPEC_FORBIDDEN: the caller may not list its kind. */
enum spec_outcome spec_fetch_one(struct spec_client *c, struct spec_id id, struct spec *out);

/* Adds an object, or returns the one that a node has listed before. */
struct spec_object *spec_fetched(struct spec *out, enum spec_kind kind, str keyspace, str name);
/* fetch_catalogue.c: the objects of a nested kind. All consumers come together, and all links. */
enum spec_outcome spec_fetch_nested(struct spec_client *c, enum spec_kind kind, str keyspace,
                                    struct spec *out);
