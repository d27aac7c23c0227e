/* Which writes a replica takes while disks are full (docs/design/storage.md#a-full-disk). */
#pragma once

#include "base/buf.h"

struct part;

struct part_space {
    bool lacks_quorum; /* the voters with space are no quorum */
    bool is_exhausted; /* this node has used half of its working space */
    bool is_spared; /* exhausted, and the others commit without this replica: it takes no entries */
};
bool part_set_space(struct part *p,
                    struct part_space space); /* true: a change, which needs a turn */
bool space_is_short(const struct part *p);    /* writes that add bytes are refused */

/* ---- For the other files of this folder ---- */

/* While space is short: may the write enter the log? A script is marked so that it can only delete. */
bool space_admits(const struct part *p, struct rcbuf *entry);
/* Did that mark end the write, without any effect? */
bool space_has_stopped(const struct part *p, str reply);
/* The log has no next file: may the write use the rest of the last file? */
bool space_admits_to_reserve(const struct part *p, const struct rcbuf *entry);
