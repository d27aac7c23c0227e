/* From a connection's input to calls: framing, limits, and when a request may start.
 *
 *     frame := bytes:i32 | api_key:i16 | api_version:i16 | the rest of the request
 *
 * The first eight bytes decide whether a frame is refused, so no memory is spent on such a frame.
 * The protocol has no error for it: the connection closes after its earlier responses. */
#include "frontend/kafka/listener.h"

#define HEAD_BYTES             (KAFKA_FRAME_PREFIX_BYTES + 4)
#define FRAME_BYTES_MIN        10u /* a header without a client id */
#define BEFORE_LOGIN_BYTES_MAX (32 * KIB)
#define REQUEST_ROOM_BYTES     MIB /* a request may exceed --value-max by this much */
#define WAIT_INTERVAL          (10 * NANOS_MS)

static struct kafka_conn *conn_of(const struct admission_conn *admission)
{
    return CONTAINER_OF(admission, struct kafka_conn, admission);
}

static void refuse(struct kafka_conn *c)
{
    c->frontend->stats.malformed++;
    kafka_conn_drain(c);
}

/* ---- the head of a frame ---- */

static bool has_valid_size(struct kafka_conn *c, u32 bytes)
{
    struct kafka_frontend *f = c->frontend;
    size_t most = f->self->config.value_bytes_max + REQUEST_ROOM_BYTES;

    if (bytes <= most && (bytes >= FRAME_BYTES_MIN || c->bare_sasl)) return true;
    if (bytes > most) {
        admission_count_limit(f->admission.admission, LIMIT_CLIENT_REQUEST);
        kafka_conn_warn(c, "a request of %u bytes exceeds %zu (--value-max plus 1MB)", bytes, most);
    } else {
        kafka_conn_warn(c, "a request of %u bytes has no header", bytes);
    }
    refuse(c);
    return false;
}

static const struct kafka_handler *find_handler(struct kafka_conn *c, const u8 *head)
{
    i16 key = (i16)get_u16be(head + KAFKA_FRAME_PREFIX_BYTES);
    i16 version = (i16)get_u16be(head + KAFKA_FRAME_PREFIX_BYTES + 2);
    const struct kafka_handler *h = key >= 0 && key < KAFKA_API_KEYS ? c->frontend->handlers[key]
                                                                     : NULL;

    if (h && version >= h->version_min && version <= h->version_max) return h;
    if (key == KAFKA_API_API_VERSIONS) return &kafka_unknown_version_handler;
    if (h)
        kafka_conn_warn(c, "version %d of %s is not supported", version,
                        kafka_schema_of(key)->name);
    else
        kafka_conn_warn(c, "API key %d is not supported", key);
    refuse(c);
    return NULL;
}

/* ---- may the request start? ---- */

static bool passes_guard(struct kafka_conn *c, const struct kafka_handler *handler, u32 bytes)
{
    struct kafka_frontend *f = c->frontend;
    enum kafka_verdict verdict = kafka_map(f) ? f->guard->admit(c, c->bare_sasl ? NULL : handler)
                                              : KAFKA_WAIT;

    if (verdict == KAFKA_WAIT) kafka_conn_pause(c, f->self->now + WAIT_INTERVAL);
    if (verdict == KAFKA_CLOSE) kafka_conn_drain(c);
    if (verdict != KAFKA_PASS) return false;
    if (c->is_logged_in || bytes <= BEFORE_LOGIN_BYTES_MAX) return true;
    kafka_conn_warn(c, "a request of %u bytes before the login exceeds 32KB", bytes);
    refuse(c);
    return false;
}

static bool has_room(struct kafka_conn *c, const struct kafka_handler *handler)
{
    u64 full = c->full_partition;

    c->full_partition = 0;
    if (!full || handler->key != KAFKA_API_PRODUCE || admission_is_shed(&c->admission))
        return admission_check(&c->admission, &c->backlog) == LIMIT_NONE;
    admission_wait_for_partition(&c->admission, full, GATEWAY_WRITE);
    return false;
}

/* True: the input has so many bytes.
 *
 * librdkafka writes a request over TLS in several pieces. With Nagle's algorithm, the second waits
 * for the ACK of the first, which the kernel would delay by 40 ms in the hope of a response. */
static bool has_input(struct kafka_conn *c, size_t bytes)
{
    if (c->stream.in.len >= bytes) return true;
    c->is_receiving = c->stream.wants_ack = true;
    if (!c->has_input_ended && bytes > c->stream.in.limit)
        admission_request_input(&c->admission, bytes);
    kafka_conn_touch(c);
    return false;
}

/* A response pauses only its own connection. So the first Produce request of a connection waits
 * for the client's debt, or a new connection would escape the quota. It waits once: otherwise the
 * client's other connections could keep it waiting. */
static bool is_within_quota(struct kafka_conn *c, const struct kafka_handler *handler, u32 bytes)
{
    struct kafka_frontend *f = c->frontend;
    size_t id_at = KAFKA_FRAME_PREFIX_BYTES + FRAME_BYTES_MIN;

    if (c->has_produced || handler->key != KAFKA_API_PRODUCE) return true;
    if (!has_input(c, id_at)) return false;
    i16 declared = (i16)get_u16be(buf_bytes(&c->stream.in) + id_at - sizeof(i16));
    size_t id_bytes = size_min(declared > 0 ? (size_t)declared : 0, bytes - FRAME_BYTES_MIN);
    if (!has_input(c, id_at + id_bytes)) return false;

    nanos debt = f->guard->produce_debt(c, str_from(buf_bytes(&c->stream.in) + id_at, id_bytes));
    c->has_produced = true;
    if (!debt) return true;
    f->stats.throttled++;
    kafka_conn_pause(c, f->self->now + debt);
    return false;
}

/* ---- requests ---- */

void kafka_refuse_undecodable(struct kafka_conn *c, const struct kafka_handler *handler, err e)
{
    kafka_conn_warn(c, "cannot decode a %s request: %s", kafka_schema_of(handler->key)->name,
                    err_text(e));
    refuse(c);
}

str kafka_next_frame(const struct kafka_conn *c)
{
    const u8 *head = buf_bytes(&c->stream.in);

    return str_from(head + KAFKA_FRAME_PREFIX_BYTES, get_u32be(head));
}

void kafka_consume_frame(struct kafka_conn *c)
{
    size_t bytes = KAFKA_FRAME_PREFIX_BYTES + kafka_next_frame(c).len;

    admission_consume(&c->admission, bytes);
    if (admission_has_large_input(&c->admission)) admission_release_input(&c->admission);
    c->frontend->stats.bytes_in += bytes;
    kafka_conn_touch(c); /* the flush resumes reading */
}

static u32 start(struct kafka_conn *c, const struct kafka_handler *handler, size_t bytes)
{
    u32 cost = admission_begin_request(&c->admission, bytes);
    err e = kafka_call_start(c, handler);

    if (e) kafka_refuse_undecodable(c, handler, e);
    if (!e && c->is_logged_in) admission_establish(&c->admission);
    if (c->has_input_ended) kafka_conn_cancel_waits(c);
    return cost;
}

/* Returns the cost of the request, or 0 if none can start now. */
static u32 start_next(struct kafka_conn *c)
{
    if (c->is_draining || !list_is_empty(&c->paused) || !c->stream.in.len) return 0;
    if (c->running && !c->pipelined) return 0;
    if (!has_input(c, KAFKA_FRAME_PREFIX_BYTES)) return 0;
    const u8 *head = buf_bytes(&c->stream.in);
    u32 bytes = get_u32be(head);
    if (!has_valid_size(c, bytes) || (!c->bare_sasl && !has_input(c, HEAD_BYTES))) return 0;

    const struct kafka_handler *handler = c->bare_sasl ? c->bare_sasl : find_handler(c, head);
    if (!handler || (c->running && handler != c->pipelined)) return 0;
    if (!passes_guard(c, handler, bytes) || !is_within_quota(c, handler, bytes)) return 0;
    if (!has_room(c, handler)) return 0;
    if (!has_input(c, KAFKA_FRAME_PREFIX_BYTES + (size_t)bytes)) return 0;
    return start(c, handler, KAFKA_FRAME_PREFIX_BYTES + (size_t)bytes);
}

static u32 serve(struct admission_conn *admission, u32 max)
{
    struct kafka_conn *c = conn_of(admission);
    u32 cost = 0;

    c->is_receiving = false;
    for (u32 one; cost < max && (one = start_next(c));) cost += one;
    return cost;
}

/* ---- what admission control asks ---- */

static bool before_requests(struct admission_frontend *admission)
{
    struct kafka_frontend *f = CONTAINER_OF(admission, struct kafka_frontend, admission);

    kafka_conns_turn(f);
    return !list_is_empty(&f->awaiting_memory);
}

static void input_granted(struct admission_conn *admission)
{
    kafka_conn_touch(conn_of(admission));
}

static struct admission_progress progress(const struct admission_conn *admission)
{
    const struct kafka_conn *c = conn_of(admission);

    return (struct admission_progress){.held_bytes = c->backlog.reply_bytes,
                                       .written_bytes = c->written_bytes,
                                       .is_receiving = c->is_receiving && !c->is_draining};
}

static void evict_request(struct admission_conn *admission, struct admission_refusal why)
{
    struct kafka_conn *c = conn_of(admission);

    admission_count_limit(admission->admission, why.limit);
    kafka_conn_warn(c, "it stalled inside a large request while other clients wait for memory");
    kafka_conn_drain(c);
    admission_consume(admission, c->stream.in.len);
    buf_shrink(&c->stream.in);
    admission_release_input(admission);
}

static void evict_reader(struct admission_conn *admission)
{
    struct kafka_conn *c = conn_of(admission);

    kafka_conn_warn(c, "it does not read its responses while other clients wait for memory");
    kafka_conn_abort(c);
}

const struct admission_ops kafka_admission_ops = {.before_requests = before_requests,
                                                  .serve = serve,
                                                  .input_granted = input_granted,
                                                  .progress = progress,
                                                  .evict_request = evict_request,
                                                  .evict_reader = evict_reader};
