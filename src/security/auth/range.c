/* The text of a range rule. See range.h. */
#include "security/auth/range.h"

#include "security/auth/field.h"

static const u8 zero_byte[1];

static bool is_unbounded(str end) { return end.len == 1 && end.at[0] == 0; }

bool auth_range_is_empty(struct auth_range r)
{
    return r.end.len && !is_unbounded(r.end) && str_compare(r.key, r.end) >= 0;
}

const char *auth_range_access_name(u8 access)
{
    static const char *const names[] = {"", "r", "w", "rw"};

    return names[access & (AUTH_READ | AUTH_WRITE)];
}

/* The length of the first key after all keys with this prefix; 0: there is no such key. */
static size_t prefix_end_bytes(str prefix)
{
    size_t len = prefix.len;

    while (len && prefix.at[len - 1] == 0xff) len--;
    return len;
}

void auth_prefix_end(str prefix, struct buf *out)
{
    size_t len = prefix_end_bytes(prefix);

    if (len) buf_append(out, prefix.at, len - 1);
    buf_append_u8(out, len ? (u8)(prefix.at[len - 1] + 1) : 0);
}

static bool is_prefix_range(struct auth_range r)
{
    size_t len = prefix_end_bytes(r.key);

    if (!len) return is_unbounded(r.end);
    return r.end.len == len && mem_equal(r.key.at, r.end.at, len - 1) &&
           r.end.at[len - 1] == r.key.at[len - 1] + 1;
}

/* ---- parsing ---- */

/* The prefix is what `bytes` holds from `key_at` on. */
static void append_prefix_end(struct buf *bytes, size_t key_at)
{
    size_t len = prefix_end_bytes(str_from(buf_bytes(bytes) + key_at, bytes->len - key_at));

    if (!len) {
        buf_append_u8(bytes, 0);
        return;
    }
    u8 *end = buf_reserve(bytes, len);
    mem_copy(end, buf_bytes(bytes) + key_at, len);
    end[len - 1]++;
    buf_extend(bytes, len);
}

bool auth_range_parse(str text, struct buf *bytes, struct auth_range_rule *out)
{
    buf_clear(bytes);
    if (!auth_field_read(&text, bytes) || !bytes->len || !auth_field_skip(&text, ':')) return false;
    size_t key_at = bytes->len;
    if (!auth_field_read(&text, bytes)) return false;
    size_t end_at = bytes->len;

    if (auth_field_skip(&text, '*')) {
        append_prefix_end(bytes, key_at);
    } else if (auth_field_skip(&text, ':')) {
        if (!auth_field_read(&text, bytes)) return false;
        if (bytes->len == end_at) buf_append_u8(bytes, 0);
    }
    if (text.len || bytes->len == key_at) return false;

    const u8 *at = buf_bytes(bytes);
    assert(at);
    struct auth_range range = {str_from(at + key_at, end_at - key_at),
                               str_from(at + end_at, bytes->len - end_at)};
    /* No key is empty, so the lowest key is one zero byte. */
    if (!range.key.len) range.key = str_from(zero_byte, 1);
    if (auth_range_is_empty(range)) return false;
    *out = (struct auth_range_rule){.keyspace = str_from(at, key_at), .range = range};
    return true;
}

/* ---- printing ---- */

void auth_range_print(const struct auth_range_rule *rule, struct buf *out)
{
    struct auth_range r = rule->range;

    auth_field_print(rule->keyspace, out);
    buf_append_u8(out, ':');
    if (is_unbounded(r.end) && str_equal(r.key, str_from(zero_byte, 1))) {
        buf_append_u8(out, '*');
        return;
    }
    auth_field_print(r.key, out);
    if (!r.end.len) return;
    if (is_prefix_range(r)) {
        buf_append_u8(out, '*');
        return;
    }
    buf_append_u8(out, ':');
    if (!is_unbounded(r.end)) auth_field_print(r.end, out);
}

bool auth_set_has_range_in(const struct auth_set *s, str keyspace)
{
    struct buf prefix = {0};
    bool found = false;

    for (u32 i = 0; i < s->count && !found; i++) {
        if (s->words[i].kind != AUTH_RANGE) continue;
        if (!prefix.len) {
            auth_field_print(keyspace, &prefix);
            buf_append_u8(&prefix, ':');
        }
        found = str_begins(s->words[i].text, buf_str(&prefix));
    }
    buf_done(&prefix);
    return found;
}
