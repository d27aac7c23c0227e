/* The scanner finds the same end however the input is split, and agrees with resp_value_length. */
#include "wire/resp/scanner.h"

#include "wire/resp/resp.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    struct resp_scanner whole = {0}, split = {0};
    enum resp_scan_status status = RESP_SCAN_MORE;
    size_t end, at = 0, used, len = resp_value_length(str_from(data, size));

    for (size_t have = 1; have <= size && status == RESP_SCAN_MORE; have++) {
        status = resp_scan(&split, str_from(data + at, have - at), &used);
        at += used;
    }
    enum resp_scan_status at_once = resp_scan(&whole, str_from(data, size), &end);
    assert(at_once == status && end == at);
    assert(!len || status == RESP_SCAN_BAD || (status == RESP_SCAN_END && end == len));
    return 0;
}
