#include "model/kv/redis/types.h"

#include "base/assert.h"
#include "model/kv/redis/object.h"

static const char *json_encoding(const struct kv_row *row)
{
    (void)row;
    return "raw";
}

static const struct value_type types[] = {
    [HEAD_TYPE_STRING] = {.name = "string", .encoding = string_encoding},
    [HEAD_TYPE_HASH] = {.name = "hash",
                        .encoding = hash_encoding,
                        .each = hash_each,
                        .add = hash_add_texts},
    [HEAD_TYPE_LIST] = {.name = "list",
                        .encoding = list_encoding,
                        .each = list_each,
                        .add = list_add_texts},
    [HEAD_TYPE_SET] = {.name = "set",
                       .encoding = set_encoding,
                       .each = set_each,
                       .add = set_add_texts},
    [HEAD_TYPE_ZSET] = {.name = "zset",
                        .encoding = zset_encoding,
                        .each = zset_each,
                        .add = zset_add_texts},
    [HEAD_TYPE_STREAM] = {.name = "stream",
                          .encoding = stream_encoding,
                          .each = stream_each,
                          .add = stream_add_texts},
    [HEAD_TYPE_JSON] = {.name = "ReJSON-RL", .encoding = json_encoding},
};

const struct value_type *type_of(u8 type)
{
    assert(type < ARRAY_LEN(types) && types[type].name);
    return &types[type];
}

u8 type_named(str name)
{
    for (u8 i = 0; i < ARRAY_LEN(types); i++)
        if (types[i].name && str_is_word(name, types[i].name)) return i;
    return 0;
}
