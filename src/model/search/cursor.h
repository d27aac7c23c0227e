/* The option `SCAN cursor count` of FT.SEARCH and FT.AGGREGATE. A cursor names a place in the
 * keyspace, so no node keeps state for it, and it survives splits and merges.
 *
 *   cursor   "all" | "0" | 'P' position:u64be | 'K' key      'p' and 'k': without the index
 *   page     share (results.h) | the next cursor | its length:u32 */
#pragma once

#include "model/search/words.h"

#define SEARCH_NEEDS_PAGES "TOOBIG limit=command.steps this query needs pages; use SCAN 0"

enum cursor_kind { CURSOR_NONE, CURSOR_ALL, CURSOR_FIRST, CURSOR_POSITION, CURSOR_KEY };

struct search_cursor {
    enum cursor_kind kind;
    bool skips_index;
    u64 position; /* store_position */
    str key;
    u64 count; /* of the documents that a partition may evaluate */
};

static inline bool search_cursor_is_page(const struct search_cursor *c)
{
    return c->kind >= CURSOR_FIRST;
}

/* Takes the option if it is next. False sets the error. */
bool search_cursor_take(struct search_words *w, struct search_cursor *out);
void search_cursor_encode(const struct search_cursor *c, struct buf *out);

void search_page_end(struct buf *share, str cursor);
bool search_page_split(str page, str *share, str *cursor); /* false: the page is malformed */
