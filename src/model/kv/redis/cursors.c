/* See cursors.h.
 *
 *   key 'u' | name    fmt:u8 = 1 | version:u64 | state; an empty state: the consumer was dropped */
#include "model/kv/redis/cursors.h"

#include "base/mutant.h"
#include "model/kv/decimal.h"
#include "model/kv/hash.h"
#include "model/kv/notes.h"
#include "model/kv/redis/call.h"
#include "model/kv/redis/value_digest.h"
#include "model/kv/redis/view_guard.h"
#include "model/kv/state.h"
#include "model/txn/prepared.h"

enum { FMT = 1, HEAD_BYTES_OF_ROW = 9 };

struct cursor_row {
    i64 version; /* 0: there is no row */
    str state;
};

static str row_key(str name, struct buf *out)
{
    buf_append_u8(out, CURSOR_ROW_LETTER);
    buf_append_str(out, name);
    return buf_str(out);
}

static struct cursor_row find_cursor(const struct kv_machine *m, str name)
{
    struct cursor_row row = {0, STR("")};
    struct buf key = {0};
    str value;

    if (kept_find(&m->cursors, row_key(name, &key), &value))
        row = (struct cursor_row){(i64)get_u64(value.at + 1),
                                  {value.at + HEAD_BYTES_OF_ROW, value.len - HEAD_BYTES_OF_ROW}};
    buf_done(&key);
    return row;
}

static void put_cursor(struct kv_machine *m, str name, u64 version, str state)
{
    struct buf key = {0}, value = {0};

    buf_append_u8(&value, FMT);
    buf_append_u64(&value, version);
    buf_append_str(&value, state);
    kept_put(&m->cursors, row_key(name, &key), buf_str(&value));
    buf_done(&key);
    buf_done(&value);
}

static void edit_prepared(struct kv_prepared *p, str name, cursor_edit_fn edit, void *context)
{
    struct reader r = reader_of(p->body);
    struct entry_command c;

    reader_u32(&r); /* no watches */
    for (u32 count = reader_u32(&r); count && !entry_decode_command(&r, &c); count--) {
        const struct redis_command *cmd = command_of(&kv_commands, c.argv, c.argc);
        if (cmd && cmd->run == cmd_q_consumer_advance && c.argc == 5 && str_equal(c.argv[2], name))
            edit(context, (u8 *)c.argv[4].at, c.argv[4].len); /* `p` owns the bytes */
        entry_command_done(&c);
    }
}

void kv_cursor_edit(struct machine *m, str name, cursor_edit_fn edit, void *context)
{
    struct kv_machine *target = kv_machine_of(m);
    struct kv_prepared *holder = kv_lock_holder(target->kv->txns, name, false);
    struct cursor_row row = find_cursor(target, name);
    struct buf state = {0};

    if (holder) edit_prepared(holder, name, edit, context);
    if (!row.state.len) return;
    buf_append_str(&state, row.state);
    edit(context, buf_bytes(&state), state.len);
    put_cursor(target, name, (u64)row.version, buf_str(&state));
    buf_done(&state);
}

void kv_cursor_create(struct machine *m, str name, str state)
{
    struct kv_machine *target = kv_machine_of(m);

    if (kv_has_key(target->kv, name) && !find_cursor(target, name).version)
        put_cursor(target, name, 1, state);
}

err cursors_restore(struct kv_machine *m, str key, str value)
{
    if (value.len < HEAD_BYTES_OF_ROW) return ERR_CORRUPT;
    if (value.at[0] != FMT) return ERR_UNSUPPORTED;
    kept_restore(&m->cursors, key, value);
    return OK;
}

/* Each old partition may have had a copy from a split, so the highest version counts. */
bool cursor_take_from_backup(struct kv_machine *m, str key, str value)
{
    str name = str_from(key.at + 1, key.len - 1);
    struct cursor_row row = find_cursor(m, name);

    if (value.len < HEAD_BYTES_OF_ROW || value.at[0] != FMT) return false;
    if (value.len > HEAD_BYTES_OF_ROW && kv_has_key(m->kv, name) &&
        (!row.state.len || (i64)get_u64(value.at + 1) > row.version))
        kept_put(&m->cursors, key, value);
    return true;
}

/* A split copies all rows, so only the partition that has the name has the current one. */
void cursors_unite(struct kv_machine *left, const struct kv_machine *right)
{
    str key, value;

    for (u32 at = 0; kept_next(&right->cursors, &at, STR(""), &key, &value);)
        if (kv_has_key(right->kv, str_from(key.at + 1, key.len - 1)) &&
            !MUTANT(merge_keeps_old_cursor))
            kept_put(&left->cursors, key, value);
}

/* ---- CURSOR name, ADVANCE name version state ---- */

void cmd_q_consumer_cursor(struct kv_call *c)
{
    struct cursor_row row = find_cursor(c->machine, c->argv[2]);

    resp_array(&c->w, 2);
    resp_integer(&c->w, row.version);
    resp_bulk(&c->w, row.state);
}

/* False: the error is written. An empty state drops the cursor, whatever its version. */
static bool may_advance(struct kv_call *c)
{
    struct cursor_row row = find_cursor(c->machine, c->argv[2]);
    i64 expected;

    if (!kv_get_i64(c, c->argv[3], &expected)) return false;
    bool is_dropped = row.version && !row.state.len;
    if (!c->argv[4].len || (!is_dropped && row.version == expected) || MUTANT(cursor_not_compared))
        return true;
    resp_error(&c->w, KV_CURSOR_HAS_MOVED);
    return false;
}

/* No undo log covers the row. So the trial run of a PREPARE does not write it, and in an EXEC this is
 * the last command. */
static void advance(struct kv_call *c)
{
    if (c->rehearsal) return;
    put_cursor(c->machine, c->argv[2], (u64)find_cursor(c->machine, c->argv[2]).version + 1,
               c->argv[4]);
}

/* Copies of keys have no cursors. There the coordinator sends this command along with the changes. */
void cmd_q_consumer_advance(struct kv_call *c)
{
    if (!c->machine->kv->lacks) {
        if (!may_advance(c)) return;
        advance(c);
    }
    kv_reply_ok(c);
}

/* ---- SPARE name version state CLEAR|SWAP: in all partitions at once ---- */

void cmd_q_consumer_spare(struct kv_call *c)
{
    bool has_cursor = kv_has_key(c->machine->kv, c->argv[2]);
    struct view *v = c->view;

    if ((has_cursor && !may_advance(c)) || !view_settle(v)) return;
    kv_reads_forget(c->machine);
    if (str_is_word(c->argv[5], "swap")) {
        view_swap(v, 0, VIEW_SPARE_DATABASE);
        notes_add(v, &(struct note){.kind = NOTE_DATABASE});
    }
    if (!view_flush(v, VIEW_SPARE_DATABASE, 1) && !str_is_word(c->argv[5], "swap")) {
        resp_error(&c->w, "ERR this partition has used up its ids for emptied databases");
        return;
    }
    view_guard_note_spare(c->machine, str_is_word(c->argv[5], "swap"));
    if (has_cursor) advance(c);
    kv_reply_ok(c);
}

/* ---- COMPARE key: the view and its spare ---- */

static bool digest_of(struct kv_call *c, u8 db, u64 *out)
{
    struct kv_row row;
    struct value x;

    *out = 0;
    if (!view_find(c->view, db, c->argv[2], &row)) return true;
    struct value_digest digest = value_digest_begin(row.head.type);
    err e = OK;
    if (row.head.type == HEAD_TYPE_STRING || row.head.type == HEAD_TYPE_JSON) {
        e = value_digest_add(&digest, &row.value, 1);
    } else {
        e = value_open(&x, c->view, db, c->argv[2], &row, row.head.type);
        if (!e) e = type_of(row.head.type)->each(&x, 0, value_digest_add, &digest);
        value_close(&x);
    }
    *out = digest.sum | 1;
    return kv_ok(c, e);
}

void cmd_q_consumer_compare(struct kv_call *c)
{
    u64 live, spare;

    if (!digest_of(c, 0, &live) || !digest_of(c, VIEW_SPARE_DATABASE, &spare)) return;
    resp_integer(&c->w, live == spare ? VIEW_SAME : live ? VIEW_DIFFERS : VIEW_LACKS_KEY);
}

/* ---- ADD key field number [field number]...: the first field counts the rows of a group ---- */

/* False: the error is written. */
static bool add_to_field(struct kv_call *c, struct value *x, u32 at, decimal *sum)
{
    struct buf text = {0};
    decimal more;
    bool found, created;
    str old;

    *sum = 0;
    if (!kv_ok(c, hash_get(x, c->argv[at], &old, &found))) return false;
    if ((found && !decimal_parse(old, sum)) || !decimal_parse(c->argv[at + 1], &more) ||
        !decimal_add(sum, more)) {
        resp_error(&c->w, "ERR a total is not a number, or out of range");
        return false;
    }
    decimal_print(*sum, &text);
    err e = hash_set(x, c->argv[at], buf_str(&text), HASH_FORGET_TIME, &created);
    buf_done(&text);
    return kv_ok(c, e);
}

/* It runs only beside an ADVANCE, whose transaction is rolled back after any error. */
void cmd_q_consumer_add(struct kv_call *c)
{
    struct value x;
    decimal rows, sum;

    if (!kv_open(c, c->argv[2], HEAD_TYPE_HASH, &x)) return;
    bool is_good = add_to_field(c, &x, 3, &rows);
    for (u32 at = 5; is_good && at + 1 < c->argc; at += 2) is_good = add_to_field(c, &x, at, &sum);
    is_good = is_good && kv_ok(c, value_save(&x));
    value_close(&x);
    if (is_good && (rows || kv_clear_key(c, c->argv[2]))) kv_reply_ok(c);
}
