#include "wire/dns/dns.h"

#include "base/testing/test.h"

#define HEADER(additional) "\x12\x34\x01\0\0\x01\0\0\0\0\0" additional
#define QUESTION           "\003aPi\003X.y\0\0\x01\0\x01"
#define OPT(version)       "\0\0\x29\x40\0\0" version "\0\0\0\0"

static enum dns_code problem_of(str packet)
{
    struct dns_query q;

    CHECK(dns_parse_query(packet, &q));
    return q.problem;
}

TEST(dns, a_response_keeps_the_letter_case_of_the_question)
{
    struct dns_query q;
    struct dns_writer w;
    struct buf out = {0};

    CHECK(dns_parse_query(STR(HEADER("\0") QUESTION), &q));
    assert_string_equal(q.name, "api.x?y");
    dns_begin(&w, &q, dns_udp_limit(&q), &out);
    dns_add(&w, DNS_ANSWER, &(struct dns_record){DNS_QUESTION_AT, DNS_A, 5, STR("\x0a\0\0\x01")});
    dns_end(&w, DNS_NOERROR);
    CHECK_STR(buf_str(&out), "\x12\x34\x85\0\0\x01\0\x01\0\0\0\0" QUESTION
                             "\xc0\x0c\0\x01\0\x01\0\0\0\x05\0\x04\x0a\0\0\x01");
    CHECK(!dns_parse_query(buf_str(&out), &q));
    buf_done(&out);
}

TEST(dns, only_a_missing_answer_truncates)
{
    const struct dns_record record = {DNS_QUESTION_AT, DNS_A, 5, STR("\x0a\0\0\x01")};
    struct dns_query q;
    struct dns_writer w;
    struct buf out = {0};

    CHECK(dns_parse_query(STR(HEADER("\x01") QUESTION OPT("\0")), &q));
    for (enum dns_section section = DNS_ANSWER; section < DNS_SECTIONS; section++) {
        buf_clear(&out);
        dns_begin(&w, &q, dns_udp_limit(&q), &out);
        while (dns_add(&w, section, &record)) continue;
        dns_end(&w, DNS_NOERROR);
        assert_in_range(out.len, DNS_UDP_BYTES_MAX - 15, DNS_UDP_BYTES_MAX);
        CHECK_EQ(!!(buf_bytes(&out)[2] & 2), section == DNS_ANSWER);
    }
    buf_done(&out);
}

TEST(dns, bad_queries_get_their_code)
{
    str whole = STR(HEADER("\x01") QUESTION OPT("\0"));

    for (size_t len = DNS_QUESTION_AT; len < whole.len; len++)
        CHECK_EQ(problem_of(str_from(whole.at, len)), DNS_FORMERR);
    CHECK_EQ(problem_of(STR(HEADER("\0") "\xc0\x0c\0\x01\0\x01")), DNS_FORMERR);
    CHECK_EQ(problem_of(STR(HEADER("\x02") QUESTION OPT("\0") OPT("\0"))), DNS_FORMERR);
    CHECK_EQ(problem_of(STR(HEADER("\x01") QUESTION OPT("\x01"))), DNS_BADVERS);
    CHECK_EQ(problem_of(STR(HEADER("\0") "\0\0\xfc\0\x01")), DNS_REFUSED);
    CHECK_EQ(problem_of(STR(HEADER("\0") "\0\0\x01\0\x03")), DNS_REFUSED);
    CHECK_EQ(problem_of(STR("\x12\x34\x28\0\0\x01\0\0\0\0\0\0" QUESTION)), DNS_NOTIMP);
}

TEST_MAIN(RUN(dns, a_response_keeps_the_letter_case_of_the_question),
          RUN(dns, only_a_missing_answer_truncates), RUN(dns, bad_queries_get_their_code))
