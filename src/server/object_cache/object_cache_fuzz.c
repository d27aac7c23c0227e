/* Whatever a decoder accepts is encoded to the same bytes. */
#include "server/object_cache/formats.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

static void check_same(struct buf *encoded, str input)
{
    assert(str_equal(buf_str(encoded), input));
    buf_done(encoded);
}

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    str input = str_from(data, size);
    struct reader cursor = reader_of(input);
    struct cache_position position;
    struct cache_progress progress;
    struct cache_changes changes;
    struct cache_entry entry;
    struct buf encoded = {0};

    if (cache_changes_decode(input, &changes)) {
        cache_changes_append(&changes, &encoded);
        check_same(&encoded, input);
    }
    if (cache_progress_decode(input, &progress)) {
        cache_progress_append(&progress, &encoded);
        check_same(&encoded, input);
    }
    if (cache_entry_decode(input, &entry)) {
        u8 tags[CACHE_TAGS_BYTES];
        cache_tags_encode(entry.kind, entry.generation, tags);
        assert(str_equal(str_from(tags, sizeof tags), entry.local.tags));
    }
    while (cache_position_next(&cursor, &position)) cache_position_append(position, &encoded);
    assert(str_begins(input, buf_str(&encoded)));
    buf_done(&encoded);
    return 0;
}
