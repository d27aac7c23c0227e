/* See groups.h. All reducers are exact. Source of the variance's merge: Chan, Golub and LeVeque 1979. */
#include "model/search/groups.h"

#include "base/hash.h"

#include <math.h>
#include <stdlib.h>

#define COMPACT_FROM 1024 /* bytes of a list of distinct values */

struct moments {
    u64 count;
    double sum, lost; /* `lost` is what rounding took from the sum (Neumaier 1974) */
    double mean, squares, least, most;
};

struct state {
    struct moments moments;
    struct buf values; /* encoded; of FIRST_VALUE: what it is ordered by, the key, and the value */
    size_t compacted;  /* bytes of them after duplicates were last removed */
};

struct search_group {
    struct hash_link link;
    str key; /* owned */
    struct state states[];
};

/* ---- One reducer ---- */

static void merge_moments(struct moments *a, const struct moments *b)
{
    if (!a->count || !b->count) {
        if (b->count) *a = *b;
        return;
    }
    double m = (double)a->count, n = (double)b->count, delta = b->mean - a->mean;
    double sum = a->sum + b->sum;
    double lost = fabs(a->sum) >= fabs(b->sum) ? (a->sum - sum) + b->sum : (b->sum - sum) + a->sum;
    *a = (struct moments){a->count + b->count,
                          sum,
                          isfinite(sum) ? a->lost + b->lost + lost : 0,
                          a->mean + delta * n / (m + n),
                          a->squares + b->squares + delta * delta * m * n / (m + n),
                          fmin(a->least, b->least),
                          fmax(a->most, b->most)};
}

static int compare_values(const void *a, const void *b)
{
    return search_value_compare(*(const struct search_value *)a, *(const struct search_value *)b);
}

/* The caller frees the array. */
static struct search_value *sorted_values(struct meter *m, str encoded, u32 *count)
{
    struct reader r = reader_of(encoded);
    u32 cap = 0;
    struct search_value *values = mem_grow(NULL, 0, &cap, sizeof *values);

    for (*count = 0; search_value_decode(&r, &values[*count]);)
        values = mem_grow(values, ++*count, &cap, sizeof *values);
    meter_sort(m, values, *count, sizeof *values, compare_values);
    return values;
}

/* Returns how many values are left. */
static u32 remove_duplicates(struct meter *m, struct state *s)
{
    struct buf distinct = {0};
    u32 count, left = 0;
    struct search_value *values = sorted_values(m, buf_str(&s->values), &count);

    for (u32 i = 0; i < count; i++) {
        if (i && !search_value_compare(values[i - 1], values[i])) continue;
        search_value_encode(values[i], &distinct);
        left++;
    }
    mem_free(values);
    buf_done(&s->values);
    s->values = distinct;
    s->compacted = distinct.len;
    return left;
}

static bool comes_first(const struct search_reducer *x, str a, str b)
{
    struct reader left = reader_of(a), right = reader_of(b);
    struct search_value v, w;

    for (u32 i = 0; i < 2 && search_value_decode(&left, &v) && search_value_decode(&right, &w);
         i++) {
        int order = search_value_sort(v, w, i == 0 && x->by.descends);
        if (order) return order < 0;
    }
    return false;
}

static bool is_distinct(const struct search_reducer *x)
{
    return x->kind == REDUCE_COUNT_DISTINCT || x->kind == REDUCE_TOLIST;
}

static void merge_state(struct search_groups *g, const struct search_reducer *x, struct state *s,
                        const struct moments *moments, str values)
{
    merge_moments(&s->moments, moments);
    if (!values.len) return;
    if (x->kind == REDUCE_FIRST_VALUE && s->values.len &&
        !comes_first(x, values, buf_str(&s->values)))
        return;
    g->bytes -= s->values.len;
    if (x->kind == REDUCE_FIRST_VALUE) buf_clear(&s->values);
    buf_append_str(&s->values, values);
    if (is_distinct(x) && s->values.len > COMPACT_FROM + s->compacted + s->compacted / 2)
        (void)remove_duplicates(g->work, s);
    g->bytes += s->values.len;
}

/* A row is a state of its own, which is merged like any other. */
static void add_row(struct search_groups *g, const struct search_reducer *x, struct state *s,
                    const struct search_value *row)
{
    struct search_value v = row[x->input];
    struct moments one = {.count = x->kind == REDUCE_COUNT};
    struct buf *values = &g->scratch;
    double n;

    buf_clear(values);
    if (x->kind == REDUCE_FIRST_VALUE) {
        if (g->is_in_order && !x->by.column && s->values.len) return;
        search_value_encode(row[x->by.column], values);
        search_value_encode(row[0], values);
        search_value_encode(v, values);
    } else if (is_distinct(x)) {
        if (v.type == SEARCH_LIST) buf_append_str(values, v.bytes);
        if (v.type == SEARCH_NUMBER || v.type == SEARCH_STRING) search_value_encode(v, values);
    } else if (x->kind != REDUCE_COUNT && search_value_to_number(v, &n)) {
        one = (struct moments){1, n, 0, n, 0, n, n};
        if (x->kind == REDUCE_QUANTILE) search_value_encode(search_number(n), values);
    }
    merge_state(g, x, s, &one, buf_str(values));
}

/* The least value that at least this share of the values does not exceed. */
static struct search_value quantile_of(const struct state *s, double quantile)
{
    u32 count;
    struct search_value *values = sorted_values(NULL, buf_str(&s->values), &count),
                        found = search_number(NAN);

    if (count) found = values[(u32)fmax(ceil(quantile * count), 1) - 1];
    mem_free(values);
    return found;
}

static struct search_value result_of(const struct search_reducer *x, struct state *s)
{
    const struct moments *m = &s->moments;
    struct reader first = reader_of(buf_str(&s->values));
    struct search_value v = {0};

    switch (x->kind) {
    case REDUCE_COUNT: return search_number((double)m->count);
    case REDUCE_SUM: return search_number(m->sum + m->lost);
    case REDUCE_MIN: return search_number(m->count ? m->least : (double)INFINITY);
    case REDUCE_MAX: return search_number(m->count ? m->most : -(double)INFINITY);
    case REDUCE_AVG:
        return search_number(m->count ? (m->sum + m->lost) / (double)m->count : (double)NAN);
    case REDUCE_STDDEV:
        return search_number(m->count > 1 ? sqrt(m->squares / (double)(m->count - 1)) : 0);
    case REDUCE_QUANTILE: return quantile_of(s, x->quantile);
    case REDUCE_COUNT_DISTINCT: return search_number(remove_duplicates(NULL, s));
    case REDUCE_TOLIST: (void)remove_duplicates(NULL, s); return search_list(buf_str(&s->values));
    case REDUCE_FIRST_VALUE: break;
    }
    for (u32 i = 0; i < 3; i++) (void)search_value_decode(&first, &v);
    return v;
}

/* ---- Groups ---- */

static struct search_group *group_of(struct search_groups *g, str key)
{
    u64 hash = hash64(key.at, key.len);
    size_t bytes = sizeof(struct search_group) + g->step->reducer_count * sizeof(struct state);

    for (struct hash_link *l = hash_table_find(&g->by_key, hash); l; l = hash_table_next(l)) {
        struct search_group *group = CONTAINER_OF(l, struct search_group, link);
        if (str_equal(group->key, key)) return group;
    }
    struct search_group *group = mem_zalloc(bytes);
    group->key = str_copy(key);
    hash_table_add(&g->by_key, &group->link, hash);
    g->at = mem_grow((void *)g->at, g->count, &g->cap, sizeof *g->at);
    g->at[g->count++] = group;
    g->bytes += bytes + key.len;
    return group;
}

struct key_cursor {
    struct search_value value;
    struct reader rest; /* of a list */
};

/* An empty list is a null. */
static struct key_cursor first_of(struct search_value key)
{
    struct key_cursor c = {key, reader_of(key.type == SEARCH_LIST ? key.bytes : STR(""))};

    if (key.type == SEARCH_LIST && !search_value_decode(&c.rest, &c.value))
        c.value = (struct search_value){0};
    return c;
}

void search_groups_add(struct search_groups *g, const struct search_value *row, size_t bytes_max,
                       struct doc_meter *meter)
{
    const struct search_step *step = g->step;
    struct key_cursor keys[SEARCH_KEYS_MAX];
    u32 kept = 0; /* keys that do not start again */

    g->work = meter->work;
    do {
        buf_clear(&g->scratch);
        for (u32 i = 0; i < step->key_count; i++) {
            if (i >= kept) keys[i] = first_of(row[step->keys[i].column]);
            search_value_encode(keys[i].value, &g->scratch);
        }
        u64 cost = 64 + g->scratch.len;
        struct search_group *group = group_of(g, buf_str(&g->scratch));
        for (u32 i = 0; i < step->reducer_count && g->bytes <= bytes_max; i++) {
            add_row(g, &step->reducers[i], &group->states[i], row);
            cost += 32 + g->scratch.len;
        }
        if (!doc_spend(meter, cost)) return;
        for (kept = step->key_count;
             kept && !search_value_decode(&keys[kept - 1].rest, &keys[kept - 1].value);)
            kept--;
    } while (kept && g->bytes <= bytes_max);
}

static void put_text(str text, struct buf *out)
{
    buf_append_u32(out, (u32)text.len);
    buf_append_str(out, text);
}

void search_groups_encode(struct search_groups *g, struct buf *out)
{
    for (u32 n = 0; n < g->count; n++) {
        meter_work(g->work, METER_ROW);
        put_text(g->at[n]->key, out);
        for (u32 i = 0; i < g->step->reducer_count; i++) {
            const struct state *s = &g->at[n]->states[i];
            buf_append(out, &s->moments, sizeof s->moments);
            put_text(buf_str(&s->values), out);
        }
    }
}

void search_groups_merge(struct search_groups *g, struct reader *encoded)
{
    while (!encoded->bad && reader_left(encoded)) {
        struct search_group *group = group_of(g, reader_str(encoded, reader_u32(encoded)));
        for (u32 i = 0; i < g->step->reducer_count; i++) {
            struct moments moments = {0};
            str bytes = reader_str(encoded, sizeof moments);
            mem_copy(&moments, bytes.at, bytes.len);
            merge_state(g, &g->step->reducers[i], &group->states[i], &moments,
                        reader_str(encoded, reader_u32(encoded)));
        }
    }
}

void search_groups_row(struct search_groups *g, u32 at, struct search_value *row)
{
    const struct search_step *step = g->step;
    struct search_group *group = g->at[at];
    struct reader key = reader_of(group->key);
    struct search_value *out = row + step->output;

    row[0] = search_string(group->key);
    for (u32 i = 0; i < step->key_count; i++) (void)search_value_decode(&key, out++);
    for (u32 i = 0; i < step->reducer_count; i++)
        *out++ = result_of(&step->reducers[i], &group->states[i]);
}

void search_groups_done(struct search_groups *g)
{
    for (u32 n = 0; n < g->count; n++) {
        for (u32 i = 0; i < g->step->reducer_count; i++) buf_done(&g->at[n]->states[i].values);
        meter_work(g->work, METER_ROW);
        str_free(&g->at[n]->key);
        mem_free(g->at[n]);
    }
    hash_table_done(&g->by_key);
    mem_free((void *)g->at);
    buf_done(&g->scratch);
    *g = (struct search_groups){0};
}
