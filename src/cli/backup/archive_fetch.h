/* Copies the committed entries between two recovery points out of the nodes' logs. A node's log also
 * has entries that were truncated later, so an entry counts only with the right index and term. */
#pragma once

#include "cli/backup/archive_agent.h"

enum fetch_verdict {
    FETCH_DONE,
    FETCH_SKIPPED, /* this point is not complete, but a later one may be */
    FETCH_BROKEN,  /* some entries are in no log any more, or the history has changed */
};

struct fetch_keyspace {
    const struct archive_keyspace *archived;
    const struct point_keyspace *wanted;
    const struct core_keyspace *row;
    struct archive_key key;

    enum fetch_verdict verdict;
    const char *why;   /* unless it is done */
    struct buf blobs;  /* the backup records of the chunked blobs that the entries name */
    struct buf frames; /* archive_fetch.c */
};

struct archive_fetch {
    struct archive_agent *agent;
    struct archive_nodes *nodes;
    const struct archive_point *point;
    struct fetch_keyspace *keyspaces;
    u32 keyspace_count;
    /* Gets each partition's entries in order, also those of a keyspace that is skipped in the end. */
    void (*emit)(void *context, const struct fetch_keyspace *k, str frames);
    void *context;
};

void archive_fetch(const struct archive_fetch *f);
