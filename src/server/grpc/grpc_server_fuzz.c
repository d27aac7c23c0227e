#include "server/grpc/testing/fixture.h"
#include "wire/grpc/http2.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

static void append_frame(struct buf *out, u8 type, u8 flags, u8 stream, str payload)
{
    const u8 head[] = {0, 0, (u8)payload.len, type, flags, 0, 0, 0, stream};

    buf_append(out, head, sizeof head);
    buf_append_str(out, payload);
}

/* HEADERS in HPACK without Huffman coding: POST, http, the path, an authority, the content type. */
static void append_request(struct buf *out, u8 stream, u8 choice)
{
    const struct grpc_method *method = &fixture_methods[choice % ARRAY_LEN(fixture_methods)];
    const char *path = choice & 4 ? method->json_paths[0] : method->path;
    struct buf block = {0};

    buf_printf(&block, "\x83\x86\x04%c%s\x01\x01h", (int)strlen(path), path);
    if (!(choice & 4))
        buf_append_str(&block, STR("\x0f\x10\x10"
                                   "application/grpc"));
    if (choice & 8)
        buf_append_str(&block, STR("\0\x0cgrpc-timeout\x02"
                                   "2S"));
    append_frame(out, 1, choice & 16 ? 5 : 4, stream, buf_str(&block));
    buf_done(&block);
}

/* Random bytes are rarely valid frames, so the input is a sequence of steps. */
static void step(struct fixture *f, struct reader *input, u8 *last_stream)
{
    u8 kind = reader_u8(input), choice = reader_u8(input);
    u8 stream = (u8)(*last_stream - 2 * (kind >> 6));

    switch (kind % 12) {
    case 0:
    case 1: append_request(&f->to_server, *last_stream += 2, choice); break;
    case 2:
    case 3: append_frame(&f->to_server, 0, kind & 1, stream, reader_str(input, choice % 32)); break;
    case 4: append_frame(&f->to_server, 0, choice & 1, stream, STR("\0\0\0\0\3\x0a\1k")); break;
    case 5: append_frame(&f->to_server, 3, 0, stream, STR("\0\0\0\x08")); break;
    case 6: buf_append_str(&f->to_server, reader_str(input, choice)); break;
    case 7: f->self.now += choice * NANOS_SEC / 8; break;
    case 8:
        f->is_stalled = choice & 1;
        fixture_is_overloaded = choice & 2;
        if (choice == 255) grpc_server_stop(f->server);
        break;
    case 9:
        if (f->latest) (choice & 1 ? grpc_call_pause : grpc_call_resume)(f->latest);
        if (f->latest && choice & 2) grpc_call_finish(f->latest, GRPC_ABORTED, "aborted");
        break;
    default:
        while (fixture_turn(f)) continue;
    }
}

/* Whatever a client does, each call is closed once and all counted memory comes back. */
int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    static const char *const starts[] = {
        "",
        "POST /v3/watch HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n",
        "POST /v3/watch HTTP/1.1\r\nHost: h\r\nContent-Length: 40\r\n\r\n",
        "POST /v3/put HTTP/1.1\r\nHost: h\r\nContent-Length: 16\r\n\r\n",
    };
    struct reader input = reader_of(str_from(data, size));
    u8 mode = reader_u8(&input), last_stream = UINT8_MAX;
    struct fixture f;

    fixture_init(&f);
    if (mode & 8) f.step = 3;
    if (mode & 4) {
        buf_append_text(&f.to_server, starts[mode & 3]);
    } else {
        buf_append_str(&f.to_server, STR(HTTP2_PREFACE));
        append_frame(&f.to_server, 4, 0, 0, mode & 1 ? STR("\0\4\0\0\0\2") : STR(""));
    }
    while (!input.bad && reader_left(&input)) step(&f, &input, &last_stream);
    while (fixture_turn(&f)) continue;
    if (f.stream && mode & 16) fixture_notify(&f, ENV_ENDED);
    while (fixture_turn(&f)) continue;
    fixture_done(&f);
    return 0;
}
