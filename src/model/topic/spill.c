/* See spill.h. */
#include "model/topic/spill.h"

#include "base/crc.h"

void spill_init(struct spill *s, u32 bucket_count, u32 block_entries)
{
    assert(bucket_count && bucket_count <= SPILL_BUCKETS_MAX);
    assert(block_entries && block_entries <= SPILL_BLOCK_ENTRIES);
    *s = (struct spill){.buckets = mem_borrow_array(bucket_count, sizeof *s->buckets),
                        .bucket_count = bucket_count,
                        .block_entries = block_entries};
}

void spill_done(struct spill *s)
{
    if (s->buckets) mem_return_array(s->buckets, s->bucket_count, sizeof *s->buckets);
    segment_reader_close(&s->reader);
    *s = (struct spill){0};
}

static size_t block_bytes(const struct spill *s)
{
    return offsetof(struct spill_block, entries) + s->block_entries * sizeof(struct spill_entry);
}

err spill_add(struct spill *s, struct segment_writer *file, struct spill_entry entry)
{
    struct spill_block *block = &s->buckets[entry.key.high % s->bucket_count];

    if (block->count == s->block_entries) {
        u64 position = SEGMENT_HEADER_BYTES + s->bytes;
        err e = segment_writer_write_at(file, position, str_from(block, block_bytes(s)));
        if (e) return e;
        s->bytes += block_bytes(s);
        block->previous_crc = crc32c(block, block_bytes(s));
        block->previous = position;
        block->count = 0;
    }
    block->entries[block->count++] = entry;
    return OK;
}

err spill_take(struct spill *s, struct segment_writer *file, u32 bucket, struct spill_entry *out)
{
    struct spill_block *block = &s->buckets[bucket];

    assert(!spill_is_empty(s, bucket));
    if (!block->count) {
        u32 crc = block->previous_crc;
        err e = s->reader.file ? OK : segment_reader_open(&s->reader, file->disk, file->name);
        if (!e)
            e = segment_reader_read_at(&s->reader, block->previous, (u8 *)block, block_bytes(s));
        if (e) return e;
        if (crc32c(block, block_bytes(s)) != crc) return ERR_CHECKSUM;
    }
    *out = block->entries[--block->count];
    return OK;
}
