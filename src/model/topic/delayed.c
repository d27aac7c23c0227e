/* See delayed.h. A page has two rows, and a start reads only the first:
 *
 *     'r' | first:u64be | group     first:u64 | end:u64 | offsets:u64 | due_us:u64 | last_due_us:u64
 *     's' | first:u64be | group     ranges, as in the row of the queue */
#include "model/topic/delayed.h"

#include "base/codec.h"
#include "base/mutant.h"
#include "base/search.h"

#include <stdlib.h>

#define PAGES_IN_MAX  8 /* for each entry */
#define KEY_BYTES_MAX (TOPIC_KEY_BYTES + SHARE_GROUP_BYTES_MAX)

/* ---- Rows ---- */

static str key_of(u8 out[KEY_BYTES_MAX], enum topic_row kind, const struct topic_queue *q,
                  u64 first)
{
    topic_key(out, kind, first);
    mem_copy(out + TOPIC_KEY_BYTES, q->group.at, q->group.len);
    return str_from(out, TOPIC_KEY_BYTES + q->group.len);
}

str delayed_group_of(str key)
{
    size_t at = size_min(key.len, TOPIC_KEY_BYTES);

    return str_from(key.at + at, key.len - at);
}

static void index_fields(struct codec c, struct delayed_page *page)
{
    CODEC_FIXED(c, page->first);
    CODEC_FIXED(c, page->end);
    CODEC_FIXED(c, page->offsets);
    CODEC_FIXED(c, page->due_us);
    CODEC_FIXED(c, page->last_due_us);
}

static void list_page(struct topic_queue *q, const struct delayed_page *page)
{
    u32 at;

    LOWER_BOUND(at, q->page_count, q->pages[at].first < page->first);
    if (at == q->page_count || q->pages[at].first != page->first)
        q->pages = mem_insert(q->pages, at, &q->page_count, &q->page_cap, sizeof *page);
    q->pages[at] = *page;
    q->pages_due_us = u64_min(q->pages_due_us, page->due_us);
}

bool delayed_read_index(struct topic_queue *q, str value)
{
    struct reader r = reader_of(value);
    struct delayed_page page = {0};

    index_fields((struct codec){.in = &r}, &page);
    list_page(q, &page);
    return !reader_end(&r);
}

static void write_page(struct topic_rows *rows, struct topic_queue *q,
                       const struct queue_ranges *ranges)
{
    struct delayed_page page = {ranges->at[0].first, ranges->at[ranges->count - 1].end,
                                .due_us = UINT64_MAX};
    struct buf value = {0};
    u8 key[KEY_BYTES_MAX];

    for (const struct queue_range *r = ranges->at; r < ranges->at + ranges->count; r++) {
        page.offsets += r->end - r->first;
        page.due_us = u64_min(page.due_us, r->until_us);
        page.last_due_us = u64_max(page.last_due_us, r->until_us);
    }
    if (MUTANT(queue_page_due_with_its_last)) page.due_us = page.last_due_us;
    list_page(q, &page);
    index_fields((struct codec){.out = &value}, &page);
    row_table_put(&rows->table, key_of(key, TOPIC_PAGE_INDEX_ROW, q, page.first), buf_str(&value));
    buf_clear(&value);
    queue_ranges_encode(ranges, &value);
    row_table_put(&rows->table, key_of(key, TOPIC_PAGE_ROW, q, page.first), buf_str(&value));
    buf_done(&value);
}

bool delayed_decode(str page, u64 next, struct queue_ranges *out)
{
    struct reader r = reader_of(page);
    u32 from = out->count;

    queue_ranges_decode(&r, next, out);
    for (u32 i = from; i < out->count; i++) r.bad |= out->at[i].state != QUEUE_AVAILABLE;
    return !r.bad && out->count > from;
}

bool delayed_restore(struct topic_rows *rows, struct topic_queue *q, str page)
{
    struct queue_ranges ranges = {0};
    bool is_valid = delayed_decode(page, q->next, &ranges);

    if (is_valid) write_page(rows, q, &ranges);
    mem_free(ranges.at);
    return is_valid;
}

void delayed_drop_before(struct topic_rows *rows, struct topic_queue *q, u64 offset)
{
    u8 key[KEY_BYTES_MAX];
    u32 kept = 0;

    q->pages_due_us = UINT64_MAX;
    for (u32 i = 0; i < q->page_count; i++) {
        struct delayed_page page = q->pages[i];
        if (page.end > offset) {
            q->pages[kept++] = page;
            q->pages_due_us = u64_min(q->pages_due_us, page.due_us);
            continue;
        }
        row_table_delete(&rows->table, key_of(key, TOPIC_PAGE_INDEX_ROW, q, page.first));
        row_table_delete(&rows->table, key_of(key, TOPIC_PAGE_ROW, q, page.first));
    }
    q->page_count = kept;
}

/* ---- Paging out ---- */

static int compare(u64 a, u64 b) { return (a > b) - (a < b); }

static int by_offset(const void *left, const void *right)
{
    const struct queue_range *a = left, *b = right;

    return compare(a->first, b->first);
}

static int by_due_time(const void *left, const void *right)
{
    const struct queue_range *a = left, *b = right;

    return a->until_us != b->until_us ? compare(a->until_us, b->until_us) : by_offset(a, b);
}

/* Frees `more`. Ranges overlap only after the restore of a damaged backup, and the later one goes. */
static void merge(struct topic_queue *q, struct queue_ranges more, u64 now_us)
{
    struct queue_ranges own = q->ranges;

    q->ranges = (struct queue_ranges){0};
    for (u64 i = 0, k = 0, end = 0; i < own.count || k < more.count;) {
        bool is_own = k == more.count || (i < own.count && own.at[i].first <= more.at[k].first);
        const struct queue_range *r = is_own ? &own.at[i++] : &more.at[k++];
        if (r->first < end) continue;
        queue_ranges_append(&q->ranges, r);
        end = r->end;
    }
    mem_free(own.at);
    mem_free(more.at);
    queue_recount(q, now_us);
}

static bool is_delayed(const struct queue_range *r, u64 now_us)
{
    return r->state == QUEUE_AVAILABLE && r->until_us > now_us;
}

void delayed_page_out(struct topic_rows *rows, struct topic_queue *q, u64 now_us)
{
    struct queue_ranges delayed = {0};
    u32 count = 0, kept = 0;

    for (u32 i = 0; i < q->ranges.count; i++) count += is_delayed(&q->ranges.at[i], now_us);
    if (!rows->is_paged || count < 2 * rows->page_rows) return;
    for (u32 i = 0; i < q->ranges.count; i++) {
        if (is_delayed(&q->ranges.at[i], now_us))
            queue_ranges_append(&delayed, &q->ranges.at[i]);
        else
            q->ranges.at[kept++] = q->ranges.at[i];
    }
    q->ranges.count = kept;
    assert(delayed.at);
    qsort(delayed.at, delayed.count, sizeof *delayed.at, by_due_time);
    while (delayed.count >= 2 * rows->page_rows) {
        delayed.count -= rows->page_rows;
        struct queue_ranges page = {delayed.at + delayed.count, .count = rows->page_rows};
        qsort(page.at, page.count, sizeof *page.at, by_offset);
        write_page(rows, q, &page);
    }
    qsort(delayed.at, delayed.count, sizeof *delayed.at, by_offset);
    merge(q, delayed, now_us);
}

/* ---- Paging in ---- */

static bool has_work(const struct topic_queue *q, const struct queue_context *at)
{
    return q->page_count &&
           (q->pages_due_us <= at->now_us || q->pages[0].first < at->offsets.start);
}

/* The earliest of the pages that are due, or from which retention has deleted a part. */
static u32 choose(const struct topic_queue *q, const struct queue_context *at,
                  struct delayed_page *out[PAGES_IN_MAX + 1])
{
    u32 count = 0;

    for (struct delayed_page *p = q->pages; p < q->pages + q->page_count; p++) {
        if (p->end <= at->offsets.start) continue;
        if (p->due_us > at->now_us && p->first >= at->offsets.start) continue;
        u32 place = count;
        for (; place && out[place - 1]->due_us > p->due_us; place--) out[place] = out[place - 1];
        out[place] = p;
        count += count < PAGES_IN_MAX;
    }
    return count;
}

u64 delayed_fetch(const struct topic_rows *rows, const struct topic_queue *q,
                  const struct queue_context *at)
{
    struct delayed_page *chosen[PAGES_IN_MAX + 1];
    u32 count = has_work(q, at) ? choose(q, at, chosen) : 0;
    u8 key[KEY_BYTES_MAX];
    u64 ticket = 0;

    for (u32 i = 0; i < count; i++)
        ticket = u64_max(ticket, row_table_fetch(&rows->table,
                                                 key_of(key, TOPIC_PAGE_ROW, q, chosen[i]->first)));
    return ticket;
}

void delayed_page_in(struct topic_rows *rows, struct topic_queue *q, u32 window,
                     const struct queue_context *at)
{
    struct delayed_page *chosen[PAGES_IN_MAX + 1];
    u8 key[KEY_BYTES_MAX];
    str value;

    if (!has_work(q, at)) return;
    queue_recount(q, at->now_us);
    for (u32 i = 0, count = choose(q, at, chosen); i < count && q->counts.ready < window; i++) {
        struct queue_ranges ranges = {0};
        if (row_table_get(&rows->table, key_of(key, TOPIC_PAGE_ROW, q, chosen[i]->first), &value))
            row_table_require(&rows->table, delayed_decode(value, q->next, &ranges));
        merge(q, ranges, at->now_us);
        chosen[i]->end = 0; /* so that the page is dropped */
    }
    delayed_drop_before(rows, q, at->offsets.start);
}
