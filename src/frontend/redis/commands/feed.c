/* See feed.h. Each partition says up to which place it has told all. What lies behind the least of these places waits for the next
 * call, as another partition may have something before it. */
#include "frontend/redis/commands/feed.h"

#include "base/bytes.h"
#include "base/mem.h"
#include "model/kv/redis/changes.h"

struct told { /* by one partition */
    struct change_place upto, next;
    u64 left;
    str changes; /* from the next one on */
};

bool redis_feed_take(struct gather_result *g, u64 part, str reply)
{
    (void)part;
    g->too_big = g->items.len + reply.len > g->bytes_max;
    if (g->too_big) return false;
    buf_append_u32(&g->items, (u32)reply.len);
    buf_append_str(&g->items, reply);
    g->count++;
    return true;
}

static bool take_place(str *from, struct change_place *out)
{
    str whole, text;

    return resp_take_bulk(from, &whole, &text) && change_place_parse(text, out);
}

/* The place of its next change. */
static bool look(struct told *t)
{
    str change = t->changes;
    i64 parts;

    return !t->left ||
           (resp_take_number(change, '*', &parts, &change) && take_place(&change, &t->next));
}

static bool open_told(str reply, struct told *out)
{
    i64 count;

    if (!resp_take_number(reply, '*', &count, &reply) || count != 2 ||
        !take_place(&reply, &out->upto))
        return false;
    if (!resp_take_number(reply, '*', &count, &out->changes)) return false;
    out->left = (u64)count;
    return look(out);
}

static bool take_change(struct told *t, struct buf *out)
{
    size_t len = resp_value_length(t->changes);

    if (!len) return false;
    buf_append(out, t->changes.at, len);
    t->changes = str_from(t->changes.at + len, t->changes.len - len);
    t->left--;
    return look(t);
}

static bool merge(struct told *told, u64 count, const struct change_place *upto, struct buf *out,
                  u64 *changes)
{
    for (;; ++*changes) {
        struct told *first = NULL;
        for (u64 i = 0; i < count; i++)
            if (told[i].left && (!first || change_place_compare(&told[i].next, &first->next) < 0))
                first = &told[i];
        if (!first || change_place_compare(&first->next, upto) > 0) return true;
        if (!take_change(first, out)) return false;
    }
}

void redis_feed_give(struct gather_result *g, struct resp_writer *w)
{
    struct reader r = reader_of(buf_str(&g->items));
    struct told *told = mem_zalloc_array(g->count, sizeof *told);
    struct change_place upto = {UINT64_MAX, UINT32_MAX, UINT32_MAX};
    struct buf changes = {0};
    char place[CHANGE_PLACE_TEXT];
    u64 count = 0;
    bool good = true;

    for (u64 i = 0; i < g->count && good; i++) {
        good = open_told(reader_str(&r, reader_u32(&r)), &told[i]);
        if (change_place_compare(&told[i].upto, &upto) < 0) upto = told[i].upto;
    }
    if (g->too_big) {
        resp_error(w, "TOOBIG limit=command.reply-bytes the changes of all partitions do not fit "
                      "in one reply; use a lower COUNT");
    } else if (!good || !g->count || !merge(told, g->count, &upto, &changes, &count)) {
        resp_error(w, "ERR a partition returned malformed changes");
    } else {
        resp_array(w, 2);
        resp_bulk(w, change_place_print(&upto, place));
        resp_array(w, count);
        buf_append_str(w->out, buf_str(&changes));
    }
    buf_done(&changes);
    mem_free(told);
}
