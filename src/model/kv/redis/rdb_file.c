/* See rdb_file.h. */
#include "model/kv/redis/rdb_file.h"

#include "base/crc.h"

#include <stdarg.h>
#include <stdio.h>

enum record_byte {
    SLOT_IMPORT = RDB_KEY_METADATA,
    SLOT_SIZES = 0xf4,
    FUNCTIONS = 0xf5,
    MODULE_ITSELF = 0xf7,
    IDLE = 0xf8,
    USED = 0xf9,
    NOTE = 0xfa,
    SIZES = 0xfb,
    ENDS_AT_MS = 0xfc,
    ENDS_AT_S = 0xfd,
    DATABASE = 0xfe,
    END = 0xff,
};

#define MAGIC_BYTES      9
#define VERSION_CHECKSUM 5 /* the first one with a checksum */

static bool refuse(struct rdb_file *f, u64 at, const char *format, ...) PRINTF_LIKE(3, 4);
static bool refuse(struct rdb_file *f, u64 at, const char *format, ...)
{
    va_list args;
    int len = snprintf(f->problem, sizeof f->problem, "byte %lu: ", at);

    va_start(args, format);
    vsnprintf(f->problem + len, sizeof f->problem - (size_t)len, format, args);
    va_end(args);
    return false;
}

static u64 place(const struct rdb_file *f) { return (u64)(f->r.at - f->bytes.at); }

/* ---- values, passed over ---- */

/* s a string, l a length, 8 eight bytes, d a score as a text; what stands in brackets is there as often as the length before it says. */
static const char *const shapes[RDB_TYPES] = {
    [RDB_STRING] = "s",
    [RDB_LIST] = "(s)",
    [RDB_SET] = "(s)",
    [RDB_ZSET] = "(sd)",
    [RDB_HASH] = "(ss)",
    [RDB_ZSET_2] = "(s8)",
    [RDB_HASH_ZIPMAP] = "s",
    [RDB_LIST_ZIPLIST] = "s",
    [RDB_SET_INTSET] = "s",
    [RDB_ZSET_ZIPLIST] = "s",
    [RDB_HASH_ZIPLIST] = "s",
    [RDB_LIST_NODES] = "(s)",
    [RDB_STREAM] = "(ss)lll(sll(888l)(s8(88)))",
    [RDB_HASH_LISTPACK] = "s",
    [RDB_ZSET_LISTPACK] = "s",
    [RDB_LIST_NODES_2] = "(ls)",
    [RDB_STREAM_2] = "(ss)llllllll(slll(888l)(s8(88)))",
    [RDB_SET_LISTPACK] = "s",
    [RDB_STREAM_3] = "(ss)llllllll(slll(888l)(s88(88)))",
    [RDB_STREAM_4] = "(ss)llllllll(slll(888l)(s88(88)))ll(s(sll))ll",
    [RDB_STREAM_5] = "(ss)llllllll(slll(888l)(s88(88))(88))ll(s(sll))ll",
    [RDB_HASH_TIMED_RC] = "(lss)",
    [RDB_HASH_LISTPACK_TIMED_RC] = "s",
    [RDB_HASH_TIMED] = "8(lss)",
    [RDB_HASH_LISTPACK_TIMED] = "8s",
    [RDB_VALKEY_HASH_TIMED] = "(ss8)",
};

static const char *behind_bracket(const char *at)
{
    for (u32 open = 1; open; at++) open += (u32)(*at == '(') - (u32)(*at == ')');
    return at;
}

static void skip_value(struct reader *r, const char *shape)
{
    struct {
        const char *from;
        u64 left;
    } open[3];
    u32 depth = 0;

    for (const char *at = shape; *at && !r->bad;) {
        char what = *at++;
        if (what == 's') {
            rdb_skip_string(r);
        } else if (what == 'l') {
            rdb_read_len(r);
        } else if (what == '8') {
            reader_take(r, 8);
        } else if (what == 'd') {
            u8 len = reader_u8(r);
            if (len < 253) reader_take(r, len);
        } else if (what == '(') {
            u64 left = rdb_read_len(r);
            if (left) {
                assert(depth < ARRAY_LEN(open));
                open[depth].from = at;
                open[depth++].left = left;
            } else {
                at = behind_bracket(at);
            }
        } else if (--open[depth - 1].left) {
            at = open[depth - 1].from;
        } else {
            depth--;
        }
    }
}

/* ---- records ---- */

static bool read_key(struct rdb_file *f, u8 byte, struct rdb_record *out)
{
    out->type = rdb_type_read(byte, f->version);
    out->key = rdb_read_string(&f->r, &f->key, SIZE_MAX / 2);
    const u8 *value = f->r.at;
    if (out->type == RDB_MODULE) {
        rdb_skip_module(&f->r, out->module);
    } else if (out->type == RDB_ARRAY) {
        rdb_skip_array(&f->r);
    } else if (out->type < RDB_TYPES && shapes[out->type]) {
        skip_value(&f->r, shapes[out->type]);
    } else if (out->type == RDB_MODULE_OLD) {
        return refuse(f, out->at, "a module value from before Redis 4.0, whose length is unknown");
    } else {
        return refuse(
            f, out->at,
            "type %u, which this program does not know: the file is damaged, or of a newer server",
            byte);
    }
    out->value = str_from(value, (size_t)(f->r.at - value));
    (void)rdb_foreign_name(byte, f->version, out->value, out->foreign);
    out->kind = out->foreign[0] ? RDB_RECORD_MODULE_KEY : RDB_RECORD_KEY;
    return true;
}

static bool read_end(struct rdb_file *f)
{
    u64 end = place(f), told = f->version >= VERSION_CHECKSUM ? reader_u64(&f->r) : 0;

    if (f->r.bad) return refuse(f, end, "the file ends inside its checksum");
    if (told && !f->resumed && told != crc64_jones(f->bytes.at, end))
        return refuse(f, end, "the checksum is wrong: the file is damaged");
    f->ended = true;
    return false;
}

static void skip_lens(struct reader *r, u32 count)
{
    while (count--) rdb_read_len(r);
}

static void begin_record(const struct rdb_file *f, struct rdb_record *out)
{
    *out = (struct rdb_record){.at = place(f), .db = f->db, .idle_s = -1, .used = -1};
}

/* What belongs to the next key, or to nobody. False: it is something else. */
static bool take_aside(struct rdb_file *f, u8 byte, struct rdb_record *out)
{
    switch (byte) {
    case SLOT_SIZES: skip_lens(&f->r, 3); break;
    case SIZES: skip_lens(&f->r, 2); break;
    case DATABASE:
        f->db = rdb_read_len(&f->r);
        begin_record(f, out);
        return true;
    case IDLE: out->idle_s = (i64)(rdb_read_len(&f->r) & INT64_MAX); return true;
    case USED: out->used = reader_u8(&f->r); return true;
    case ENDS_AT_MS: out->expire_ms = (i64)reader_u64(&f->r); break;
    case ENDS_AT_S: out->expire_ms = 1000 * (i64)(i32)reader_u32(&f->r); break;
    default: return false;
    }
    out->expires |= byte == ENDS_AT_MS || byte == ENDS_AT_S;
    if (!out->expires) begin_record(f, out);
    return true;
}

static bool read_record(struct rdb_file *f, u8 byte, struct rdb_record *out)
{
    switch (byte) {
    case NOTE:
        out->kind = RDB_RECORD_NOTE;
        out->key = rdb_read_string(&f->r, &f->key, SIZE_MAX / 2);
        out->value = rdb_read_string(&f->r, &f->value, SIZE_MAX / 2);
        return true;
    case FUNCTIONS:
        out->kind = RDB_RECORD_FUNCTIONS;
        out->value = rdb_read_string(&f->r, &f->value, SIZE_MAX / 2);
        return true;
    case MODULE_ITSELF:
        out->kind = RDB_RECORD_MODULE;
        out->value.at = f->r.at;
        rdb_skip_module(&f->r, out->module);
        out->value.len = (size_t)(f->r.at - out->value.at);
        return true;
    case SLOT_IMPORT:
        if (f->version < RDB_VERSION_VALKEY) {
            rdb_skip_key_metadata(&f->r, out->foreign);
            return read_key(f, reader_u8(&f->r), out);
        }
        return refuse(
            f, out->at,
            "the file was written during a slot migration; create it again after the migration");
    default: return read_key(f, byte, out);
    }
}

bool rdb_file_next(struct rdb_file *f, struct rdb_record *out)
{
    u8 byte;

    if (f->ended || f->problem[0]) return false;
    begin_record(f, out);
    do {
        byte = reader_u8(&f->r);
        if (f->r.bad) return refuse(f, out->at, "the file ends too early");
    } while (take_aside(f, byte, out));
    if (byte == END) return read_end(f);
    if (!read_record(f, byte, out)) return false;
    return !f->r.bad || refuse(f, out->at, "a truncated or malformed record: the file is damaged");
}

/* ---- the file ---- */

bool rdb_file_is(str bytes)
{
    return bytes.len >= MAGIC_BYTES &&
           (!memcmp(bytes.at, "REDIS", 5) || !memcmp(bytes.at, "VALKEY", 6));
}

bool rdb_file_open(struct rdb_file *f, str bytes)
{
    i64 version = 0;

    *f = (struct rdb_file){.bytes = bytes, .r = reader_of(bytes)};
    if (!rdb_file_is(bytes)) return refuse(f, 0, "this is not a dump file of Redis or Valkey");
    for (u32 i = bytes.at[0] == 'V' ? 6 : 5; i < MAGIC_BYTES; i++) {
        if (bytes.at[i] < '0' || bytes.at[i] > '9')
            return refuse(f, i, "the version is not a number");
        version = 10 * version + bytes.at[i] - '0';
    }
    f->version = (u32)version;
    reader_take(&f->r, MAGIC_BYTES);
    return true;
}

void rdb_file_go(struct rdb_file *f, u64 at, u64 db)
{
    f->r = reader_of(f->bytes);
    reader_take(&f->r, at);
    f->db = db;
    f->resumed = true;
}

void rdb_file_done(struct rdb_file *f)
{
    buf_done(&f->key);
    buf_done(&f->value);
}
