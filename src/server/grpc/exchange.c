/* The life of an exchange. It is freed when the HTTP layer is done with it and the handler has had
 * on_close, in either order. */
#include "server/grpc/server_internal.h"

#define SPARES_MAX         1024u
#define SPARE_BUFFER_BYTES (2 * KIB)

static struct buf recycled(struct buf b)
{
    buf_recycle(&b, SPARE_BUFFER_BYTES);
    return b;
}

struct grpc_exchange *exchange_open(struct grpc_conn *c)
{
    struct grpc_server *s = c->server;
    struct grpc_exchange *x;

    if (s->spare_count) {
        x = CONTAINER_OF(s->spare.prev, struct grpc_exchange, link);
        list_remove(&x->link);
        s->spare_count--;
    } else {
        x = mem_zalloc(sizeof *x);
    }
    x->conn = c;
    x->deadline = NANOS_NEVER;
    list_push(&c->exchanges, &x->link);
    list_init(&x->ready);
    list_init(&x->writable);
    list_init(&x->ended);
    list_init(&x->input.upload);
    return x;
}

static void destroy(struct grpc_exchange *x)
{
    buf_done(&x->output.bytes);
    buf_done(&x->head.target);
    buf_done(&x->head.fields);
    buf_done(&x->input.bytes);
    mem_free(x);
}

static void release(struct grpc_exchange *x)
{
    struct grpc_server *s = x->conn->server;

    exchange_release_input(x);
    list_remove(&x->link);
    buf_done(&x->output.text);
    if (s->spare_count == SPARES_MAX) {
        destroy(x);
        return;
    }
    struct buf out = recycled(x->output.bytes), in = recycled(x->input.bytes);
    struct buf target = recycled(x->head.target), fields = recycled(x->head.fields);
    *x = (struct grpc_exchange){
        .output.bytes = out, .head = {.target = target, .fields = fields}, .input.bytes = in};
    list_push(&s->spare, &x->link);
    s->spare_count++;
}

void exchange_free_spares(struct grpc_server *s)
{
    LIST_EACH_SAFE(at, &s->spare) destroy(CONTAINER_OF(at, struct grpc_exchange, link));
}

void exchange_mark_finished(struct grpc_exchange *x, enum grpc_code code)
{
    struct grpc_server *s = x->conn->server;

    assert(!x->is_finished);
    x->is_finished = true;
    exchange_drop_input(x);
    list_remove(&x->writable);
    if (x->call) x->call->code = code;
    if (x->call) list_push(&s->ended, &x->ended);
    if (!x->method) return;
    s->stats.calls_open--;
    s->stats.finished[code]++;
    exchange_stats(x)->finished[code]++;
}

void exchange_detach(struct grpc_exchange *x)
{
    if (x->is_detached) return;
    x->is_detached = true;
    if (!x->is_finished) exchange_mark_finished(x, GRPC_CANCELLED);
    x->conn->output_bytes -= exchange_unsent(x);
    x->output.handed = 0;
    buf_clear(&x->output.bytes);
    if (!x->call) release(x);
}

void exchange_close_ended(struct grpc_server *s)
{
    struct list *at;

    while ((at = list_first(&s->ended))) {
        struct grpc_exchange *x = CONTAINER_OF(at, struct grpc_exchange, ended);
        struct grpc_call *call = x->call;
        assert(call);
        list_remove(at);
        x->call = NULL;
        call->exchange = NULL;
        call->conn = NULL;
        s->config.handler->on_close(call);
        if (x->is_detached) release(x);
    }
}
