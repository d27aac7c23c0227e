/* A header does not depend on the bytes after it, no part of it is a header, and a written header
 * parses to the same addresses. */
#include "wire/proxy_protocol/header.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

static void check(str input)
{
    struct proxy_header h = proxy_header_parse(input);

    if (h.status != PROXY_HEADER_LOCAL && h.status != PROXY_HEADER_CLIENT) return;
    assert(h.bytes <= input.len && h.bytes <= PROXY_HEADER_BYTES_MAX);
    assert(proxy_header_parse(str_from(input.at, h.bytes)).status == h.status);
    assert(proxy_header_parse(str_from(input.at, h.bytes - 1)).status == PROXY_HEADER_INCOMPLETE);
    if (h.status == PROXY_HEADER_LOCAL) return;

    struct buf written = {0};
    proxy_header_write(&h.source, &h.destination, &written);
    struct proxy_header again = proxy_header_parse(buf_str(&written));
    assert(again.bytes == written.len);
    assert(mem_equal(&again.source, &h.source, sizeof h.source));
    assert(mem_equal(&again.destination, &h.destination, sizeof h.destination));
    buf_done(&written);
}

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    struct buf with_signature = {0};

    check(str_from(data, size));
    buf_append_str(&with_signature, STR("\r\n\r\n\0\r\nQUIT\n"));
    buf_append(&with_signature, data, size);
    buf_shrink(&with_signature);
    check(buf_str(&with_signature));
    buf_done(&with_signature);
    return 0;
}
