/* Transactions, staged offsets and the records of share groups in memory, and their rows. All are kept encoded, in one table that
 * is sorted by the keys of the rows:
 *
 *     'q' group id                             share record
 *     's' group id:string  producer id:i64     staged offsets
 *     't' transactional id                     transaction */
#include "base/search.h"
#include "model/coordinator/coordinator_internal.h"
#include "storage/store/store.h"

#define STAGED_KEPT_US (900000 * MICROS_MS) /* after the marker; no request is that late */

static u32 place_of(const struct coordinator *c, str key)
{
    u32 at;

    LOWER_BOUND(at, c->row_count, str_compare(c->rows[at]->key, key) < 0);
    return at;
}

static struct transaction_row *find(const struct coordinator *c, str key)
{
    u32 at = place_of(c, key);

    return at < c->row_count && str_equal(c->rows[at]->key, key) ? c->rows[at] : NULL;
}

static u64 bytes_of(const struct transaction_row *row)
{
    return COORDINATOR_ROW_BYTES + row->key.len + row->value.len;
}

static void free_row(struct transaction_row *row)
{
    list_remove(&row->unfinished);
    str_free(&row->key);
    str_free(&row->value);
    mem_free(row);
}

static void set(struct coordinator *c, str key, str value, bool is_unfinished)
{
    struct transaction_row *row = find(c, key);

    if (row) {
        c->bytes -= bytes_of(row);
        str_free(&row->value);
    } else {
        u32 at = place_of(c, key);
        c->rows = mem_insert(c->rows, at, &c->row_count, &c->row_cap, sizeof(void *));
        row = c->rows[at] = mem_zalloc(sizeof *row);
        row->key = str_copy(key);
        list_init(&row->unfinished);
    }
    row->value = str_copy(value);
    c->bytes += bytes_of(row);
    list_remove(&row->unfinished);
    if (is_unfinished) list_push(&c->unfinished, &row->unfinished);
}

static void put(struct coordinator *c, bool is_unfinished)
{
    store_put(c->store, c->keyspace, buf_str(&c->key), STR(""), buf_str(&c->value));
    set(c, buf_str(&c->key), buf_str(&c->value), is_unfinished);
}

static void delete_row(struct coordinator *c, struct transaction_row *row)
{
    store_delete(c->store, c->keyspace, row->key);
    mem_remove(c->rows, place_of(c, row->key), &c->row_count, sizeof(void *));
    c->bytes -= bytes_of(row);
    free_row(row);
}

bool coordinator_transaction_row_load(struct coordinator *c, str key, str value)
{
    struct reader r = reader_of(value);
    struct transaction t = {0};
    bool is_valid = key.at[0] == COORDINATOR_ROW_TRANSACTION ? transaction_next(&r, &t)
                    : key.at[0] == COORDINATOR_ROW_SHARE
                        ? coordinator_share_next(&r, &(struct coordinator_share){0})
                        : staged_offsets_next(&r, &(struct staged_offsets){0});

    if (is_valid) set(c, key, value, transaction_is_unfinished(&t));
    return is_valid;
}

void coordinator_transaction_rows_clear(struct coordinator *c)
{
    for (u32 i = 0; i < c->row_count; i++) free_row(c->rows[i]);
    mem_free(c->rows);
    c->rows = NULL;
    c->row_count = c->row_cap = 0;
}

/* ---- Transactions ---- */

static str transaction_key(struct coordinator *c, str id)
{
    buf_clear(&c->key);
    buf_append_u8(&c->key, COORDINATOR_ROW_TRANSACTION);
    buf_append_str(&c->key, id);
    return buf_str(&c->key);
}

struct transaction coordinator_transaction_of(const struct transaction_row *row)
{
    struct reader r = reader_of(row->value);
    struct transaction t = {0};

    transaction_next(&r, &t);
    return t;
}

u32 coordinator_transaction_place(struct coordinator *c, str id)
{
    return place_of(c, transaction_key(c, id));
}

bool coordinator_transaction_find(struct coordinator *c, str id, struct transaction *out)
{
    const struct transaction_row *row = find(c, transaction_key(c, id));

    if (row) *out = coordinator_transaction_of(row);
    return row;
}

void coordinator_transaction_put(struct coordinator *c, const struct transaction *t)
{
    struct transaction stamped = *t;

    stamped.changed_us = coordinator_time_us(c);
    transaction_key(c, t->id);
    buf_clear(&c->value);
    transaction_append(&stamped, &c->value);
    put(c, transaction_is_unfinished(t));
}

/* ---- Staged offsets ---- */

static str staged_prefix(struct coordinator *c, str group)
{
    buf_clear(&c->key);
    buf_append_u8(&c->key, COORDINATOR_ROW_STAGED);
    coordinator_list_append(group, &c->key);
    return buf_str(&c->key);
}

static str staged_key(struct coordinator *c, str group, i64 producer_id)
{
    staged_prefix(c, group);
    buf_append_u64(&c->key, (u64)producer_id);
    return buf_str(&c->key);
}

static bool read_staged(const struct transaction_row *row, struct staged_offsets *out)
{
    struct reader r = reader_of(row->value);

    return row->key.at[0] == COORDINATOR_ROW_STAGED && staged_offsets_next(&r, out);
}

bool coordinator_staged_find(struct coordinator *c, str group, i64 producer_id,
                             struct staged_offsets *out)
{
    const struct transaction_row *row = find(c, staged_key(c, group, producer_id));

    return row && read_staged(row, out);
}

bool coordinator_staged_next(struct coordinator *c, str group, u32 *at, struct staged_offsets *out)
{
    if (!*at) *at = place_of(c, staged_prefix(c, group));
    return *at < c->row_count && read_staged(c->rows[(*at)++], out) && str_equal(out->group, group);
}

void coordinator_staged_put(struct coordinator *c, const struct staged_offsets *s)
{
    struct staged_offsets stamped = *s;

    stamped.changed_us = coordinator_time_us(c);
    staged_key(c, s->group, s->producer_id);
    buf_clear(&c->value);
    staged_offsets_append(&stamped, &c->value);
    put(c, false);
}

/* A backup leaves out staged offsets that have had their marker. */
u32 coordinator_transaction_rows_in_backup(const struct coordinator *c)
{
    struct staged_offsets s;
    u32 count = 0;

    for (u32 i = 0; i < c->row_count; i++)
        count += !read_staged(c->rows[i], &s) || s.state == TRANSACTION_ONGOING;
    return count;
}

/* ---- Share groups ---- */

static str share_key(struct coordinator *c, str group)
{
    buf_clear(&c->key);
    buf_append_u8(&c->key, COORDINATOR_ROW_SHARE);
    buf_append_str(&c->key, group);
    return buf_str(&c->key);
}

struct coordinator_share coordinator_share_find(struct coordinator *c, str group)
{
    const struct transaction_row *row = find(c, share_key(c, group));
    struct reader r = reader_of(row ? row->value : STR(""));
    struct coordinator_share share;

    coordinator_share_next(&r, &share);
    share.group = group;
    return share;
}

bool coordinator_share_from(struct coordinator *c, str group, u32 *at,
                            struct coordinator_share *out)
{
    if (!*at) *at = place_of(c, share_key(c, group));
    if (*at == c->row_count || c->rows[*at]->key.at[0] != COORDINATOR_ROW_SHARE) return false;
    struct reader r = reader_of(c->rows[(*at)++]->value);
    return coordinator_share_next(&r, out);
}

void coordinator_share_put(struct coordinator *c, const struct coordinator_share *s)
{
    struct transaction_row *row = find(c, share_key(c, s->group));

    buf_clear(&c->value);
    coordinator_share_append(s, &c->value);
    if (s->settings.len || s->topics.len)
        put(c, false);
    else if (row)
        delete_row(c, row);
}

/* ---- Expiry ---- */

bool coordinator_transaction_row_has_aged(const struct transaction_row *row, u64 time_us)
{
    struct staged_offsets s;

    if (row->key.at[0] == COORDINATOR_ROW_SHARE) return false;
    if (read_staged(row, &s))
        return s.state != TRANSACTION_ONGOING && time_us >= s.changed_us + STAGED_KEPT_US;
    struct transaction t = coordinator_transaction_of(row);
    return !transaction_is_unfinished(&t) && time_us >= t.changed_us + t.retention_ms * MICROS_MS;
}

void coordinator_transaction_row_age(struct coordinator *c, str key)
{
    struct transaction_row *row = find(c, key);

    if (row && coordinator_transaction_row_has_aged(row, coordinator_time_us(c)))
        delete_row(c, row);
}
