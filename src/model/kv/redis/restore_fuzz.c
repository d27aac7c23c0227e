/* RESTORE of anything, with a right checksum. What is taken must come back from DUMP, and make the same
 * value again; what is refused leaves nothing. */
#include "model/kv/redis/testing/fuzz_host.h"
#include "model/kv/redis/rdb_value.h"

#include "base/assert.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

static str restore(struct host *h, str key, str payload)
{
    str argv[] = {STR("RESTORE"), key, STR("0"), payload};

    return host_run(h, argv, ARRAY_LEN(argv));
}

static str dump(struct host *h, str key)
{
    str argv[] = {STR("DUMP"), key};

    return host_run(h, argv, ARRAY_LEN(argv));
}

/* The value's bytes, kept in `out`; false: there is no such key. */
static bool keep_dump(struct host *h, str key, struct buf *out)
{
    str whole, value, reply = dump(h, key);

    buf_clear(out);
    if (!resp_take_bulk(&reply, &whole, &value)) return false;
    buf_append_str(out, value);
    return true;
}

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    struct host h;
    struct buf payload = {0}, first = {0}, second = {0};

    if (!size) return 0;
    host_init(&h);
    buf_append(&payload, data, size);
    buf_bytes(&payload)[0] = rdb_type_byte(data[0]);
    rdb_put_footer(&payload, data[0]);
    bool taken = str_equal(restore(&h, STR("a"), buf_str(&payload)), STR("+OK\r\n"));
    bool exists = keep_dump(&h, STR("a"), &first);
    assert(!exists || taken);
    /* The fields of a hash may all have expired. */
    assert(exists || !taken ||
           (data[0] >= RDB_HASH_TIMED_RC && rdb_head_type(data[0]) == HEAD_TYPE_HASH));
    if (exists) {
        bool again = str_equal(restore(&h, STR("b"), buf_str(&first)), STR("+OK\r\n"));
        assert(again);
        assert(keep_dump(&h, STR("b"), &second) && str_equal(buf_str(&first), buf_str(&second)));
    }
    buf_done(&payload);
    buf_done(&first);
    buf_done(&second);
    host_done(&h);
    return 0;
}
