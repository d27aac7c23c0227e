/* Changing a document: splices are collected against the old text, and applied together. */
#pragma once

#include "model/document/path.h"

struct doc_edits { /* zero is empty */
    struct doc_edit *at;
    u32 count, cap;
    struct buf texts;
};

/* `with` takes the place of `drop` bytes at offset `at`. It is copied. */
void doc_edit_splice(struct doc_edits *e, size_t at, size_t drop, str with);
static inline void doc_edit_replace(struct doc_edits *e, const struct doc_match *m, str with)
{
    doc_edit_splice(e, m->at, m->len, with);
}
/* Removes the whole items in bytes `from` to `to` of a container, and a comma. */
void doc_edit_remove(struct doc_edits *e, size_t from, size_t to);
/* Adds items, separated by commas, at the end of a container. */
void doc_edit_append(struct doc_edits *e, str document, const struct doc_match *container,
                     str items);

/* Appends the new document. A splice inside text that another one drops has no effect, nor has a
 * second one at the same offset. Returns the number of splices that had effect. */
u32 doc_edits_apply(struct doc_edits *e, str document, struct meter *m, struct buf *out);
void doc_edits_done(struct doc_edits *e);

/* Appends `target` with a merge patch applied (RFC 7396). An empty target is an absent one. */
MUST_USE err doc_merge(str target, str patch, struct doc_meter *m, struct buf *out);
/* Appends `document` with the patch applied to each match, an inner match before an outer one. Sorts
 * the matches. A result of more than `bytes_max` may be incomplete. */
MUST_USE err doc_merge_matches(str document, struct doc_matches *matches, str patch,
                               size_t bytes_max, struct doc_meter *m, struct buf *out);
