/* Compares the rows of a copy (copy.h) with the signed root. ERR_CORRUPT says that they differ.
 *
 * A row may be newer than the checkpoint. For a client's key, the rows of the past then have the
 * signed value. */
#include "model/ledger/machine_internal.h"

#include "base/mutant.h"
#include "wire/resp/resp.h"

#define CHECK_ROWS  64
#define CHECK_BYTES MIB

static err get_page(void *ledger, const struct digest *hash, struct buf *out)
{
    return ledger_page(ledger, hash, out);
}

/* `name` begins with the row's kind. `leaf->row` is none if the signed state has no such row. */
static err find_leaf(struct ledger *l, str name, struct state_row *leaf)
{
    const struct state_pages pages = {.context = l, .get = get_page};
    struct buf path = {0};

    *leaf = (struct state_row){0};
    digest_of(name, &leaf->key);
    err e = state_prove(&pages, &l->at.state, &leaf->key, &path);
    if (!e && !state_check(&l->at.state, &leaf->key, buf_str(&path), &leaf->row)) e = ERR_CORRUPT;
    buf_done(&path);
    return e;
}

static bool matches(const struct state_row *leaf, str row)
{
    struct digest hash = {0};

    if (row.len) digest_of(row, &hash);
    return digest_equal(&hash, &leaf->row) || MUTANT(ledger_copy_unverified);
}

/* Into l->row, which stays empty for a key that was never written. */
static err find_signed_row(struct ledger *l, const struct state_row *leaf)
{
    buf_clear(&l->row);
    err e = ledger_find_past(&l->base, &leaf->key, &(u64){l->at.executed}, &l->row);
    return e || matches(leaf, buf_str(&l->row)) ? e : ERR_CORRUPT;
}

err signed_state_find(struct ledger *l, str key, struct ledger_text *out)
{
    struct state_row leaf;

    *out = (struct ledger_text){0};
    buf_clear(&l->row);
    buf_append_u8(&l->row, LEDGER_ROW_KEY);
    buf_append_str(&l->row, key);
    err e = find_leaf(l, buf_str(&l->row), &leaf);
    if (!e) e = find_signed_row(l, &leaf);
    if (e || !l->row.len) return e;
    return ledger_text_read(buf_str(&l->row), out) ? OK : ERR_CORRUPT;
}

err signed_state_check_libraries(struct ledger *l)
{
    struct state_row leaf;
    str row;

    err e = find_leaf(l, str_from(&(u8){LEDGER_ROW_LIBRARIES}, 1), &leaf);
    if (!e) e = ledger_get(l, LEDGER_ROW_LIBRARIES, STR(""), &row, &(bool){0});
    return e || matches(&leaf, row) ? e : ERR_CORRUPT;
}

/* ---- All rows ---- */

static err count_row(struct ledger *l, str name, str value, u64 *count)
{
    struct state_row leaf;
    struct ledger_text text;

    err e = find_leaf(l, name, &leaf);
    *count += !digest_is_none(&leaf.row);
    if (e || name.at[0] != LEDGER_ROW_KEY) return e;
    if (!ledger_text_read(value, &text) || (text.batch <= l->at.executed && !matches(&leaf, value)))
        return ERR_CORRUPT;
    return find_signed_row(l, &leaf);
}

/* Keys and writers are never deleted, and all other names are known. So the count of the root
 * shows whether a row is missing. */
static err compare_count(struct ledger *l, u64 count)
{
    struct buf root = {0};

    err e = count_row(l, str_from(&(u8){LEDGER_ROW_LIBRARIES}, 1), STR(""), &count);
    for (u8 name[2] = {LEDGER_ROW_APPROVAL}; !e && name[1] < LEDGER_MEMBERS_MAX; name[1]++)
        e = count_row(l, str_from(name, sizeof name), STR(""), &count);
    if (!e && !digest_is_none(&l->at.state)) e = ledger_page(l, &l->at.state, &root);
    struct reader r = reader_of(buf_str(&root));
    bool is_inner = reader_u8(&r);
    if (!e && count != (is_inner ? reader_u64(&r) : reader_u8(&r))) e = ERR_CORRUPT;
    buf_done(&root);
    return e;
}

static bool copy_row(void *context, str name, str value)
{
    struct buf *rows = context;

    buf_append_u32(rows, (u32)name.len);
    buf_append_str(rows, name);
    buf_append_u32(rows, (u32)value.len);
    buf_append_str(rows, value);
    return rows->len < CHECK_BYTES;
}

err signed_state_check(struct ledger *l, struct reader *cursor, struct buf *out)
{
    const u8 end = LEDGER_ROW_WRITER + 1;
    struct buf rows = {0}, next = {0}, reply = {0};
    u64 count = reader_left(cursor) ? reader_u64(cursor) : 0;
    bool more = false;

    err e = store_scan_keys(l->store, l->keyspace, reader_str(cursor, reader_left(cursor)),
                            str_from(&end, 1), STORE_EXACT | CHECK_ROWS, copy_row, &rows, &next,
                            &more);
    for (struct reader r = reader_of(buf_str(&rows)); !e && reader_left(&r);) {
        str name = reader_str(&r, reader_u32(&r));
        e = count_row(l, name, reader_str(&r, reader_u32(&r)), &count);
    }
    if (more) {
        buf_append_u64(&reply, count);
        buf_append_str(&reply, buf_str(&next));
    } else if (!e) {
        e = compare_count(l, count);
    }
    resp_bulk(&(struct resp_writer){out, 2}, buf_str(&reply));
    buf_done(&rows);
    buf_done(&next);
    buf_done(&reply);
    return e;
}
