/* The rows of transactions, of staged offsets and of share groups. Active rows are also kept in memory,
 * and from level 4 on they are in an index.
 *
 *     'a' key of an active row
 *     'q' group id                             share record
 *     's' group id:string  producer id:i64     staged offsets
 *     't' transactional id                     transaction */
#include "base/mutant.h"
#include "base/search.h"
#include "model/coordinator/coordinator_internal.h"

#define STAGED_KEPT_US (900000 * MICROS_MS) /* after the marker; no request is that late */

static u32 place_of(const struct coordinator *c, str key)
{
    u32 at;

    LOWER_BOUND(at, c->row_count, str_compare(c->rows[at].key, key) < 0);
    return at;
}

static struct transaction_row *find_active(const struct coordinator *c, str key)
{
    u32 at = place_of(c, key);

    return at < c->row_count && str_equal(c->rows[at].key, key) ? &c->rows[at] : NULL;
}

static bool get(struct coordinator *c, str key, str *value)
{
    const struct transaction_row *active = find_active(c, key);

    if (active) *value = active->value;
    if (active) return true;
    if (str_equal(key, buf_str(&c->absent))) return false;
    if (row_table_get(&c->table, key, value)) return true;
    buf_clear(&c->absent);
    buf_append_str(&c->absent, key);
    return false;
}

/* The value is empty if there is no such row. A copy outlasts changes of other rows. */
static struct transaction_row find(struct coordinator *c, str key)
{
    str value;

    buf_clear(&c->found);
    if (get(c, key, &value)) buf_append_str(&c->found, value);
    return (struct transaction_row){key, buf_str(&c->found)};
}

struct row_facts {
    bool is_valid, is_active, is_in_backup;
    u64 bytes;
};

/* A backup leaves out staged offsets that have had their marker. */
static struct row_facts facts_of(str key, str value)
{
    struct row_facts f = {.is_in_backup = true,
                          .bytes = COORDINATOR_ROW_BYTES + key.len + value.len};
    struct reader r = reader_of(value);
    struct transaction t;
    struct staged_offsets s;

    if (key.at[0] == COORDINATOR_ROW_SHARE) {
        f.is_valid = coordinator_share_next(&r, &(struct coordinator_share){0});
    } else if (key.at[0] == COORDINATOR_ROW_TRANSACTION) {
        f.is_valid = transaction_next(&r, &t);
        f.is_active = f.is_valid && transaction_is_unfinished(&t);
    } else if (key.at[0] == COORDINATOR_ROW_STAGED) {
        f.is_valid = staged_offsets_next(&r, &s);
        f.is_active = f.is_in_backup = f.is_valid && s.state == TRANSACTION_ONGOING;
    }
    return f;
}

static struct row_facts keep_if_active(struct coordinator *c, str key, str value)
{
    struct row_facts f = facts_of(key, value);
    u32 at = place_of(c, key);

    if (!f.is_active) return f;
    c->rows = mem_insert(c->rows, at, &c->row_count, &c->row_cap, sizeof *c->rows);
    c->rows[at] = (struct transaction_row){str_copy(key), str_copy(value)};
    c->active_bytes += f.bytes;
    return f;
}

bool coordinator_transaction_row_count(struct coordinator *c, str key, str value)
{
    struct row_facts f = keep_if_active(c, key, value);

    c->bytes += f.bytes;
    c->backup_rows += f.is_in_backup;
    return f.is_valid;
}

static void free_row(struct transaction_row *row)
{
    str_free(&row->key);
    str_free(&row->value);
}

/* Before the row is replaced or deleted. Returns whether it was active. */
static bool uncount(struct coordinator *c, str key)
{
    struct transaction_row *active = find_active(c, key);
    str value;

    if (!get(c, key, &value)) return false;
    struct row_facts f = facts_of(key, value);
    c->bytes -= f.bytes;
    c->backup_rows -= f.is_in_backup;
    if (!active) return false;
    c->active_bytes -= f.bytes;
    free_row(active);
    mem_remove(c->rows, (u32)(active - c->rows), &c->row_count, sizeof *active);
    return true;
}

static void update_index(struct coordinator *c, str key, bool is_active)
{
    struct buf indexed = {0};

    if (!c->is_paged || MUTANT(transaction_not_indexed)) return;
    buf_append_u8(&indexed, COORDINATOR_ROW_ACTIVE);
    buf_append_str(&indexed, key);
    if (is_active)
        row_table_put(&c->table, buf_str(&indexed), STR(""));
    else
        row_table_delete(&c->table, buf_str(&indexed));
    buf_done(&indexed);
}

static void put(struct coordinator *c)
{
    str key = buf_str(&c->key);

    assert(key.at);
    bool was_active = uncount(c, key);
    buf_clear(&c->absent);
    row_table_put(&c->table, key, buf_str(&c->value));
    coordinator_transaction_row_count(c, key, buf_str(&c->value));
    if (was_active != (find_active(c, key) != NULL)) update_index(c, key, !was_active);
}

static void delete_row(struct coordinator *c, str key) /* that is not active */
{
    uncount(c, key);
    row_table_delete(&c->table, key);
}

void coordinator_transaction_rows_write_index(struct coordinator *c)
{
    for (u32 i = 0; i < c->row_count; i++) update_index(c, c->rows[i].key, true);
}

void coordinator_transaction_rows_read_index(struct coordinator *c)
{
    struct row_cursor rows = coordinator_rows_from(c, COORDINATOR_ROW_ACTIVE, STR(""));

    for (str value; row_cursor_next(&rows);)
        if (row_table_get(&c->table, coordinator_id_of(rows.key), &value))
            keep_if_active(c, coordinator_id_of(rows.key), value);
    row_cursor_close(&rows);
}

void coordinator_transaction_rows_clear(struct coordinator *c)
{
    for (u32 i = 0; i < c->row_count; i++) free_row(&c->rows[i]);
    buf_done(&c->absent);
    mem_free(c->rows);
    c->rows = NULL;
    c->row_count = c->row_cap = 0;
}

/* ---- Transactions ---- */

struct transaction coordinator_transaction_of(const struct transaction_row *row)
{
    struct reader r = reader_of(row->value);
    struct transaction t = {0};

    transaction_next(&r, &t);
    return t;
}

u32 coordinator_transaction_place(struct coordinator *c, str id)
{
    return place_of(c, coordinator_key(c, COORDINATOR_ROW_TRANSACTION, id));
}

bool coordinator_transaction_find(struct coordinator *c, str id, struct transaction *out)
{
    struct reader r = reader_of(find(c, coordinator_key(c, COORDINATOR_ROW_TRANSACTION, id)).value);

    return reader_left(&r) && transaction_next(&r, out);
}

void coordinator_transaction_put(struct coordinator *c, const struct transaction *t)
{
    struct transaction stamped = *t;

    stamped.changed_us = coordinator_time_us(c);
    coordinator_key(c, COORDINATOR_ROW_TRANSACTION, t->id);
    buf_clear(&c->value);
    transaction_append(&stamped, &c->value);
    put(c);
}

/* ---- Staged offsets ---- */

static str staged_prefix(struct coordinator *c, str group)
{
    buf_clear(&c->key);
    buf_append_u8(&c->key, COORDINATOR_ROW_STAGED);
    coordinator_list_append(group, &c->key);
    return buf_str(&c->key);
}

str coordinator_staged_key(struct coordinator *c, str group, i64 producer_id)
{
    staged_prefix(c, group);
    buf_append_u64(&c->key, (u64)producer_id);
    assert(buf_bytes(&c->key));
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
    struct transaction_row row = find(c, coordinator_staged_key(c, group, producer_id));

    return row.value.len && read_staged(&row, out);
}

bool coordinator_staged_next(struct coordinator *c, str group, u32 *at, struct staged_offsets *out)
{
    if (!*at) *at = place_of(c, staged_prefix(c, group));
    return *at < c->row_count && read_staged(&c->rows[(*at)++], out) &&
           str_equal(out->group, group);
}

void coordinator_staged_put(struct coordinator *c, const struct staged_offsets *s)
{
    struct staged_offsets stamped = *s;

    stamped.changed_us = coordinator_time_us(c);
    coordinator_staged_key(c, s->group, s->producer_id);
    buf_clear(&c->value);
    staged_offsets_append(&stamped, &c->value);
    put(c);
}

/* ---- Share groups ---- */

struct coordinator_share coordinator_share_find(struct coordinator *c, str group)
{
    struct reader r = reader_of(find(c, coordinator_key(c, COORDINATOR_ROW_SHARE, group)).value);
    struct coordinator_share share;

    coordinator_share_next(&r, &share);
    share.group = group;
    return share;
}

void coordinator_share_put(struct coordinator *c, const struct coordinator_share *s)
{
    str key = coordinator_key(c, COORDINATOR_ROW_SHARE, s->group);

    buf_clear(&c->value);
    coordinator_share_append(s, &c->value);
    if (s->settings.len || s->topics.len)
        put(c);
    else
        delete_row(c, key);
}

/* ---- Expiry ---- */

bool coordinator_transaction_row_has_aged(const struct transaction_row *row, u64 time_us)
{
    struct staged_offsets s;

    if (read_staged(row, &s))
        return s.state != TRANSACTION_ONGOING && time_us >= s.changed_us + STAGED_KEPT_US;
    struct transaction t = coordinator_transaction_of(row);
    return !transaction_is_unfinished(&t) && time_us >= t.changed_us + t.retention_ms * MICROS_MS;
}

void coordinator_transaction_row_age(struct coordinator *c, str key)
{
    if (!key.len || key.at[0] < COORDINATOR_ROW_STAGED) return;
    struct transaction_row row = find(c, key);
    if (row.value.len && coordinator_transaction_row_has_aged(&row, coordinator_time_us(c)))
        delete_row(c, key);
}
