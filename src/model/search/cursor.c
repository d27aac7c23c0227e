/* See cursor.h. */
#include "model/search/cursor.h"

#include "base/bytes.h"
#include "storage/store/store.h"

static bool decode(str text, struct search_cursor *out)
{
    u8 tag = text.len ? text.at[0] : 0;

    out->skips_index = tag == 'p' || tag == 'k';
    if (str_is_word(text, "all")) {
        out->kind = CURSOR_ALL;
    } else if (str_equal(text, STR("0"))) {
        out->kind = CURSOR_FIRST;
    } else if (tag == 'K' || tag == 'k') {
        out->kind = CURSOR_KEY;
        out->key = str_from(text.at + 1, text.len - 1);
    } else if ((tag == 'P' || tag == 'p') && text.len == 1 + sizeof(u64)) {
        out->kind = CURSOR_POSITION;
        out->position = get_u64be(text.at + 1);
    }
    return out->kind != CURSOR_NONE && out->position >> 48 < SLOTS;
}

bool search_cursor_take(struct search_words *w, struct search_cursor *out)
{
    str text;

    *out = (struct search_cursor){.key = STR("")};
    if (!words_take(w, "scan")) return true;
    if (!words_next(w, "SCAN", &text) || !words_number(w, "SCAN", &out->count)) return false;
    if (!out->count) return problem_set(w->error, "ERR the count of SCAN must be positive");
    return decode(text, out) || problem_set(w->error, "ERR invalid cursor");
}

void search_cursor_encode(const struct search_cursor *c, struct buf *out)
{
    u8 position[sizeof(u64)];

    if (c->kind == CURSOR_KEY) {
        buf_append_u8(out, c->skips_index ? 'k' : 'K');
        buf_append_str(out, c->key);
    } else if (c->kind == CURSOR_POSITION) {
        put_u64be(position, c->position);
        buf_append_u8(out, c->skips_index ? 'p' : 'P');
        buf_append(out, position, sizeof position);
    } else {
        buf_append_u8(out, '0');
    }
}

void search_page_end(struct buf *share, str cursor)
{
    buf_append_str(share, cursor);
    buf_append_u32(share, (u32)cursor.len);
}

bool search_page_split(str page, str *share, str *cursor)
{
    if (page.len < sizeof(u32)) return false;
    size_t end = page.len - sizeof(u32), len = get_u32(page.at + end);
    if (len > end) return false;
    *share = str_from(page.at, end - len);
    *cursor = str_from(page.at + share->len, len);
    return true;
}
