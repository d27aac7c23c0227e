/* The client of wire/grpc against the server. */
#include "base/testing/test.h"
#include "server/grpc/server_internal.h"
#include "server/grpc/testing/fixture.h"
#include "wire/grpc/client.h"

static struct fixture f;
static struct grpc_client *client;
static struct grpc_client_event event;
static u8 large[3 * MIB];

static void begin(void)
{
    fixture_init(&f);
    client = grpc_client_new(&(struct grpc_client_config){.window_bytes = 64 * KIB});
}

static void end(void)
{
    grpc_client_free(client);
    fixture_done(&f);
}

/* Moves bytes until nothing happens. */
static void run(void)
{
    do {
        CHECK_OK(grpc_client_receive(client, buf_str(&f.to_client)));
        buf_clear(&f.to_client);
        grpc_client_flush(client, &f.to_server);
    } while (fixture_turn(&f));
    if (!f.stream) grpc_client_on_closed(client);
}

static bool next(void)
{
    for (u64 sent = UINT64_MAX; sent != f.writes;) {
        sent = f.writes;
        if (grpc_client_next(client, &event)) return true;
        run();
    }
    return grpc_client_next(client, &event);
}

static void pass(nanos time)
{
    f.self.now += time;
    run();
}

static void expect_end(enum grpc_code code, const char *message)
{
    CHECK(next());
    CHECK_EQ(event.kind, GRPC_CLIENT_END);
    assert_string_equal(event.status.message, message);
    CHECK_EQ(event.status.code, code);
}

static struct grpc_client_request request_of(u32 method)
{
    return (struct grpc_client_request){.path = fixture_methods[method].path,
                                        .response = fixture_methods[method].response};
}

static u32 start(u32 method)
{
    struct grpc_client_request request = request_of(method);

    return grpc_client_start(client, &request);
}

static u32 call_encoded(struct grpc_client_request request, str message)
{
    u32 call = grpc_client_start(client, &request);

    grpc_client_send_encoded(client, call, message);
    grpc_client_half_close(client, call);
    return call;
}

static u32 put(str value)
{
    Etcdserverpb__PutRequest message = ETCDSERVERPB__PUT_REQUEST__INIT;
    struct grpc_client_request request = request_of(FIXTURE_PUT);

    message.value = protobuf_bytes(value);
    return grpc_client_call(client, &request, &message.base);
}

static void expect_put(str value)
{
    CHECK(next());
    CHECK_EQ(event.kind, GRPC_CLIENT_MESSAGE);
    const Etcdserverpb__PutResponse *response = (const void *)event.message;
    CHECK(str_equal(protobuf_str(response->prev_kv->value), value));
    expect_end(GRPC_OK, "");
}

static void check_put_works(void)
{
    put(STR("alive"));
    expect_put(STR("alive"));
}

static void send_value(u32 call, size_t bytes)
{
    Mvccpb__KeyValue kv = MVCCPB__KEY_VALUE__INIT;

    kv.value = protobuf_bytes(str_from(large, bytes));
    grpc_client_send(client, call, &kv.base);
}

TEST(unary, is_answered_however_the_bytes_are_split)
{
    for (size_t step = 1; step < 200; step += 7) {
        begin();
        f.step = step;
        check_put_works();
        CHECK_EQ(f.calls_open, 0);
        end();
    }
}

TEST(unary, carries_messages_larger_than_both_windows)
{
    begin();
    for (size_t i = 0; i < sizeof large; i++) large[i] = (u8)(i % 251);
    put(str_from(large, 2 * MIB - 4));
    expect_put(str_from(large, 2 * MIB - 4));
    end();
}

TEST(unary, answers_of_one_iteration_share_a_write)
{
    begin();
    check_put_works();
    f.writes = 0;
    for (u32 i = 0; i < 100; i++) put(STR("v"));
    run();
    CHECK_EQ(f.writes, 1);
    for (u32 i = 0; i < 100; i++) expect_put(STR("v"));
    CHECK_EQ(grpc_server_method_stats(f.server, FIXTURE_PUT)->finished[GRPC_OK], 101);
    end();
}

TEST(unary, error_text_survives_the_trailers)
{
    const struct http_field fail = {STR("fail"), STR("100% caf\xc3\xa9")};
    struct grpc_client_request request = request_of(FIXTURE_PUT);

    begin();
    request.metadata = (struct http_field_list){&fail, 1};
    call_encoded(request, STR(""));
    expect_end(GRPC_NOT_FOUND, "100% caf\xc3\xa9");
    CHECK(event.is_from_server);
    end();
}

TEST(bad_request, gets_its_error_and_the_connection_goes_on)
{
    struct grpc_client_request request = request_of(FIXTURE_PUT);

    begin();
    put(str_from(large, sizeof large));
    expect_end(GRPC_RESOURCE_EXHAUSTED,
               "grpc: received message larger than max (3145733 vs. 2097152)");
    call_encoded(request, STR("\x0a\x05k"));
    expect_end(GRPC_INTERNAL,
               "grpc: error unmarshalling request: not a valid etcdserverpb.PutRequest");
    grpc_client_half_close(client, start(FIXTURE_PUT));
    expect_end(GRPC_INTERNAL, "the request ends before its message does");
    u32 twice = start(FIXTURE_PUT);
    grpc_client_send_encoded(client, twice, STR(""));
    grpc_client_send_encoded(client, twice, STR(""));
    expect_end(GRPC_INTERNAL, "the request is not exactly one message");
    request.path = "/test.KV/Nope";
    call_encoded(request, STR(""));
    expect_end(GRPC_UNIMPLEMENTED, "unknown method Nope for service test.KV");
    request.path = "/test.Nope/Put";
    call_encoded(request, STR(""));
    expect_end(GRPC_UNIMPLEMENTED, "unknown service test.Nope");
    CHECK_EQ(f.messages, 0);
    check_put_works();
    end();
}

/* A repeated field takes one byte on the wire. */
TEST(unary, with_headers_that_expand_is_parsed_in_steps)
{
    struct grpc_client_request request = request_of(FIXTURE_PUT);
    struct http_field fields[8];
    enum { CALLS = 30 };

    begin();
    check_put_works();
    memset(large, 'x', 2 * KIB);
    for (u32 i = 0; i < ARRAY_LEN(fields); i++)
        fields[i] = (struct http_field){STR("filler"), str_from(large, 2 * KIB)};
    request.metadata = (struct http_field_list){fields, ARRAY_LEN(fields)};
    for (u32 i = 0; i < CALLS; i++) call_encoded(request, STR(""));
    grpc_client_flush(client, &f.to_server);
    CHECK(f.to_server.len < 8 * KIB);
    CHECK(fixture_turn(&f));
    CHECK(grpc_server_stats(f.server)->calls < CALLS / 2);
    u32 answered = 0;
    while (next()) answered += event.kind == GRPC_CLIENT_END && event.status.code == GRPC_OK;
    CHECK_EQ(answered, CALLS);
    end();
}

TEST(bad_request, nested_too_deeply_is_not_decoded)
{
    u8 *at = large + sizeof large, head[12];

    begin();
    for (u32 level = 0; level < 20000; level++) {
        size_t length = (size_t)(large + sizeof large - at);
        size_t bytes = (size_t)(protobuf_put_length(head, level % 2 ? 2 : 4, length) - head);
        at = memcpy(at - bytes, head, bytes);
    }
    call_encoded(request_of(FIXTURE_TXN), str_from(at, (size_t)(large + sizeof large - at)));
    expect_end(GRPC_INVALID_ARGUMENT, "the request is too complex");
    end();
}

TEST(call, ends_at_its_deadline)
{
    struct grpc_client_request request = request_of(FIXTURE_LOCK);

    begin();
    request.timeout = 3 * NANOS_SEC;
    call_encoded(request, STR(""));
    run();
    CHECK_EQ(f.latest->deadline, f.self.now + 3 * NANOS_SEC);
    pass(3 * NANOS_SEC - 1);
    CHECK_EQ(f.calls_open, 1);
    pass(1);
    CHECK_EQ(f.calls_open, 0);
    expect_end(GRPC_DEADLINE_EXCEEDED, "context deadline exceeded");
    end();
}

TEST(call, can_be_cancelled_any_number_of_times_on_a_connection)
{
    begin();
    for (u32 i = 0; i < 2500; i++) {
        u32 call = start(FIXTURE_WATCH);
        if (i % 5) run();
        grpc_client_cancel(client, call);
    }
    check_put_works();
    CHECK_EQ(f.calls, 2001);
    CHECK_EQ(f.calls_open, 0);
    end();
}

TEST(call, is_closed_when_the_connection_is_lost)
{
    begin();
    start(FIXTURE_WATCH);
    run();
    CHECK_EQ(f.calls_open, 1);
    fixture_notify(&f, ENV_CLOSED);
    CHECK_EQ(f.calls_open, 0);
    expect_end(GRPC_UNAVAILABLE, "the connection closed");
    CHECK(!event.is_from_server);
    end();
}

TEST(stream, goes_on_after_the_half_close)
{
    Mvccpb__KeyValue kv = MVCCPB__KEY_VALUE__INIT;

    begin();
    grpc_client_half_close(client, start(FIXTURE_WATCH));
    run();
    CHECK_EQ(f.half_closes, 1);
    kv.version = 7;
    grpc_call_send(f.latest, &kv.base);
    grpc_call_finish(f.latest, GRPC_ABORTED, "enough");
    CHECK(next());
    CHECK_EQ(((const Mvccpb__KeyValue *)event.message)->version, 7);
    expect_end(GRPC_ABORTED, "enough");
    end();
}

static u32 fill(struct grpc_call *call)
{
    Mvccpb__KeyValue kv = MVCCPB__KEY_VALUE__INIT;
    u32 count = 0;

    kv.value = protobuf_bytes(str_from(large, 100 * KIB));
    for (; grpc_call_is_writable(call); count++) {
        grpc_call_send(call, &kv.base);
        run();
    }
    return count;
}

TEST(stream, that_is_stalled_stops_no_other)
{
    u32 stalled[8];

    begin();
    for (u32 i = 0; i < ARRAY_LEN(stalled); i++) {
        stalled[i] = start(FIXTURE_WATCH);
        grpc_client_pause(client, stalled[i], true);
        run();
        CHECK(fill(f.latest) > 0);
    }
    CHECK(f.admission.bulkhead.room.of[ROOM_REPLIES] > 4 * MIB);
    CHECK(f.admission.bulkhead.room.of[ROOM_REPLIES] < 5 * MIB);
    check_put_works();
    CHECK_EQ(f.writables, 0);
    grpc_client_pause(client, stalled[0], false);
    u32 received = 0;
    while (next()) received++;
    CHECK_EQ(received, 11);
    CHECK_EQ(f.writables, 1);
    end();
}

TEST(stream, waits_for_a_full_socket)
{
    fixture_init(&f);
    client = grpc_client_new(&(struct grpc_client_config){.window_bytes = 8 * MIB});
    start(FIXTURE_WATCH);
    run();
    f.is_stalled = true;
    u32 sent = fill(f.latest);
    CHECK(f.stream->out.len < 600 * KIB);
    f.is_stalled = false;
    while (next()) sent--;
    CHECK_EQ(sent, 0);
    CHECK_EQ(f.writables, 1);
    end();
}

TEST(stream, that_is_paused_holds_one_window_of_input)
{
    begin();
    u32 call = start(FIXTURE_WATCH);
    run();
    grpc_call_pause(f.latest);
    for (u32 i = 0; i < 100; i++) send_value(call, 10 * KIB);
    run();
    CHECK_EQ(f.messages, 0);
    CHECK(f.admission.bulkhead.room.of[ROOM_INPUT] < 256 * KIB);
    pass(60 * NANOS_SEC);
    grpc_call_resume(f.latest);
    run();
    CHECK_EQ(f.messages, 100);
    end();
}

TEST(overload, delays_calls_but_not_cancellation)
{
    begin();
    fixture_is_overloaded = true;
    u32 cancelled = put(STR("first"));
    put(STR("second"));
    run();
    grpc_client_cancel(client, cancelled);
    run();
    CHECK_EQ(f.calls, 0);
    CHECK_EQ(grpc_server_stats(f.server)->finished[GRPC_CANCELLED], 1);
    fixture_is_overloaded = false;
    pass(10 * NANOS_MS);
    expect_put(STR("second"));
    CHECK_EQ(f.calls, 1);
    end();
}

TEST(overload, refuses_input_beyond_the_memory_budget)
{
    u32 refused = 0;

    begin();
    fixture_is_overloaded = true;
    for (u32 i = 0; i < 20; i++) put(str_from(large, MIB));
    for (; next(); refused++) CHECK_EQ(event.status.code, GRPC_RESOURCE_EXHAUSTED);
    CHECK(refused > 0 && refused < 20);
    CHECK_EQ(f.admission.reached[LIMIT_MEMORY_LARGE_REQUESTS], refused);
    CHECK(f.admission.bulkhead.room.bytes <= FIXTURE_BUDGET);
    end();
}

TEST(overload, takes_the_memory_of_an_upload_that_stopped)
{
    begin();
    check_put_works();
    put(str_from(large, MIB));
    grpc_client_flush(client, &f.to_server);
    while (fixture_turn(&f)) continue;
    CHECK(f.admission.bulkhead.room.of[ROOM_INPUT] > 0);
    f.self.now += 20 * NANOS_SEC;
    while (fixture_turn(&f)) continue;
    CHECK_EQ(f.admission.bulkhead.room.of[ROOM_INPUT], 0);
    expect_end(GRPC_RESOURCE_EXHAUSTED, "too many requests");
    end();
}

TEST(overload, evicts_a_slow_upload_only_after_a_step_has_taken_long)
{
    begin();
    check_put_works();
    put(str_from(large, MIB));
    grpc_client_flush(client, &f.to_server);
    while (fixture_turn(&f)) continue;
    CHECK(!grpc_evict_slow_upload(f.server, NULL));
    f.self.now += NANOS_SEC;
    room_change(&f.admission.bulkhead.room, ROOM_TRANSACTIONS, 0, FIXTURE_BUDGET);
    put(STR("needs the memory"));
    grpc_client_flush(client, &f.to_server);
    while (fixture_turn(&f)) continue;
    CHECK_EQ(f.admission.bulkhead.room.of[ROOM_INPUT], 0);
    CHECK_EQ(f.admission.reached[LIMIT_MEMORY_LARGE_REQUESTS], 1);
    room_change(&f.admission.bulkhead.room, ROOM_TRANSACTIONS, FIXTURE_BUDGET, 0);
    end();
}

TEST(overload, sheds_waiting_calls_only_beside_another_keyspace)
{
    begin();
    struct share *other = share_hold(&f.admission.bulkhead, CORE_KEYSPACE_DEFAULT + 1);
    fixture_is_overloaded = true;
    for (u32 i = 0; i < 3; i++) put(STR("shed"));
    for (u32 i = 0; i < 60; i++) pass(50 * NANOS_MS);
    CHECK(!next());
    for (u32 i = 0; i < 60; i++) {
        bulkhead_note_work(&f.admission.bulkhead, other);
        pass(50 * NANOS_MS);
    }
    for (u32 i = 0; i < 3; i++) expect_end(GRPC_RESOURCE_EXHAUSTED, "too many requests");
    CHECK(f.admission.reached[LIMIT_KEYSPACE_SHARE] >= 3);
    CHECK_EQ(f.calls, 0);
    fixture_is_overloaded = false;
    check_put_works();
    share_release(other);
    end();
}

/* Opens a stream that the client does not read, with this much unsent. */
static void stall_with(size_t bytes)
{
    Mvccpb__KeyValue kv = MVCCPB__KEY_VALUE__INIT;

    grpc_client_pause(client, start(FIXTURE_WATCH), true);
    run();
    kv.value = protobuf_bytes(str_from(large, MIB));
    for (size_t sent = 0; sent < bytes; sent += MIB) grpc_call_send(f.latest, &kv.base);
    run();
    for (u32 i = 0; i < 30 && f.stream; i++) {
        f.self.now += 100 * NANOS_MS;
        admission_turn(&f.admission);
        run();
    }
}

static void check_evicted(void)
{
    CHECK(!f.stream);
    CHECK_EQ(f.calls_open, 0);
    CHECK_EQ(f.admission.reached[LIMIT_MEMORY_REPLIES], 1);
    CHECK_EQ(f.admission.bulkhead.room.bytes, 0);
}

TEST(overload, evicts_a_stalled_reader_once_a_request_lacks_memory)
{
    begin();
    stall_with(FIXTURE_BUDGET + MIB);
    check_put_works();
    put(str_from(large, MIB));
    expect_end(GRPC_RESOURCE_EXHAUSTED, "too many requests");
    for (u32 i = 0; i < 15 && f.stream; i++) pass(100 * NANOS_MS);
    check_evicted();
    end();
}

TEST(overload, evicts_a_reader_with_twice_the_budget_at_once)
{
    begin();
    stall_with(2 * FIXTURE_BUDGET + MIB);
    check_evicted();
    end();
}

TEST(connection, beyond_the_limit_learns_the_name_of_the_limit)
{
    begin();
    admission_set_count_max(&f.admission, 0);
    fixture_connect(&f);
    put(STR("v"));
    expect_end(GRPC_UNAVAILABLE, "too many connections (limit client.connections)");
    pass(2 * NANOS_SEC);
    CHECK(!f.stream);
    end();
}

TEST(connection, stays_while_it_answers_pings)
{
    begin();
    check_put_works();
    pass(7200 * NANOS_SEC);
    pass(30 * NANOS_SEC);
    CHECK(f.stream);
    f.is_stalled = true;
    pass(7200 * NANOS_SEC);
    pass(20 * NANOS_SEC);
    CHECK(!f.stream);
    CHECK_EQ(grpc_server_stats(f.server)->timed_out, 1);
    end();
}

TEST(connection, that_is_silent_or_breaks_the_protocol_is_closed)
{
    begin();
    f.self.now += 20 * NANOS_SEC;
    while (fixture_turn(&f)) continue;
    CHECK(!f.stream);
    fixture_connect(&f);
    check_put_works();
    buf_append_str(&f.to_server, STR("\0\0\1\6\0\0\0\0\0x")); /* a PING of one byte */
    run();
    CHECK(!f.stream);
    CHECK_EQ(grpc_server_stats(f.server)->protocol_errors, 1);
    end();
}

TEST(connection, closes_after_its_last_call_when_the_server_stops)
{
    begin();
    start(FIXTURE_WATCH);
    run();
    grpc_server_stop(f.server);
    run();
    CHECK(f.stream);
    CHECK(!grpc_client_is_usable(client));
    grpc_call_finish(f.latest, GRPC_UNAVAILABLE, "stopped");
    expect_end(GRPC_UNAVAILABLE, "stopped");
    CHECK(!f.stream);
    end();
}

TEST_MAIN(RUN(unary, is_answered_however_the_bytes_are_split),
          RUN(unary, carries_messages_larger_than_both_windows),
          RUN(unary, answers_of_one_iteration_share_a_write),
          RUN(unary, error_text_survives_the_trailers),
          RUN(bad_request, gets_its_error_and_the_connection_goes_on),
          RUN(unary, with_headers_that_expand_is_parsed_in_steps),
          RUN(bad_request, nested_too_deeply_is_not_decoded), RUN(call, ends_at_its_deadline),
          RUN(call, can_be_cancelled_any_number_of_times_on_a_connection),
          RUN(call, is_closed_when_the_connection_is_lost),
          RUN(stream, goes_on_after_the_half_close), RUN(stream, that_is_stalled_stops_no_other),
          RUN(stream, waits_for_a_full_socket),
          RUN(stream, that_is_paused_holds_one_window_of_input),
          RUN(overload, delays_calls_but_not_cancellation),
          RUN(overload, refuses_input_beyond_the_memory_budget),
          RUN(overload, takes_the_memory_of_an_upload_that_stopped),
          RUN(overload, evicts_a_slow_upload_only_after_a_step_has_taken_long),
          RUN(overload, sheds_waiting_calls_only_beside_another_keyspace),
          RUN(overload, evicts_a_stalled_reader_once_a_request_lacks_memory),
          RUN(overload, evicts_a_reader_with_twice_the_budget_at_once),
          RUN(connection, beyond_the_limit_learns_the_name_of_the_limit),
          RUN(connection, stays_while_it_answers_pings),
          RUN(connection, that_is_silent_or_breaks_the_protocol_is_closed),
          RUN(connection, closes_after_its_last_call_when_the_server_stops))
