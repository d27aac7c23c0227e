/* A slice is what one job reads: for a request, a pass or the scrubber. */
#include "storage/segments/segments_internal.h"

bool slice_init(struct slice *x, const struct segments *s, u64 offset, u64 bytes_max)
{
    u32 at = segment_list_find(&s->list, offset);

    if (at == s->list.count) return false;
    const struct segment_file *f = &s->list.files[at];
    const struct queue_progress *written = queue_progress(s, f->number);
    u32 first = segment_file_find(f, offset), limit = written ? written->count : f->count;
    if (written && segment_extent_end(&written->last) <= u64_max(offset, f->extents[first].first))
        return false;

    u32 end = first + 1;
    for (u64 bytes = f->extents[first].bytes; end < limit; bytes += f->extents[end++].bytes)
        if (bytes + f->extents[end].bytes > bytes_max) break;
    *x = (struct slice){.disk = &s->pool->disk, .name = segments_name(s, f->number)};
    x->count = end - first;
    x->extents = mem_copy_of(&f->extents[first], x->count * sizeof *x->extents);
    if (written && end == limit) x->extents[x->count - 1] = written->last; /* it may have grown */
    for (u32 i = 0; i < x->count; i++) x->bytes += x->extents[i].bytes;
    return true;
}

void slice_done(struct slice *x)
{
    mem_free(x->extents);
    mem_free(x->data);
    *x = (struct slice){0};
}

u64 slice_end(const struct slice *x) { return segment_extent_end(&x->extents[x->count - 1]); }

/* Returns the number of good extents. */
static u32 read_one_by_one(struct slice *x, struct segment_reader *r, err *failure)
{
    for (u32 i = 0; i < x->count; i++) {
        u8 *to = x->data + (x->extents[i].position - x->extents[0].position);
        *failure = segment_reader_read(r, &x->extents[i], 1, to);
        if (*failure) return i;
    }
    return x->count;
}

err slice_read(struct slice *x)
{
    struct segment_reader r;
    u32 good = 0;

    x->data = mem_alloc(x->bytes);
    err e = segment_reader_open(&r, x->disk, x->name);
    if (!e) {
        e = segment_reader_read(&r, x->extents, x->count, x->data);
        good = e ? read_one_by_one(x, &r, &e) : x->count;
    }
    segment_reader_close(&r);
    x->count = good ? good : 1;
    const struct segment_extent *last = &x->extents[x->count - 1];
    x->bytes = last->position + last->bytes - x->extents[0].position;
    return good ? OK : e;
}
