/* A client profile: how commands reach one cluster, and as whom. The file is one YAML mapping of
 * plain values; docs/how-to/install.md lists the names. */
#pragma once

#include "base/problem.h"
#include "cli/client/dial.h"

enum profile_field {
    PROFILE_NODES,
    PROFILE_TLS_CA,
    PROFILE_TLS_CERT,
    PROFILE_TLS_KEY,
    PROFILE_USER,
    PROFILE_PASSWORD,
    PROFILE_S3_KEY_ID,
    PROFILE_S3_SECRET,
    PROFILE_FIELDS
};

enum { PROFILE_NODES_MAX = 8 };

struct profile {
    char *values[PROFILE_FIELDS]; /* NULL: absent */
    struct http_place nodes[PROFILE_NODES_MAX];
    u32 node_count;
};

/* A relative path in the text begins at `dir`. `out` needs profile_done in either case. */
bool profile_parse(str text, const char *dir, struct profile *out, struct problem *problem);
bool profile_read(const char *path, struct profile *out, struct problem *problem);
void profile_done(struct profile *p);
