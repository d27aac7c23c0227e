#include "storage/segments/source.h"

#include "base/hash.h"
#include "base/mem.h"

struct segment_source {
    struct segment_user user;
    const struct segment_disk *disk;
    struct segment_list list;
    struct segment_outline outline;
    struct segment_task task;
    bool is_busy, is_abandoned;

    /* The worker's while the source is busy. */
    u64 to, bytes_wanted;
    struct buf bytes;
    struct segment_piece piece;
    u64 number;
    err result;
};

static struct segment_outline outline_of(const struct segment_list *l, u32 replica)
{
    struct segment_outline o = {.removed_to = l->removed_to, .layout = hash_mix(0, replica)};

    if (!l->count) return o;
    o.first = l->files[0].first;
    o.end = l->files[l->count - 1].end;
    for (u32 i = 0; i < l->count && l->files[i].first < l->removed_to; i++)
        o.layout = hash_mix(hash_mix(o.layout, l->files[i].number), l->files[i].bytes);
    return o;
}

/* ---- on a worker ---- */

/* Reads as many of the extents as are intact, and sets *count to that. */
static err read_extents(struct segment_source *s, const struct segment_extent *extents, u32 *count)
{
    const struct segment_extent *last = &extents[*count - 1];
    u8 *to = buf_reserve(&s->bytes, last->position + last->bytes - extents->position);
    struct segment_name name = {.part = s->user.part, .number = s->number};
    struct segment_reader reader = {0};

    err e = segment_reader_open(&reader, s->disk, name);
    if (e) return e;
    e = segment_reader_read(&reader, extents, *count, to);
    while (e && *count > 1) {
        *count /= 2;
        e = segment_reader_read(&reader, extents, *count, to);
    }
    segment_reader_close(&reader);
    for (u32 i = 0; i < *count && !e; i++) buf_extend(&s->bytes, extents[i].bytes);
    return e;
}

/* Replicas cut their extents at different batches, so both ends of a range may lie inside one. */
static err trim_to_range(struct segment_source *s)
{
    str rest = buf_str(&s->bytes), *kept = &s->piece.batches;
    struct segment_batch b;

    for (*kept = str_from(rest.at, 0); rest.len;) {
        if (!s->user.split(&rest, &b)) return ERR_CORRUPT;
        if (b.first >= s->to) break;
        if (b.end <= s->piece.from)
            kept->at = rest.at;
        else
            kept->len += b.head.len;
    }
    return OK;
}

static err read_piece(struct segment_task *t)
{
    struct segment_source *s = CONTAINER_OF(t, struct segment_source, task);
    u32 at = segment_list_find(&s->list, s->piece.from);

    if (at == s->list.count) return OK;
    const struct segment_file *f = &s->list.files[at];
    u32 first = segment_file_find(f, s->piece.from), count = 0;
    for (u64 bytes = 0; first + count < f->count; count++) {
        const struct segment_extent *x = &f->extents[first + count];
        bytes += x->bytes;
        if (x->first >= s->to || (count && bytes > s->bytes_wanted)) break;
    }
    if (!count) return OK;
    s->number = f->number;
    err e = read_extents(s, &f->extents[first], &count);
    s->piece.next = u64_min(s->to, segment_extent_end(&f->extents[first + count - 1]));
    if (e) return e; /* a backup may continue at piece.next */
    s->piece.created_ms = f->created_ms;
    s->piece.appended_ms = f->appended_ms;
    s->piece.ends_file = first + count == f->count;
    return trim_to_range(s);
}

/* ---- on the event loop ---- */

static void on_done(struct segment_task *t, err result)
{
    struct segment_source *s = CONTAINER_OF(t, struct segment_source, task);

    s->is_busy = false;
    s->result = result;
    if (s->is_abandoned)
        segment_source_free(s);
    else if (s->user.wake)
        s->user.wake(s->user.context);
}

struct segment_source *segment_source_new(const struct segment_user *user,
                                          struct segment_list *list)
{
    struct segment_source *s = mem_zalloc(sizeof *s);

    s->user = *user;
    s->disk = segment_pool_disk(user->pool);
    s->list = *list;
    *list = (struct segment_list){0};
    s->outline = outline_of(&s->list, user->replica);
    s->outline.recovery = user->recovery;
    segment_pool_pin(user->pool, user->part);
    return s;
}

void segment_source_free(struct segment_source *s)
{
    if (!s) return;
    if (!s->is_abandoned) segment_pool_unpin(s->user.pool, s->user.part);
    s->is_abandoned = true;
    if (s->is_busy) return;
    segment_list_done(&s->list);
    buf_done(&s->bytes);
    mem_free(s);
}

struct segment_outline segment_source_outline(const struct segment_source *s) { return s->outline; }

bool segment_source_is_busy(const struct segment_source *s) { return s->is_busy; }

void segment_source_read(struct segment_source *s, u64 from, u64 to, u64 bytes)
{
    assert(!s->is_busy);
    assert(from <= to);
    buf_clear(&s->bytes);
    s->piece = (struct segment_piece){.from = from, .next = to};
    s->to = to;
    s->bytes_wanted = bytes;
    s->is_busy = true;
    s->task = (struct segment_task){.run = read_piece, .done = on_done, .stream = ~s->user.part};
    segment_pool_submit(s->user.pool, &s->task);
}

err segment_source_piece(const struct segment_source *s, struct segment_piece *out, u64 *number)
{
    assert(!s->is_busy);
    *out = s->piece;
    *number = s->number;
    return s->result;
}

void segment_source_drop_piece(struct segment_source *s)
{
    assert(!s->is_busy);
    buf_done(&s->bytes);
    s->piece.batches = (str){0};
}
