/* A query's name encodes to the length of its question. A response stays within its limit, and
 * gets no response itself. */
#include "wire/dns/dns.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    const struct dns_record record = {DNS_QUESTION_AT, DNS_A, 5, STR("\x0a\0\0\x01")};
    struct dns_query q, again;
    struct dns_writer w;
    struct buf out = {0};

    if (!dns_parse_query(str_from(data, size), &q)) return 0;
    if (!q.problem) {
        bool is_name = dns_put_name(&out, str_of(q.name));
        assert(is_name && out.len + 4 == q.question.len);
        buf_clear(&out);
    }
    dns_begin(&w, &q, dns_udp_limit(&q), &out);
    while (!q.problem && dns_add(&w, DNS_ANSWER, &record)) continue;
    dns_end(&w, q.problem);
    assert(out.len <= dns_udp_limit(&q));
    assert(!q.problem || out.len <= size);
    assert(!dns_parse_query(buf_str(&out), &again));
    buf_done(&out);
    return 0;
}
