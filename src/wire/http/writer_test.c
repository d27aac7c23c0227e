#include "base/testing/test.h"
#include "wire/http/writer.h"

TEST(writer, writes_a_request_with_a_length)
{
    struct buf out = {0};
    struct http_writer w;

    http_write_request_line(&w, &out, STR("PUT"), STR("/a?b"));
    http_write_host(&w, "node", 80);
    http_write_framing(&w, 3);
    CHECK_OK(http_write_head_end(&w));
    http_write_body(&w, STR("ab"));
    http_write_body(&w, STR("c"));
    http_write_body_end(&w);
    CHECK_STR(buf_str(&out), "PUT /a?b HTTP/1.1\r\nHost: node:80\r\nContent-Length: 3\r\n\r\nabc");
    buf_clear(&out);
    http_write_request_line(&w, &out, STR("GET"), STR("/"));
    http_write_host(&w, "::1", 80);
    CHECK_STR(buf_str(&out), "GET / HTTP/1.1\r\nHost: [::1]:80\r\n");
    buf_done(&out);
}

TEST(writer, writes_chunks_and_no_empty_one_before_the_end)
{
    struct buf out = {0};
    struct http_writer w;

    http_write_status_line(&w, &out, 200);
    http_write_framing(&w, HTTP_LENGTH_UNKNOWN);
    CHECK_OK(http_write_head_end(&w));
    http_write_body(&w, STR(""));
    http_write_body(&w, STR("0123456789"));
    http_write_body_end(&w);
    CHECK_STR(buf_str(&out), "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"
                             "a\r\n0123456789\r\n0\r\n\r\n");
    buf_done(&out);
}

static void check_refused(str method, str target, const char *host, str name, str value)
{
    struct buf out = {0};
    struct http_writer w;

    buf_append_text(&out, "earlier");
    http_write_request_line(&w, &out, method, target);
    http_write_host(&w, host, 80);
    http_write_field(&w, name, value);
    http_write_field(&w, STR("Valid"), STR("yes"));
    CHECK_EQ(http_write_head_end(&w), ERR_INVALID);
    CHECK_STR(buf_str(&out), "earlier");
    buf_done(&out);
}

TEST(writer, refuses_what_would_add_a_line_or_change_the_framing)
{
    const str get = STR("GET"), root = STR("/"), x = STR("x");
    const str breaks[] = {STR("a\r\nB: c"), STR("a\nb"), STR("a\rb"), STR("a\0b"), STR("a\177")};
    const str names[] = {STR(""), STR("a b"), STR("a:"), STR("content-LENGTH"),
                         STR("Transfer-Encoding")};

    for (size_t i = 0; i < ARRAY_LEN(breaks); i++) {
        check_refused(breaks[i], root, "h", x, x);
        check_refused(get, breaks[i], "h", x, x);
        check_refused(get, root, "h", breaks[i], x);
        check_refused(get, root, "h", x, breaks[i]);
    }
    for (size_t i = 0; i < ARRAY_LEN(names); i++) check_refused(get, root, "h", names[i], x);
    check_refused(get, STR("/a b"), "h", x, x);
    check_refused(get, root, "h\r\nA: b", x, x);
}

TEST_MAIN(RUN(writer, writes_a_request_with_a_length),
          RUN(writer, writes_chunks_and_no_empty_one_before_the_end),
          RUN(writer, refuses_what_would_add_a_line_or_change_the_framing))
