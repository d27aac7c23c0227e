#include "wire/proxy_protocol/header.h"

#include "base/testing/test.h"

#define SIGNATURE "\r\n\r\n\0\r\nQUIT\n"
#define ADDRESSES "\x0a\x01\x02\x03\x0a\0\0\x01\x30\x39\x18\xeb"

static enum proxy_header_status status_of(str input) { return proxy_header_parse(input).status; }

TEST(header, names_the_client_and_its_options_are_skipped)
{
    str input = STR(SIGNATURE "\x21\x11\0\x10" ADDRESSES "\x04\0\x01\0PING\r\n");
    struct proxy_header h = proxy_header_parse(input);
    char text[IP_TEXT_BYTES];

    CHECK_EQ(h.status, PROXY_HEADER_CLIENT);
    CHECK_EQ(h.bytes, 32);
    ip_endpoint_print(&h.source, text, sizeof text);
    assert_string_equal(text, "10.1.2.3:12345");
    for (size_t len = 0; len < h.bytes; len++)
        CHECK_EQ(status_of(str_from(input.at, len)),
                 len < 12 ? PROXY_HEADER_UNDECIDED : PROXY_HEADER_INCOMPLETE);
}

TEST(header, is_written_in_the_family_that_holds_both_addresses)
{
    struct ip_endpoint source = {.port = 12345}, destination = {.port = 6379};
    struct buf out = {0};
    char text[IP_TEXT_BYTES];

    CHECK(ip_parse(STR("10.1.2.3"), source.address));
    CHECK(ip_parse(STR("10.0.0.1"), destination.address));
    proxy_header_write(&source, &destination, &out);
    CHECK_STR(buf_str(&out), SIGNATURE "\x21\x11\0\x0c" ADDRESSES);

    buf_clear(&out);
    CHECK(ip_parse(STR("2001:db8::7"), source.address));
    proxy_header_write(&source, &destination, &out);
    struct proxy_header h = proxy_header_parse(buf_str(&out));
    ip_endpoint_print(&h.source, text, sizeof text);
    assert_string_equal(text, "[2001:db8::7]:12345");
    buf_done(&out);
}

TEST(header, one_that_would_leave_the_client_unnamed_is_invalid)
{
    CHECK_EQ(status_of(STR(SIGNATURE "\x21\0\0\0")), PROXY_HEADER_INVALID);
    CHECK_EQ(status_of(STR(SIGNATURE "\x21\x12\0\x0c" ADDRESSES)), PROXY_HEADER_INVALID);
    CHECK_EQ(status_of(STR(SIGNATURE "\x21\x21\0\x0c" ADDRESSES)), PROXY_HEADER_INVALID);
    CHECK_EQ(status_of(STR(SIGNATURE "\x31\x11\0\x0c" ADDRESSES)), PROXY_HEADER_INVALID);
    CHECK_EQ(status_of(STR(SIGNATURE "\x21\x11\xff\xff")), PROXY_HEADER_INVALID);
    CHECK_EQ(status_of(STR("PROXY TCP4 10.1.2.3 10.0.0.1 1 2\r\n")), PROXY_HEADER_INVALID);
    CHECK_EQ(status_of(STR(SIGNATURE "\x20\0\0\0")), PROXY_HEADER_LOCAL);
    CHECK_EQ(status_of(STR("\r\nPING\r\n")), PROXY_HEADER_ABSENT);
}

TEST_MAIN(RUN(header, names_the_client_and_its_options_are_skipped),
          RUN(header, is_written_in_the_family_that_holds_both_addresses),
          RUN(header, one_that_would_leave_the_client_unnamed_is_invalid))
