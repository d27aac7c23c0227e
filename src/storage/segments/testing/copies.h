/* For tests of copying between replicas, with the batches of batches.h. */
#pragma once

#include "storage/segments/source.h"
#include "storage/segments/testing/batches.h"

FAKE bool split_test_batch(str *bytes, struct segment_batch *out)
{
    u32 length = bytes->len >= BATCH_HEAD ? get_u32(bytes->at) : 0;

    if (length < BATCH_HEAD || length > bytes->len) return false;
    *out = (struct segment_batch){.first = get_u64(bytes->at + 4),
                                  .end = get_u64(bytes->at + 12),
                                  .head = str_from(bytes->at, length)};
    *bytes = str_from(bytes->at + length, bytes->len - length);
    return true;
}

/* As compaction would: keeps each `step`-th batch of [from, to), and has dropped tombstones. */
FAKE void compact_files(struct segments_rig *r, u64 from, u64 to, u64 step, u64 removed_to)
{
    struct thinning t;

    CHECK(begin_thinning(r, &t, from, to, step));
    CHECK_OK(segments_rig_settle(r));
    CHECK(t.is_done && t.result == OK);
    segments_raise_removed_to(r->segments, removed_to);
    CHECK_OK(segments_rig_checkpoint(r));
    CHECK_OK(segments_rig_settle(r));
}
