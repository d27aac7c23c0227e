/* A size of redis.conf keeps its meaning, and an exact spelling has the value that it was made of. */
#include "base/assert.h"
#include "base/units.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    str text = str_from(data, size);
    u64 value = 0, again = 0;
    i64 of_redis = 0;
    bool is_size = units_parse_bytes(text, UNITS_K_IS_1000, &value);

    if (str_to_bytes(text, &of_redis)) assert(is_size && value == (u64)of_redis);
    if (is_size && value <= INT64_MAX) {
        (void)str_to_bytes(str_of(units_exact_bytes(value).at), &of_redis);
        assert(value == (u64)of_redis);
    }
    if (units_parse_duration(text, &value)) {
        (void)units_parse_duration(str_of(units_exact_duration(value).at), &again);
        assert(again == value - value % NANOS_MS);
    }
    if (units_parse_percent(text, 10000, &value)) assert(value < 10100);
    return 0;
}
