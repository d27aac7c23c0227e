/* See results.h. */
#include "model/search/results.h"

#include <stdlib.h>

#define SHARE_FMT 1
#define STATS_AT  (1 + 4 + 8)
#define WORK_MAX  (512 * MIB) /* of the steps at the receiving node, which cannot yield */
#define TRIM_FROM 64          /* rows beyond those that are needed */

static void reach_barrier(struct search_results *r, const struct search_step *step)
{
    r->barrier = step;
    r->groups.step = step;
    r->last_kept = NULL;
}

void search_results_init(struct search_results *r, const struct search_request *request,
                         size_t bytes_max)
{
    *r = (struct search_results){.request = request,
                                 .bytes_max = bytes_max,
                                 .meter = &r->own_meter,
                                 .own_meter = {.limit = WORK_MAX},
                                 .row = mem_zalloc_array(request->column_count, sizeof *r->row)};
    reach_barrier(r, &request->steps[request->barrier]);
}

static void drop_rows_from(struct search_results *r, u64 first)
{
    while (r->count > first) {
        r->bytes -= r->rows[--r->count]->bytes;
        mem_free(r->rows[r->count]);
        meter_work(r->meter->work, METER_STEP);
    }
}

void search_results_done(struct search_results *r)
{
    drop_rows_from(r, 0);
    mem_free((void *)r->rows);
    mem_free(r->row);
    search_groups_done(&r->groups);
    search_scratch_done(&r->scratch);
}

/* ---- Sorted rows ---- */

static int compare_rows(const struct search_step *sort, const struct search_value *a,
                        const struct search_value *b)
{
    for (u32 i = 0; sort->kind == STEP_SORT && i < sort->key_count; i++) {
        const struct search_key *key = &sort->keys[i];
        int order = search_value_sort(a[key->column], b[key->column], key->descends);
        if (order) return order;
    }
    return search_value_compare(a[0], b[0]);
}

static int compare_for_qsort(const void *a, const void *b, void *results)
{
    const struct search_row *const *x = a, *const *y = b;
    const struct search_results *r = results;

    meter_work(r->meter->work, METER_STEP);
    return compare_rows(r->barrier, (*x)->values, (*y)->values);
}

static void sort_rows(struct search_results *r)
{
    if (r->count > 1) qsort_r((void *)r->rows, r->count, sizeof *r->rows, compare_for_qsort, r);
}

static u64 rows_needed(const struct search_step *sort)
{
    return sort->limit ? sort->offset + sort->limit : 0;
}

static void trim(struct search_results *r)
{
    sort_rows(r);
    drop_rows_from(r, rows_needed(r->barrier));
    if (r->count && r->count == rows_needed(r->barrier)) r->last_kept = r->rows[r->count - 1];
}

static bool has_bytes(struct search_value v) { return v.type >= SEARCH_STRING; }

static void keep_row(struct search_results *r)
{
    u32 columns = r->request->column_count;
    size_t bytes = sizeof(struct search_row) + columns * sizeof *r->row;

    for (u32 i = 0; i < columns; i++) bytes += has_bytes(r->row[i]) ? r->row[i].bytes.len : 0;
    r->is_too_big |= bytes > r->bytes_max;
    if (r->is_too_big) return;
    struct search_row *row = mem_alloc(bytes);
    u8 *strings = (u8 *)(row->values + columns);
    row->bytes = bytes;
    for (u32 i = 0; i < columns; i++) {
        struct search_value *v = &row->values[i];
        *v = r->row[i];
        if (!has_bytes(*v)) continue;
        mem_copy(strings, v->bytes.at, v->bytes.len);
        v->bytes.at = strings;
        strings += v->bytes.len;
    }
    r->rows = mem_grow((void *)r->rows, r->count, &r->cap, sizeof *r->rows);
    r->rows[r->count++] = row;
    r->bytes += bytes;
}

/* Up to twice the limit is held, so that rows are not sorted again for each new one. */
static void offer_row(struct search_results *r)
{
    u64 needed = rows_needed(r->barrier);

    if (!needed || (r->last_kept && compare_rows(r->barrier, r->row, r->last_kept->values) > 0))
        return;
    keep_row(r);
    if (r->count / 2 < needed + TRIM_FROM && r->bytes <= 2 * r->bytes_max) return;
    trim(r);
    r->is_too_big |= r->bytes > r->bytes_max;
}

/* ---- Steps ---- */

/* APPLY and FILTER. False: the row is dropped. */
static bool run_row_steps(struct search_results *r, const struct search_step *step)
{
    for (; step < r->barrier; step++) {
        struct search_value v = search_evaluate(step->expression, r->row, &r->scratch, r->meter);
        if (step->kind == STEP_APPLY)
            r->row[step->output] = v;
        else if (!search_is_true(v))
            return false;
    }
    return true;
}

static void add_row(struct search_results *r, const struct search_step *first, bool is_in_order)
{
    if (!r->is_too_big && run_row_steps(r, first)) {
        r->total++;
        if (r->barrier->kind == STEP_GROUP)
            search_groups_add(&r->groups, r->row, r->bytes_max, r->meter);
        else if (is_in_order)
            keep_row(r);
        else
            offer_row(r);
    }
    r->is_too_big |= r->scratch.is_full || r->groups.bytes > r->bytes_max ||
                     r->bytes > 3 * r->bytes_max;
    search_scratch_reset(&r->scratch);
}

void search_results_add(struct search_results *r) { add_row(r, r->request->steps, false); }

static void load_row(struct search_results *r, const struct search_row *row)
{
    memcpy(r->row, row->values, r->request->column_count * sizeof *r->row);
}

/* Afterwards `rows` are the barrier's output. */
static void close_barrier(struct search_results *r, bool is_in_order)
{
    if (r->barrier->kind == STEP_GROUP) {
        memset(r->row, 0, r->request->column_count * sizeof *r->row);
        for (u32 i = 0; i < r->groups.count && r->bytes <= 3 * r->bytes_max; i++) {
            search_groups_row(&r->groups, i, r->row);
            keep_row(r);
        }
        r->is_too_big |= r->count < r->groups.count;
        search_groups_done(&r->groups);
        sort_rows(r);
        return;
    }
    if (!is_in_order) sort_rows(r);
    drop_rows_from(r, rows_needed(r->barrier));
    u32 skipped = (u32)u64_min(r->barrier->offset, r->count);
    for (u32 i = 0; i < r->count; i++) {
        if (i >= skipped) {
            r->rows[i - skipped] = r->rows[i];
            continue;
        }
        r->bytes -= r->rows[i]->bytes;
        mem_free(r->rows[i]);
    }
    r->count -= skipped;
}

/* Passes all rows through the steps up to the next barrier. */
static void run_next_stage(struct search_results *r)
{
    const struct search_step *first = r->barrier + 1, *next = first;
    struct search_row **input = r->rows;
    u32 count = r->count;

    while (next->kind < STEP_GROUP) next++;
    reach_barrier(r, next);
    r->groups.is_in_order = true;
    r->rows = NULL;
    r->count = r->cap = 0;
    r->total = r->bytes = 0;
    for (u32 i = 0; i < count; i++) {
        load_row(r, input[i]);
        add_row(r, first, next->keeps_order);
        mem_free(input[i]);
    }
    mem_free((void *)input);
    close_barrier(r, next->keeps_order);
}

void search_results_finish(struct search_results *r)
{
    close_barrier(r, false);
    while (r->barrier + 1 < r->request->steps + r->request->step_count) run_next_stage(r);
}

/* ---- Shares ---- */

void search_results_encode(struct search_results *r, void (*complete)(void *context), void *context,
                           struct buf *out)
{
    size_t end_max = out->len + r->bytes_max;

    buf_append_u8(out, SHARE_FMT);
    buf_append_u32(out, r->request->column_count);
    buf_append_u64(out, r->total);
    buf_append(out, &r->stats, sizeof r->stats);
    search_groups_encode(&r->groups, out);
    if (r->barrier->kind == STEP_SORT) trim(r);
    for (u32 n = 0; n < r->count && out->len <= end_max; n++) {
        load_row(r, r->rows[n]);
        meter_work(r->meter->work, METER_ROW);
        complete(context);
        for (u32 i = 0; i < r->request->column_count && out->len <= end_max; i++)
            search_value_encode(r->row[i], out);
        search_scratch_reset(&r->scratch);
    }
    r->is_too_big |= r->scratch.is_full || out->len > end_max;
}

void search_share_set_stats(u8 *share, const struct search_stats *stats)
{
    memcpy(share + STATS_AT, stats, sizeof *stats);
}

bool search_results_merge(struct search_results *r, str share)
{
    struct reader in = reader_of(share);
    u64 *const sums[] = {
        &r->total,         &r->stats.partitions, &r->stats.building, &r->stats.over_limit,
        &r->stats.invalid, &r->stats.postings,   &r->stats.bytes,    &r->stats.cache_hits};

    if (reader_u8(&in) != SHARE_FMT || reader_u32(&in) != r->request->column_count) return false;
    for (u32 i = 0; i < ARRAY_LEN(sums); i++) /* an unknown total stays unknown */
        *sums[i] += u64_min(reader_u64(&in), SEARCH_TOTAL_UNKNOWN - *sums[i]);
    if (r->barrier->kind == STEP_GROUP) search_groups_merge(&r->groups, &in);
    r->is_too_big |= r->groups.bytes > r->bytes_max;
    while (!in.bad && reader_left(&in) && !r->is_too_big) {
        for (u32 i = 0; i < r->request->column_count; i++)
            if (!search_value_decode(&in, &r->row[i])) return false;
        offer_row(r);
    }
    return !in.bad;
}
