/* For this folder's tests: batches whose bytes follow from their offsets.
 *
 *     length:u32 | first:u64 | end:u64 | filler */
#pragma once

#include "base/testing/test.h"
#include "security/crypt/testing/test_keys.h"
#include "storage/segments/testing/segments_rig.h"

enum { BATCH_HEAD = 20, BATCH_BYTES_MAX = 1500, BATCH_SPAN = 3 };

/* Batch n has offsets [4n, 4n + 3), so a gap follows each. */
FAKE u64 first_of(u64 n) { return 4 * n; }

FAKE struct segment_batch make_batch(u64 n, u8 bytes[BATCH_BYTES_MAX])
{
    u32 length = (u32)(n % 13 == 5 ? BATCH_BYTES_MAX : 40 + n * 37 % 200);

    put_u32(bytes, length);
    put_u64(bytes + 4, first_of(n));
    put_u64(bytes + 12, first_of(n) + BATCH_SPAN);
    for (u32 i = BATCH_HEAD; i < length; i++) bytes[i] = (u8)(n * 131 + (u64)i * 7);
    return (struct segment_batch){first_of(n), first_of(n) + BATCH_SPAN, (i64)(n * 7 % 50) - 1,
                                  str_from(bytes, BATCH_HEAD),
                                  str_from(bytes + BATCH_HEAD, length - BATCH_HEAD)};
}

FAKE void append_batches(struct segments *s, u64 from, u64 to)
{
    u8 bytes[BATCH_BYTES_MAX];

    for (u64 n = from; n < to; n++) {
        struct segment_batch b = make_batch(n, bytes);
        segments_append(s, &b, 1000 + n);
    }
}

/* Takes the next batch, checks its bytes, and returns its number. */
FAKE u64 take_batch(str *batches)
{
    u8 bytes[BATCH_BYTES_MAX];

    CHECK(batches->len >= BATCH_HEAD);
    u64 n = get_u64(batches->at + 4) / 4;
    struct segment_batch b = make_batch(n, bytes);
    size_t length = b.head.len + b.body.len;
    CHECK(batches->len >= length && mem_equal(batches->at, bytes, length));
    *batches = str_from(batches->at + length, batches->len - length);
    return n;
}

/* Reads on from batch `from` to the end: there are exactly from, from + step, ... below `to`. */
FAKE void expect_batches(struct segments_rig *r, u64 from, u64 to, u64 step)
{
    struct segment_run run = {.end = first_of(from)};

    for (u64 offset = run.end;; offset = run.end) {
        CHECK_OK(segments_rig_read(r, offset, 2048, &run));
        if (!run.batches.len) break;
        CHECK(run.end > offset);
        while (run.batches.len) {
            u64 n = take_batch(&run.batches);
            if (first_of(n) + BATCH_SPAN <= offset) continue;
            CHECK_EQ(n, from);
            from += step;
        }
    }
    CHECK(from >= to && from < to + step);
}

/* Settled files of `each` batches. */
FAKE void fill_files(struct segments_rig *r, u32 files, u64 each)
{
    for (u32 i = 0; i < files; i++) {
        append_batches(r->segments, i * each, (i + 1) * each);
        segments_roll(r->segments);
    }
    CHECK_OK(segments_rig_checkpoint(r));
}

FAKE u32 files_on_disk(struct segments_rig *r)
{
    u32 count = 0;

    for (u32 i = 0; i < r->disk->now_count; i++) count += r->disk->now[i].file != NULL;
    return count;
}

FAKE void path_of(struct segments_rig *r, u32 place, char path[SEGMENT_PATH_BYTES])
{
    u64 number = segments_list(r->segments)->files[place].number;
    segment_path((struct segment_name){.part = SEGMENTS_RIG_PART, .number = number}, path);
}

FAKE struct fake_file *disk_file(struct segments_rig *r, u32 place)
{
    char path[SEGMENT_PATH_BYTES];

    path_of(r, place, path);
    return fake_file_at(r->disk, path);
}

/* A rewrite that keeps the batches whose numbers are multiples of `step`; 0: none. */
struct thinning {
    struct segment_pass pass;
    u64 step;
    bool is_done;
    err result;
};

FAKE err thin_extent(struct segment_pass *p, const struct segment_extent *x, str batches,
                     struct segment_writer *out)
{
    u64 step = CONTAINER_OF(p, struct thinning, pass)->step;
    u8 bytes[BATCH_BYTES_MAX];
    err e = OK;

    CHECK_EQ(batches.len, x->bytes);
    while (batches.len && !e) {
        u64 n = take_batch(&batches);
        struct segment_batch b = make_batch(n, bytes);
        if (step && n % step == 0) e = segment_writer_add(out, &b);
    }
    return e;
}

FAKE void on_thinned(struct segment_pass *p, err result)
{
    struct thinning *t = CONTAINER_OF(p, struct thinning, pass);

    CHECK(!t->is_done);
    t->is_done = true;
    t->result = result;
}

FAKE bool begin_thinning(struct segments_rig *r, struct thinning *t, u64 from, u64 to, u64 step)
{
    *t = (struct thinning){{first_of(from), first_of(to), true, thin_extent, .done = on_thinned},
                           .step = step};
    return segments_begin_pass(r->segments, &t->pass);
}
