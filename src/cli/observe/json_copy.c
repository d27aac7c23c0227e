#include "cli/observe/json_copy.h"

#include <stdio.h>

struct level { /* an open object or array */
    u32 item, child;
    str name;
};

static void put_scalar(const struct json *j, u32 item, struct buf *out)
{
    switch (j->items[item].type) {
    case JSON_STRING: json_put(out, json_str(j, item)); break;
    case JSON_NUMBER: buf_append_str(out, json_str(j, item)); break;
    case JSON_TRUE: buf_append_text(out, "true"); break;
    case JSON_FALSE: buf_append_text(out, "false"); break;
    default: buf_append_text(out, "null"); break;
    }
}

/* Writes what precedes the level's next child, or closes the level and returns 0. */
static u32 advance(const struct json *j, struct level *l, struct buf *out)
{
    bool is_object = j->items[l->item].type == JSON_OBJECT, is_first = !l->child;

    l->child = json_each(j, l->item, l->child);
    if (!l->child) {
        buf_append_u8(out, is_object ? '}' : ']');
        return 0;
    }
    if (!is_first) buf_append_u8(out, ',');
    if (is_object) {
        l->name = json_name(j, l->child);
        json_put(out, l->name);
        buf_append_u8(out, ':');
    }
    return l->child;
}

void json_copy(const struct json *j, u32 root, struct buf *out, json_string_fn put_string,
               void *context)
{
    struct level open[JSON_DEPTH_MAX + 1];
    u32 depth = 0, item = root;

    assert(root < j->count);
    do {
        enum json_type type = j->items[item].type;
        struct level parent = depth ? open[depth - 1] : (struct level){0};
        if (type == JSON_OBJECT || type == JSON_ARRAY) {
            assert(depth < ARRAY_LEN(open));
            open[depth++] = (struct level){.item = item, .name = parent.name};
            buf_append_u8(out, type == JSON_OBJECT ? '{' : '[');
        } else if (type == JSON_STRING && put_string) {
            put_string(context, j, parent.item, parent.name, item, out);
        } else {
            put_scalar(j, item, out);
        }
        for (; depth; depth--) {
            item = advance(j, &open[depth - 1], out);
            if (item) break;
        }
    } while (depth);
}

void json_copy_print(const struct json *j)
{
    struct buf text = {0};

    json_copy(j, 0, &text, NULL, NULL);
    fwrite(buf_bytes(&text), 1, text.len, stdout);
    buf_done(&text);
}
