/* The JSON gateway and GET requests over HTTP/1.1. */
#include "base/testing/test.h"
#include "server/grpc/testing/fixture.h"

static struct fixture f;

static void run(void)
{
    while (fixture_turn(&f)) continue;
}

static void send_text(const char *text)
{
    buf_append_text(&f.to_server, text);
    run();
}

static void post(const char *path, const char *fields, const char *body)
{
    buf_printf(&f.to_server, "POST %s HTTP/1.1\r\nHost: h\r\n%sContent-Length: %zu\r\n\r\n", path,
               fields, strlen(body));
    send_text(body);
}

/* Checks and drops what the client has received. */
static void expect(const char *start, const char *end)
{
    str got = buf_str(&f.to_client);
    size_t tail = size_min(got.len, strlen(end));

    if (!got.len || !str_begins(got, str_of(start)) ||
        !str_equal(str_from(got.at + got.len - tail, tail), str_of(end)))
        fail_msg("got:\n%.*s\nwanted:\n%s ... %s", STR_ARG(got), start, end);
    buf_clear(&f.to_client);
}

TEST(json, unary_calls_share_a_connection)
{
    for (size_t step = 1; step < 200; step += 13) {
        fixture_init(&f);
        f.step = step;
        post("/v3/put", "", " {\"key\": \"Zm9v\", \"other\": [1]}\n");
        expect("HTTP/1.1 200", "\r\n\r\n{\"prev_kv\":{\"key\":\"Zm9v\"}}");
        post("/v3beta/put?pretty", "", "");
        expect("HTTP/1.1 200", "\r\n\r\n{\"prev_kv\":{}}");
        CHECK_EQ(f.calls_open, 0);
        fixture_done(&f);
    }
}

TEST(json, errors_have_a_status_and_a_code)
{
    fixture_init(&f);
    post("/v3/put", "Grpc-Metadata-Fail: no \"such\"\r\n", "{}");
    expect("HTTP/1.1 404", "{\"code\":5,\"message\":\"no \\\"such\\\"\"}");
    post("/v3/put", "", "{\"key\":7}");
    expect("HTTP/1.1 400", "{\"code\":3,\"message\":\"invalid value for field \\\"key\\\"\"}");
    post("/v3/put", "", "{\"key\":");
    expect("HTTP/1.1 400", "the request ends before its message does\"}");
    post("/v3/put", "", "{}{}");
    expect("HTTP/1.1 400", "the request is not exactly one message\"}");
    post("/v3/put", "Origin: http://other.example\r\n", "{}");
    expect("HTTP/1.1 403", "are not accepted\"}");
    post("/v3/nope", "", "{}");
    expect("HTTP/1.1 404", "{\"code\":5,\"message\":\"Not Found\"}");
    post("/test.KV/Put", "Content-Type: application/grpc\r\n", "");
    expect("HTTP/1.1 415", "}");
    send_text("GET /v3/put HTTP/1.1\r\nHost: h\r\n\r\n");
    expect("HTTP/1.1 405", "}");
    CHECK_EQ(f.messages, 1);
    fixture_done(&f);
}

TEST(json, endless_message_is_refused)
{
    fixture_init(&f);
    send_text("POST /v3/put HTTP/1.1\r\nHost: h\r\nContent-Length: 99999999\r\n\r\n{\"key\":\"");
    memset(buf_reserve(&f.to_server, 5 * MIB), 'A', 5 * MIB);
    buf_extend(&f.to_server, 5 * MIB);
    run();
    expect("HTTP/1.1 429", "vs. 4194304)\"}");
    CHECK(!f.stream);
    fixture_done(&f);
}

TEST(json, a_response_made_at_the_deadline_is_sent)
{
    fixture_init(&f);
    post("/v3/lock", "Grpc-Timeout: 1S\r\n", "{}");
    f.self.now += NANOS_SEC;
    grpc_call_finish(f.latest, GRPC_UNAVAILABLE, "no leader");
    run();
    expect("HTTP/1.1 503", "no leader\"}");
    fixture_done(&f);
}

TEST(json, stream_has_a_line_for_each_message_and_no_timeout)
{
    fixture_init(&f);
    send_text("POST /v3/watch HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n"
              "10\r\n{\"version\":1}\n{\"\r\n");
    expect("HTTP/1.1 200", "{\"result\":{\"version\":\"1\"}}\n\r\n");
    send_text("c\r\nlease\":\"-2\"}\r\n0\r\n\r\n");
    expect("", "{\"result\":{\"lease\":\"-2\"}}\n\r\n");
    CHECK_EQ(f.half_closes, 1);
    f.self.now += 3600 * NANOS_SEC;
    run();
    grpc_call_finish(f.latest, GRPC_UNAVAILABLE, "gone");
    run();
    expect("", "{\"error\":{\"code\":14,\"message\":\"gone\"}}\n\r\n0\r\n\r\n");
    fixture_done(&f);
}

TEST(json, stream_has_a_chunk_for_each_message)
{
    fixture_init(&f);
    post("/v3/watch", "", "{\"version\":1}{\"version\":2}");
    expect("HTTP/1.1 200", "{\"result\":{\"version\":\"1\"}}\n\r\n"
                           "1b\r\n{\"result\":{\"version\":\"2\"}}\n\r\n");
    fixture_done(&f);
}

TEST(json, stream_waits_for_a_full_socket)
{
    Mvccpb__KeyValue kv = MVCCPB__KEY_VALUE__INIT;
    static u8 value[64 * KIB];
    size_t sent = 0;

    fixture_init(&f);
    post("/v3/watch", "", "");
    f.is_stalled = true;
    kv.value = protobuf_bytes(str_from(value, sizeof value));
    for (; grpc_call_is_writable(f.latest); sent += sizeof value) {
        grpc_call_send(f.latest, &kv.base);
        run();
        CHECK(sent < 2 * MIB);
    }
    f.is_stalled = false;
    run();
    CHECK_EQ(f.writables, 1);
    CHECK(f.to_client.len > sent / 3 * 4);
    fixture_done(&f);
}

TEST(json, waiting_call_is_cancelled_when_the_client_leaves)
{
    fixture_init(&f);
    post("/v3/lock", "", "{}");
    f.self.now += 3600 * NANOS_SEC;
    run();
    CHECK_EQ(f.calls_open, 1);
    fixture_notify(&f, ENV_ENDED);
    run();
    CHECK_EQ(f.calls_open, 0);
    CHECK(!f.stream);
    fixture_done(&f);
}

TEST(get, is_answered_under_overload)
{
    fixture_init(&f);
    fixture_is_overloaded = true;
    send_text("GET /nope HTTP/1.1\r\nHost: h\r\n\r\nGET /health?a=b HTTP/1.1\r\nHost: h\r\n\r\n");
    expect("HTTP/1.1 404", "\r\n\r\na=b");
    send_text("HEAD /health?a=b HTTP/1.1\r\nHost: h\r\n\r\n");
    expect("HTTP/1.1 200", "Content-Length: 3\r\n\r\n");
    fixture_done(&f);
}

TEST_MAIN(RUN(json, unary_calls_share_a_connection), RUN(json, errors_have_a_status_and_a_code),
          RUN(json, endless_message_is_refused), RUN(json, a_response_made_at_the_deadline_is_sent),
          RUN(json, stream_has_a_line_for_each_message_and_no_timeout),
          RUN(json, stream_has_a_chunk_for_each_message), RUN(json, stream_waits_for_a_full_socket),
          RUN(json, waiting_call_is_cancelled_when_the_client_leaves),
          RUN(get, is_answered_under_overload))
