/* The paths of an accepted list are absolute, and give the list again when joined. */
#include "base/assert.h"
#include "storage/chunks/root.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    struct buf text = {0}, again = {0};
    struct chunk_roots roots;

    buf_append(&text, data, size);
    buf_append_u8(&text, 0);
    const char *list = (const char *)buf_bytes(&text);
    if (chunk_roots_parse(list, &roots)) {
        for (u32 i = 0; i < roots.count; i++) {
            assert(roots.paths[i][0] == '/');
            buf_printf(&again, "%s%s", i ? "," : "", roots.paths[i]);
        }
        assert(str_equal(buf_str(&again), str_of(list)));
    }
    buf_done(&text);
    buf_done(&again);
    return 0;
}
