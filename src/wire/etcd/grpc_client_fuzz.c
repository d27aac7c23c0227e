#include "wire/etcd/messages.h"
#include "wire/grpc/client.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

static u32 count_ends(struct grpc_client *c)
{
    struct grpc_client_event event;
    u32 ends = 0;

    while (grpc_client_next(c, &event)) ends += event.kind == GRPC_CLIENT_END;
    return ends;
}

/* The input is what a server sends after its SETTINGS. Each call that is not cancelled ends once. */
int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    const struct grpc_client_request request = {
        .path = "/a.B/C", .response = &etcdserverpb__watch_response__descriptor};
    struct grpc_client *c = grpc_client_new(&(struct grpc_client_config){0});
    struct buf out = {0};
    u32 ends = 0;

    grpc_client_start(c, &request);
    grpc_client_half_close(c, grpc_client_start(c, &request));
    u32 cancelled = grpc_client_start(c, &request);
    grpc_client_flush(c, &out);
    grpc_client_cancel(c, cancelled);
    err e = grpc_client_receive(c, STR("\0\0\0\4\0\0\0\0\0"));
    for (size_t at = 0; at < size && !e; at += 16) {
        e = grpc_client_receive(c, str_from(data + at, size_min(16, size - at)));
        ends += count_ends(c);
        grpc_client_flush(c, &out);
    }
    grpc_client_on_closed(c);
    assert(ends + count_ends(c) == 2);
    grpc_client_free(c);
    buf_done(&out);
    return 0;
}
