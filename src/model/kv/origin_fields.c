/* See origin_fields.h. */
#include "model/kv/origin_fields.h"

#include "base/hex.h"

#include <inttypes.h>

#define FIELDS_BYTES_MAX (4 * KIB)
#define ALL              "*:"

static str prefix_of(str name, struct buf *out)
{
    hex_append(out, name.at, name.len);
    buf_append_u8(out, ':');
    return buf_str(out);
}

void origin_fields_set_all(struct buf *fields, u64 version)
{
    buf_clear(fields);
    buf_printf(fields, ALL "%" PRIu64, version);
}

void origin_fields_set(struct buf *fields, str name, u64 version)
{
    struct buf updated = {0}, bytes = {0};
    str prefix = prefix_of(name, &bytes);

    for (str rest = buf_str(fields); rest.len;) {
        str word = str_next_word(&rest);
        if (!str_begins(word, prefix)) buf_printf(&updated, "%.*s ", STR_ARG(word));
    }
    buf_printf(&updated, "%.*s%" PRIu64, STR_ARG(prefix), version);
    buf_done(&bytes);
    buf_done(fields);
    *fields = updated;
    if (fields->len > FIELDS_BYTES_MAX) origin_fields_set_all(fields, version);
}

/* A version that cannot be read counts as later, which can only cause a conflict. */
static bool names_later_version(str word, str prefix, u64 version)
{
    i64 found;

    return str_begins(word, prefix) &&
           (!str_to_i64(str_from(word.at + prefix.len, word.len - prefix.len), &found) ||
            (u64)found > version);
}

bool origin_fields_is_set_after(str fields, str name, u64 version)
{
    struct buf bytes = {0};
    str prefix = prefix_of(name, &bytes);
    bool is_set = false;

    while (fields.len && !is_set) {
        str word = str_next_word(&fields);
        is_set = names_later_version(word, prefix, version) ||
                 names_later_version(word, STR(ALL), version);
    }
    buf_done(&bytes);
    return is_set;
}
