/* Each page of a list reports how many keys remain. The keys of a revision never change, so a
 * replica counts them for the first page only, and then subtracts the keys that the list has passed.
 * The cache is not replicated. A hit changes how many pieces a range takes, and never their sum. */
#include "model/mvcc/mvcc_internal.h"

#define COUNTS_MAX     64
#define SPAN_BYTES_MAX (8 * KIB)
#define KEYS_MIN       64 /* beyond the page; fewer are counted again */
/* Clients send pages to the endpoints in turn, so a replica misses some pages of a list. */
#define STEP_ROWS_MAX (4 * (u64)MVCC_PIECE_ROWS)

struct mvcc_count {
    u64 revision; /* 0: the slot is free */
    struct buf key, end;
    struct buf resume; /* not empty: the keys from here on are not counted yet */
    u64 keys, used_at;
};

struct mvcc_counts {
    struct mvcc_count slots[COUNTS_MAX];
    u64 uses;
};

void mvcc_counts_clear(struct mvcc *m)
{
    for (u32 i = 0; m->counts && i < COUNTS_MAX; i++) {
        buf_done(&m->counts->slots[i].key);
        buf_done(&m->counts->slots[i].end);
        buf_done(&m->counts->slots[i].resume);
    }
    mem_free(m->counts);
    m->counts = NULL;
}

static void assign(struct buf *to, str bytes)
{
    buf_clear(to);
    buf_append_str(to, bytes);
}

static bool is_of_list(const struct mvcc_count *c, const struct mvcc_range *range)
{
    return c->revision == range->revision && str_equal(buf_str(&c->end), range->span.end);
}

/* The complete count that begins at the range's first key, or most closely before. */
static struct mvcc_count *find_nearest(struct mvcc_counts *counts, const struct mvcc_range *range)
{
    struct mvcc_count *nearest = NULL;

    for (struct mvcc_count *c = counts->slots; c < counts->slots + COUNTS_MAX; c++) {
        str key = buf_str(&c->key);
        if (!is_of_list(c, range) || c->resume.len || str_compare(key, range->span.key) > 0)
            continue;
        if (!nearest || str_compare(key, buf_str(&nearest->key)) > 0) nearest = c;
    }
    return nearest;
}

/* Makes the count begin at `key`. False: that key is too far ahead. */
static bool advance(struct mvcc *m, struct mvcc_count *c, str key)
{
    struct mvcc_cursor cursor;
    struct mvcc_key_row row;
    struct mvcc_version version;
    u64 visited = 0, passed = 0;

    if (str_equal(buf_str(&c->key), key)) return true;
    mvcc_cursor_open(&cursor, m, MVCC_TABLE_KEYS, buf_str(&c->key), key);
    while (mvcc_cursor_next(&cursor) && ++visited <= STEP_ROWS_MAX)
        passed += mvcc_key_parse(m, cursor.value, &row) &&
                  mvcc_version_at(m, cursor.key, &row, c->revision, &version);
    mvcc_cursor_close(&cursor);
    if (visited > STEP_ROWS_MAX || m->failed) return false;
    assign(&c->key, key);
    c->keys -= passed;
    return true;
}

/* The count that this piece continues, or NULL. */
static struct mvcc_count *find_unfinished(struct mvcc_counts *counts,
                                          const struct mvcc_range *range)
{
    for (struct mvcc_count *c = counts->slots; c < counts->slots + COUNTS_MAX; c++)
        if (is_of_list(c, range) && c->resume.len &&
            str_equal(buf_str(&c->resume), range->span.key))
            return c;
    return NULL;
}

static struct mvcc_count *replace_oldest(struct mvcc_counts *counts, const struct mvcc_range *range)
{
    struct mvcc_count *oldest = counts->slots;

    for (struct mvcc_count *c = counts->slots; c < counts->slots + COUNTS_MAX; c++)
        if (c->used_at < oldest->used_at) oldest = c;
    oldest->revision = range->revision;
    oldest->keys = 0;
    assign(&oldest->key, range->span.key);
    assign(&oldest->end, range->span.end);
    return oldest;
}

static void remember(struct mvcc_counts *counts, const struct mvcc_range *range,
                     const struct mvcc_result *piece)
{
    struct mvcc_count *c = find_unfinished(counts, range);

    if (piece->resume.len > SPAN_BYTES_MAX) return;
    if (!c && !piece->resume.len && piece->count < (u64)piece->row_count + KEYS_MIN) return;
    if (!c) c = replace_oldest(counts, range);
    c->keys += piece->count;
    c->used_at = ++counts->uses;
    assign(&c->resume, piece->resume);
}

bool mvcc_range_is_page(const struct mvcc_range *range)
{
    struct mvcc_span span = range->span;

    if (range->mod_min || range->mod_max || range->create_min || range->create_max) return false;
    return (range->limit || range->flags & MVCC_COUNT_ONLY) && !(range->flags & MVCC_NO_COUNT) &&
           span.key.len + span.end.len <= SPAN_BYTES_MAX && mvcc_span_contains(span, span.key);
}

void mvcc_page_run(struct mvcc *m, struct mvcc_range range, const struct mvcc_budget *budget,
                   struct buf *out)
{
    size_t at = out->len;
    struct mvcc_result piece;

    if (!m->counts) m->counts = mem_zalloc(sizeof *m->counts);
    if (!range.revision) range.revision = m->state.revision;
    struct mvcc_count *c = find_nearest(m->counts, &range);
    bool is_hit = c && advance(m, c, range.span.key);
    if (is_hit) {
        c->used_at = ++m->counts->uses;
        range.flags |= MVCC_NO_COUNT;
    }
    mvcc_range_run(m, &range, budget, SIZE_MAX, out);
    struct reader result = reader_of(str_from(buf_bytes(out) + at, out->len - at));
    if (m->failed || !mvcc_result_next(&result, &piece)) return;
    if (!is_hit)
        remember(m->counts, &range, &piece);
    else if (!piece.resume.len)
        mvcc_range_set_count(buf_bytes(out) + at, c->keys);
}
