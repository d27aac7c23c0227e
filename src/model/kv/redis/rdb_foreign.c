/* See rdb_foreign.h. */
#include "model/kv/redis/rdb_foreign.h"

#include "model/kv/redis/rdb_json.h"

#include <stdio.h>

enum { MODULE_LETTERS = 9, CLASS_LETTERS = 4, MODULE_STRING = 5 };

/* From the highest bits of `id` down. */
static void read_letters(u64 id, u32 count, char *out)
{
    static const char letters[] =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

    for (u32 i = 0; i < count; i++) out[i] = letters[id >> (58 - 6 * i) & 63];
    out[count] = 0;
}

/* A module's parts, each with its kind before it; 0 ends them. */
static void skip_module_part(struct reader *r, u64 kind)
{
    if (kind <= 2)
        rdb_read_len(r);
    else if (kind == 3 || kind == 4)
        reader_take(r, kind == 3 ? 4 : 8);
    else if (kind == MODULE_STRING)
        rdb_skip_string(r);
    else
        r->bad = true;
}

static void skip_module_parts(struct reader *r)
{
    for (u64 kind = rdb_read_len(r); kind && !r->bad; kind = rdb_read_len(r))
        skip_module_part(r, kind);
}

void rdb_each_module_string(str data, void (*fn)(void *context, str text), void *context)
{
    struct reader r = reader_of(data);
    struct buf room = {0};

    rdb_read_len(&r);
    for (u64 kind = rdb_read_len(&r); kind && !r.bad; kind = rdb_read_len(&r)) {
        if (kind != MODULE_STRING) {
            skip_module_part(&r, kind);
            continue;
        }
        str text = rdb_read_string(&r, &room, SIZE_MAX / 2);
        if (!r.bad) fn(context, text);
    }
    buf_done(&room);
}

void rdb_skip_module(struct reader *r, char module[RDB_MODULE_NAME_MAX])
{
    read_letters(rdb_read_len(r), MODULE_LETTERS, module);
    skip_module_parts(r);
}

void rdb_skip_key_metadata(struct reader *r, char name[RDB_FOREIGN_NAME_MAX])
{
    char class[CLASS_LETTERS + 1] = "";

    for (u64 left = rdb_read_len(r); left && !r->bad; left--) {
        read_letters((u64)reader_u32(r) << 32, CLASS_LETTERS, class);
        skip_module_parts(r);
    }
    (void)snprintf(name, RDB_FOREIGN_NAME_MAX, "key metadata %s", class);
}

void rdb_skip_array(struct reader *r)
{
    u64 left = rdb_read_len(r), has_position = rdb_read_len(r);

    if (has_position > 1) r->bad = true;
    if (has_position) rdb_read_len(r);
    for (; left && !r->bad; left--) {
        rdb_read_len(r);
        u64 tag = rdb_read_len(r);
        if (tag == 0 || tag == 3)
            rdb_skip_string(r);
        else if (tag < 3)
            reader_take(r, 8);
        else
            r->bad = true;
    }
}

bool rdb_foreign_name(u8 byte, u32 version, str value, char name[RDB_FOREIGN_NAME_MAX])
{
    struct reader r = reader_of(value);
    char module[RDB_MODULE_NAME_MAX];
    u8 type = rdb_type_read(byte, version);

    if (byte == RDB_KEY_METADATA && version < RDB_VERSION_VALKEY) {
        rdb_skip_key_metadata(&r, name);
    } else if (type == RDB_MODULE && !rdb_is_json(value)) {
        read_letters(rdb_read_len(&r), MODULE_LETTERS, module);
        (void)snprintf(name, RDB_FOREIGN_NAME_MAX, "module type %s", module);
    } else if (type == RDB_ARRAY) {
        (void)snprintf(name, RDB_FOREIGN_NAME_MAX, "array");
    } else {
        return false;
    }
    return !r.bad;
}
