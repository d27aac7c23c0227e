/* Effects of any bytes, one after another on one key: each is refused or applied. What is applied
 * can be read. */
#include "model/kv/redis/testing/fuzz_host.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    struct reader r = reader_of(str_from(data, size));
    struct host h;

    host_init(&h);
    while (reader_left(&r) > 1) {
        u8 db = reader_u8(&r) & 1, len = reader_u8(&r);
        const str apply[] = {STR("Q.LINK"), STR("APPLY"), STR("k"), db ? STR("1") : STR("0"),
                             reader_str(&r, size_min(len, reader_left(&r)))};
        str reply = host_run(&h, apply, ARRAY_LEN(apply));
        assert(resp_value_length(reply) == reply.len);
        (void)host_run(&h, (const str[]){STR("DUMP"), STR("k")}, 2);
    }
    host_done(&h);
    return 0;
}
