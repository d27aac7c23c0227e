/* Walks: SCAN, Q.SCAN and KEYS. A cursor is a position in the keyspace's order, not in a table of
 * this node (docs/formats/keys.md). */
#include "model/kv/redis/scan.h"

#include "security/auth/auth.h"
#include "model/kv/redis/call.h"
#include "base/meter.h"
#include "model/kv/redis/types.h"

#include "base/mutant.h"

/* ---- cursors ---- */

/* Some clients keep a cursor as a double, and JavaScript prints one with as few digits as tell it
 * apart. Up to PLAIN every number survives both; above it those do that are multiples of 2^9 (53
 * bits are left of 62) and of 10^4 (15 digits are left). */
#define PLAIN  ((u64)1 << 53)
#define ROUND  ((u64)320000)
#define A_SLOT ((u64)1 << 48)

static u64 round_down(u64 position)
{
    if (position <= PLAIN || MUTANT(cursor_of_62_bits)) return position;
    return u64_max(position - position % ROUND, PLAIN);
}

/* A slot begins at no round number; the last one before it stands for that place. */
u16 kv_scan_slot(u64 cursor)
{
    u64 slot = cursor >> 48;

    if (slot >= SLOTS - 1) return SLOTS - 1;
    return (u16)(slot + (cursor == round_down((slot + 1) * A_SLOT)));
}

u64 kv_scan_cursor_for(u64 position)
{
    u64 cursor = round_down(position);
    return kv_scan_slot(cursor) > position >> 48 ? cursor - ROUND : cursor;
}

/* ---- the walk ---- */

struct walk {
    struct kv_call *call;
    str pattern;    /* "*": no look at the key */
    u8 access;      /* AUTH_READ: values are told, too */
    bool typed;     /* TYPE was given: */
    u8 type;        /* of this one; 0: no rows have it */
    bool refused;   /* out of steps; an error is replied */
    bool is_over;   /* the count is reached, and no cursor fits here: no more steps */
    bool hands_out; /* a cursor by slots: then, where it is */
    u64 behind;     /* the position of the latest key visited, or the cursor asked for */
    struct resp_writer items;
    size_t count, pairs;
};

static bool visit_key(void *context, str key, str value)
{
    struct walk *k = context;
    struct kv_row row;

    if (k->refused) return false;
    k->refused = !k->is_over && !kv_charge(k->call, 1);
    if (k->refused) return false;
    if (k->hands_out) k->behind = store_position(key);
    if (!str_equal(k->pattern, STR("*")) && !meter_glob(view_meter(k->call->view), k->pattern, key))
        return true;
    if (!kv_may_see(k->call, key, k->access)) return true;
    if (!head_decode(value, &row)) {
        k->call->view->failed = ERR_CORRUPT;
        return false;
    }
    if (k->typed && row.head.type != k->type) return true;
    if (!view_row_is_live(k->call->view, &row.head)) return true;
    resp_bulk(&k->items, key);
    k->count++;
    return true;
}

/* A script may write what it is answered, so in an entry all replicas must see the same. */
static u64 count_for(const struct kv_call *c, u64 count)
{
    return c->view->applying ? count | STORE_EXACT : count;
}

static void walk(struct walk *k, u64 cursor, u64 count, u64 *next)
{
    struct kv_call *c = k->call;

    *next = 0;
    if (c->view->failed) return;
    err e = kv_scan_db(c->machine->kv, c->db, cursor, count_for(c, count), visit_key, k, next);
    if (e) c->view->failed = e;
}

/* The same, up to where a cursor can be handed out: one behind what was visited. Keys with no such
 * number between them are returned together. */
static void walk_to_cursor(struct walk *k, u64 cursor, u64 count, u64 *next)
{
    k->hands_out = !kv_span(k->call->machine->kv)->by_key; /* a label is small */
    k->behind = cursor;
    walk(k, cursor, count, next);
    while (k->hands_out && *next && !k->refused) {
        u64 fits = kv_scan_cursor_for(*next);
        if (fits > k->behind) {
            *next = fits;
            return;
        }
        k->is_over = true;
        walk(k, *next, 1, next);
    }
}

static void reply_items(struct walk *k)
{
    resp_array(&k->call->w, k->count);
    buf_append_str(k->call->w.out, buf_str(k->items.out));
}

/* An optional sign, then digits; a negative number counts from 2^64. */
bool kv_scan_cursor(str arg, u64 *out)
{
    size_t i = arg.len && (arg.at[0] == '-' || arg.at[0] == '+');
    u64 value = 0;

    if (i && i == arg.len) return false;
    for (size_t at = i; at < arg.len; at++) {
        u64 digit = (u64)arg.at[at] - '0';
        if (digit > 9 || __builtin_mul_overflow(value, (u64)10, &value) ||
            __builtin_add_overflow(value, digit, &value))
            return false;
    }
    *out = i && arg.at[0] == '-' ? 0 - value : value;
    return true;
}

/* After tonumber(), a script passes a large cursor as D.DDDe+17 or e+18. A cursor that has lost a
 * digit, as in tostring(), would skip keys; such a cursor is not round, and is refused. */
static bool read_cursor_with_exponent(str arg, u64 *out)
{
    u8 digits[19];
    size_t count = 0;

    if (arg.len < 5 || arg.len > 22) return false;
    str exponent = str_from(arg.at + arg.len - 4, 4);
    size_t width = str_equal(exponent, STR("e+17")) ? 18 : 19;
    if (width == 19 && !str_equal(exponent, STR("e+18"))) return false;
    if (arg.len > 5 && arg.at[1] != '.') return false;
    memset(digits, '0', sizeof digits);
    for (size_t i = 0; i < arg.len - 4; i++)
        if (i != 1) digits[count++] = arg.at[i];
    return kv_scan_cursor(str_from(digits, width), out) && *out % ROUND == 0;
}

static bool get_cursor(struct kv_call *c, str arg, u64 *out)
{
    /* A context means a script at level 4 or later. */
    bool good = kv_scan_cursor(arg, out) || (c->context && read_cursor_with_exponent(arg, out));

    if (!good) resp_error(&c->w, "ERR invalid cursor");
    return good;
}

static bool get_scan_options(struct kv_call *c, struct walk *k, i64 *count)
{
    *count = 10;
    for (u32 i = 2; i < c->argc; i += 2) {
        str option = c->argv[i];
        if (i + 1 < c->argc && str_is_word(option, "count")) {
            if (!kv_get_i64(c, c->argv[i + 1], count)) return false;
            if (*count >= 1) continue;
        } else if (i + 1 < c->argc && str_is_word(option, "match")) {
            k->pattern = c->argv[i + 1];
            continue;
        } else if (i + 1 < c->argc && str_is_word(option, "type")) {
            k->typed = true;
            k->type = type_named(c->argv[i + 1]);
            continue;
        } else if (i + 1 < c->argc && str_is_word(option, "access") && !c->view->applying &&
                   !c->by_script) {
            k->access = AUTH_READ; /* never in an entry, which older programs apply too */
            if (str_is_word(c->argv[i + 1], "read")) continue;
        }
        kv_reply_syntax_error(c);
        return false;
    }
    return true;
}

void cmd_scan(struct kv_call *c)
{
    struct walk k = {.call = c, .pattern = STR("*")};
    u64 cursor, next, rows_max = kv_options(c->machine->kv)->walk_rows_max;
    i64 count;
    char text[24];

    k.items = (struct resp_writer){&c->machine->scratch, c->w.proto};
    buf_clear(k.items.out);

    if (!get_cursor(c, c->argv[1], &cursor) || !get_scan_options(c, &k, &count)) return;
    if (rows_max && (u64)count > rows_max) count = (i64)rows_max; /* a hint, says Redis */
    walk_to_cursor(&k, cursor, (u64)count, &next);
    if (k.refused) return;
    if (!next) next = kv_scan_behind(c->machine->kv, c->db);
    u32 len = 0;
    do {
        text[sizeof text - ++len] = (char)('0' + next % 10);
        next /= 10;
    } while (next);
    resp_array(&c->w, 2);
    resp_bulk(&c->w, str_from(text + sizeof text - len, len));
    reply_items(&k);
}

/* Q.SCAN from to [COUNT n]: keys and values of [from, to) in the order of the keys, empty `to`
 * without end. The answer's first element is the key to go on at, or nil. A partition answers for
 * its own range; where that ends before `to`, its end is the key to go on at. */
#define RANGE_COUNT 100
#define RANGE_BYTES MIB /* a larger answer goes on in the next */

static bool visit_pair(void *context, str key, str value)
{
    struct walk *k = context;
    struct kv_row row;

    if (!visit_key(k, key, value)) return false;
    size_t pairs = k->count;
    if (pairs == k->pairs) return true; /* it is not live */
    k->pairs = pairs;
    bool is_string = head_decode(value, &row) && row.head.type == HEAD_TYPE_STRING;
    if (is_string)
        resp_bulk(&k->items, row.value);
    else
        resp_null(&k->items);
    return k->items.out->len < RANGE_BYTES;
}

void cmd_q_scan(struct kv_call *c)
{
    struct walk k = {.call = c,
                     .pattern = STR("*"),
                     .access = AUTH_READ,
                     .items = {&c->machine->scratch, c->w.proto}};
    const struct kv *kv = c->machine->kv;
    struct buf next = {0}, from = {0};
    i64 count = RANGE_COUNT;
    bool more;

    buf_clear(k.items.out);
    if (!kv_span(kv)->by_key) {
        resp_error(&c->w, "ERR Q.SCAN reads ranges of keys, and this keyspace is cut by slots; "
                          "quorate ks create NAME "
                          "partitions=range makes one that can");
        return;
    }
    if (c->argc == 5 && str_is_word(c->argv[3], "count")) {
        if (!kv_get_i64(c, c->argv[4], &count)) return;
    } else if (c->argc != 3) {
        count = 0;
    }
    if (count < 1) {
        kv_reply_syntax_error(c);
        return;
    }
    u64 rows_max = kv_options(kv)->walk_rows_max;
    if (rows_max) count = (i64)u64_min((u64)count, rows_max);
    buf_append_str(&from, c->argv[1]);
    for (;; count = 1) { /* the key to go on at must be one that may be told, too */
        c->view->failed = kv_scan_range(kv, c->db, buf_str(&from), c->argv[2],
                                        count_for(c, (u64)count), visit_pair, &k, &next, &more);
        if (!more || k.refused || c->view->failed || kv_may_see(c, buf_str(&next), AUTH_READ) ||
            str_equal(buf_str(&next), kv_span(kv)->to))
            break;
        buf_clear(&from);
        buf_append_str(&from, buf_str(&next));
        buf_clear(&next);
    }
    if (!k.refused && !c->view->failed) {
        resp_array(&c->w, 2);
        if (more)
            resp_bulk(&c->w, buf_str(&next));
        else
            resp_null(&c->w);
        k.count *= 2;
        reply_items(&k);
    }
    buf_done(&next);
    buf_done(&from);
}

/* False: the walk has ended. Writes renumber the cursors of a keyspace by range, so a reader goes on
 * at a key there. */
static bool walk_on(struct walk *k, u64 *cursor, struct buf *from)
{
    struct kv_call *c = k->call;
    const struct kv *kv = c->machine->kv;
    u64 rows = kv_options(kv)->walk_rows_max;
    struct buf next = {0};
    bool more;

    if (!kv_span(kv)->by_key || !c->view->rest || c->view->failed) {
        walk(k, *cursor, rows ? rows : UINT64_MAX, cursor);
        return *cursor;
    }
    err e = kv_scan_range(kv, c->db, buf_str(from), kv_span(kv)->to, rows, visit_key, k, &next,
                          &more);
    if (e) c->view->failed = e;
    buf_done(from);
    *from = next;
    return more;
}

/* A reader pauses between two pieces of the walk, and keeps its snapshot while writes go on. */
void cmd_keys(struct kv_call *c)
{
    const struct kv *kv = c->machine->kv;
    struct buf items = {0}, from = {0};
    struct walk k = {.call = c, .pattern = c->argv[1], .items = {&items, c->w.proto}};
    u64 cursor = 0;
    bool more;

    do { /* a scan may return early where very many rows were deleted */
        more = walk_on(&k, &cursor, &from);
        if (items.len > kv_reply_bytes_max(kv) && !k.refused && !c->view->failed) {
            resp_errorf(&c->w,
                        "TOOBIG limit=command.reply-bytes the names of these keys have more than "
                        "%zu bytes; use SCAN",
                        kv_reply_bytes_max(kv));
            k.refused = true;
        }
        view_rest(c->view);
    } while (more && !k.refused && !c->view->failed);
    if (!k.refused && !c->view->failed) reply_items(&k);
    buf_done(&items);
    buf_done(&from);
}
