/* The derived row with the empty key, which lists a replica's stored indexes:
 * docs/formats/indexes.md. */
#pragma once

#include "model/search/stored.h"

struct manifest_index {
    str definition;
    u32 id;
    u64 epoch, cursor;
    bool is_complete, is_trimming, has_childs_keys;
    struct search_counts counts;
};

struct manifest {
    u64 applied_ver, generation; /* of the state that the indexes describe */
    u64 parent;                  /* the partition that was split into this one; or 0 */
    u32 last_id;
    str pending; /* keys, each len:u32 and its bytes */
    str indexes; /* for manifest_next_index */
};

void manifest_encode(const struct manifest *m, struct buf *out); /* without `indexes` */
void manifest_append_index(const struct manifest_index *index, struct buf *out);

/* False: the row is malformed, or its terms were made by other text libraries. */
bool manifest_decode(str row, struct manifest *out);
bool manifest_next_index(struct manifest *m, struct manifest_index *out);
