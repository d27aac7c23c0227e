#include "base/testing/test.h"
#include "wire/http/testing/transcript.h"

static const struct http_limits limits = {.target_bytes = 8, .head_bytes = 64, .body_bytes = 10};

#define CHUNKED_PUT  "PUT / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n"
#define CHUNKED_HEAD "PUT /[Transfer-Encoding=chunked]|"
#define X20          "xxxxxxxxxxxxxxxxxxxx"

/* At every split into two pieces, and with the rest byte by byte. */
static void check(enum http_parser_kind kind, const char *input, const char *wanted,
                  enum http_fault fault)
{
    size_t len = strlen(input), steps[] = {len, 1};

    for (size_t first = 1; first <= len; first++) {
        for (size_t i = 0; i < ARRAY_LEN(steps); i++) {
            struct transcript t = transcript_of(http_parser_new(kind, limits), str_of(input), first,
                                                steps[i]);
            buf_append_u8(&t.text, 0);
            assert_string_equal((const char *)buf_bytes(&t.text), wanted);
            if (t.fault != fault) fail_msg("%s: %s", input, http_fault_text(t.fault));
            buf_done(&t.text);
        }
    }
}

static void requests(const char *input, const char *wanted, enum http_fault fault)
{
    check(HTTP_PARSE_REQUESTS, input, wanted, fault);
}

static void responses(const char *input, const char *wanted, enum http_fault fault)
{
    check(HTTP_PARSE_RESPONSES, input, wanted, fault);
}

TEST(parser, keeps_all_fields_in_order_and_trims_values)
{
    requests("GET /a%20?b HTTP/1.1\r\nb: 1\r\nA:\t x: y \r\nEmpty:\r\nBlank:  \r\nb:2\r\n\r\n",
             "GET /a%20?b[b=1][A=x: y][Empty=][Blank=][b=2]||;", HTTP_FAULT_NONE);
}

TEST(parser, finds_the_last_field_of_a_name_in_any_case)
{
    struct http_fields fields = {STR("Host:a\nEmpty:\nHOST:b\n")};

    CHECK_STR(http_fields_get(fields, "host"), "b");
    CHECK(http_fields_get(fields, "empty").at);
    CHECK(!http_fields_get(fields, "hos").at);
}

TEST(parser, separates_pipelined_requests)
{
    requests("PUT /a HTTP/1.1\r\nContent-Length: 3\r\n\r\nabc" CHUNKED_PUT "1\r\nd\r\n0\r\n\r\n"
             "HEAD /c HTTP/1.1\r\n\r\n",
             "PUT /a[Content-Length=3]|abc|;" CHUNKED_HEAD "d|;HEAD /c||;", HTTP_FAULT_NONE);
}

TEST(parser, decodes_chunks_and_keeps_trailers_apart)
{
    requests(CHUNKED_PUT "2;sig=ab\r\nok\r\n3\r\n\r\n!\r\n0\r\nSum: 7\r\nMore: 8\r\n\r\n",
             CHUNKED_HEAD "ok\r\n!|[Sum=7][More=8];", HTTP_FAULT_NONE);
}

TEST(parser, ignores_an_offer_to_upgrade)
{
    requests("GET / HTTP/1.1\r\nConnection: upgrade\r\nUpgrade: h2c\r\n\r\nGET /b HTTP/1.1\r\n\r\n",
             "GET /[Connection=upgrade][Upgrade=h2c]||;GET /b||;", HTTP_FAULT_NONE);
    requests("CONNECT a:1 HTTP/1.1\r\nContent-Length: 2\r\n\r\nok",
             "CONNECT a:1[Content-Length=2]|ok|;", HTTP_FAULT_NONE);
}

TEST(parser, refuses_ambiguous_framing)
{
    static const char *const heads[] = {
        "PUT / HTTP/1.1\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\n",
        "PUT / HTTP/1.1\r\nContent-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n",
        "PUT / HTTP/1.1\r\nTransfer-Encoding: chunked\r\nContent-Length: 1\r\n\r\n",
        "PUT / HTTP/1.1\r\nContent-Length : 1\r\n\r\n",
        "PUT / HTTP/1.1\r\nContent-Length: -1\r\n\r\n",
        "PUT / HTTP/1.1\r\nTransfer-Encoding: gzip\r\n\r\n",
        "PUT / HTTP/1.0\r\nTransfer-Encoding: chunked\r\n\r\n",
        "PING\r\n\r\n",
    };

    for (size_t i = 0; i < ARRAY_LEN(heads); i++) requests(heads[i], "", HTTP_FAULT_MALFORMED);
    requests("PUT / HTTP/1.1\r\nTransfer-Encoding: gzip, chunked\r\n\r\n", "",
             HTTP_FAULT_UNKNOWN_CODING);
    requests(CHUNKED_PUT "2\r\nokXX0\r\n\r\n", CHUNKED_HEAD "ok", HTTP_FAULT_MALFORMED);
    requests(CHUNKED_PUT "x\r\n", CHUNKED_HEAD, HTTP_FAULT_MALFORMED);
}

TEST(parser, names_the_limit_that_is_exceeded)
{
    requests("GET /2345678 HTTP/1.1\r\n\r\n", "GET /2345678||;", HTTP_FAULT_NONE);
    requests("GET /23456789 HTTP/1.1\r\n\r\n", "", HTTP_FAULT_TARGET_TOO_LONG);
    requests("GET / HTTP/1.1\r\nabc: " X20 X20 X20 "\r\n\r\n", "GET /[abc=" X20 X20 X20 "]||;",
             HTTP_FAULT_NONE);
    requests("GET / HTTP/1.1\r\nabcd: " X20 X20 X20 "\r\n\r\n", "", HTTP_FAULT_FIELDS_TOO_LARGE);
    requests(CHUNKED_PUT "0\r\nabcde: " X20 X20 X20 "\r\n\r\n", CHUNKED_HEAD,
             HTTP_FAULT_FIELDS_TOO_LARGE);
    requests("PUT / HTTP/1.1\r\nContent-Length: 11\r\n\r\n", "PUT /[Content-Length=11]|",
             HTTP_FAULT_BODY_TOO_LARGE);
    requests(CHUNKED_PUT "a\r\n0123456789\r\n0\r\n\r\n", CHUNKED_HEAD "0123456789|;",
             HTTP_FAULT_NONE);
    requests(CHUNKED_PUT "5\r\n01234\r\n6\r\n56789a\r\n", CHUNKED_HEAD "0123456789",
             HTTP_FAULT_BODY_TOO_LARGE);
}

TEST(parser, finds_the_end_of_a_response_with_each_framing)
{
    responses("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok", "200[Content-Length=2]|ok|;",
              HTTP_FAULT_NONE);
    responses("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nok\r\n1\r\n!\r\n0\r\n\r\n",
              "200[Transfer-Encoding=chunked]|ok!|;", HTTP_FAULT_NONE);
    responses("HTTP/1.0 201 Created\r\n\r\nok", "201|ok|;", HTTP_FAULT_NONE);
    responses("HTTP/1.1 204 \r\n\r\nHTTP/1.1 304 Not Modified\r\nContent-Length: 5\r\n\r\n",
              "204||;304[Content-Length=5]||;", HTTP_FAULT_NONE);
}

TEST(parser, skips_interim_responses)
{
    responses("HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 103 Early Hints\r\nLink: x\r\n\r\n"
              "HTTP/1.1 402 No\r\nContent-Length: 1\r\n\r\n!",
              "402[Content-Length=1]|!|;", HTTP_FAULT_NONE);
    responses("HTTP/1.1 103 Early Hints\r\n\r\n", "", HTTP_FAULT_TRUNCATED);
    responses("HTTP/1.1 101 Switching Protocols\r\n\r\n", "", HTTP_FAULT_MALFORMED);
}

TEST(parser, reports_a_truncated_response)
{
    responses("HTTP/1.1 20", "", HTTP_FAULT_TRUNCATED);
    responses("HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nhalf", "200[Content-Length=9]|half",
              HTTP_FAULT_TRUNCATED);
    responses("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n8\r\nhalf",
              "200[Transfer-Encoding=chunked]|half", HTTP_FAULT_TRUNCATED);
    responses("SSH-2.0-x\r\n\r\n", "", HTTP_FAULT_MALFORMED);
}

TEST(parser, reads_no_body_after_a_head_request)
{
    struct http_parser *p = http_parser_new(HTTP_PARSE_RESPONSES, limits);
    str input = STR("HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\nContent-Length: 99\r\n\r\n");

    http_parser_expect_no_body(p);
    CHECK_EQ(http_parse(p, input, false).used, input.len);
    CHECK(http_parser_head(p)->keep_alive);
    CHECK_EQ(http_parse(p, STR(""), false).kind, HTTP_EVENT_END);
    http_parser_free(p);
}

TEST_MAIN(RUN(parser, keeps_all_fields_in_order_and_trims_values),
          RUN(parser, finds_the_last_field_of_a_name_in_any_case),
          RUN(parser, separates_pipelined_requests),
          RUN(parser, decodes_chunks_and_keeps_trailers_apart),
          RUN(parser, ignores_an_offer_to_upgrade), RUN(parser, refuses_ambiguous_framing),
          RUN(parser, names_the_limit_that_is_exceeded),
          RUN(parser, finds_the_end_of_a_response_with_each_framing),
          RUN(parser, skips_interim_responses), RUN(parser, reports_a_truncated_response),
          RUN(parser, reads_no_body_after_a_head_request))
