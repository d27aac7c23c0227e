/* A member's side of message.h. Each request, and each fragment that arrives, has a coroutine. */
#include "server/objects/objects_internal.h"
#include "runtime/env/owners.h"

#define REQUEST_BYTES (32 * KIB)       /* counted for each request: its stack */
#define PIECE_WAIT    (60 * NANOS_SEC) /* a writer ends each chunk within 30 s */
#define ARRIVING_MIN  64

struct served {
    struct chunk_caller from;
    struct chunk_request request; /* its data is `piece` */
    struct member *member;
    size_t counted_bytes;

    /* Of a fragment that arrives. `from` and `request` are those of its latest piece. */
    struct coroutine *co;
    struct list link;
    struct buf piece;
    bool has_piece, is_aborted;
};

static void count_memory(struct objects *o, struct served *s, size_t bytes)
{
    o->serving_bytes += bytes - s->counted_bytes;
    s->counted_bytes = bytes;
}

static void free_served(struct objects *o, struct served *s)
{
    count_memory(o, s, 0);
    buf_done(&s->piece);
    mem_free(s);
}

/* ---- Spans ---- */

static struct trace_span begin_span(struct coroutine *co, const struct served *s,
                                    const struct trace_context *parent, const char *name)
{
    const struct self *self = objects_of(co)->self;

    if (!trace_is_set(parent)) return (struct trace_span){0};
    struct trace_span span = trace_span_begin(parent, name, self->config.self, s->from.number,
                                              env_mono(self->env));
    span.group = s->request.group;
    return span;
}

static void end_span(struct coroutine *co, struct trace_span *span, enum chunk_status status,
                     u64 bytes)
{
    static const char *const errors[CHUNK_PENDING + 1] = {
        [CHUNK_MISSING] = "MISSING",  [CHUNK_DAMAGED] = "DAMAGED", [CHUNK_STALE] = "STALE",
        [CHUNK_FULL] = "DISKFULL",    [CHUNK_BUSY] = "BUSY",       [CHUNK_FAILED] = "FAILED",
        [CHUNK_READ_ERROR] = "FAILED"};
    const struct objects *o = objects_of(co);

    if (!span->name || coroutine_is_cancelled(co)) return;
    span->ended = env_mono(o->self->env);
    span->error = errors[status];
    span->bytes = bytes;
    o->node.span(o->node.context, span);
}

/* ---- Writes ---- */

static void take_piece(struct served *s, struct chunk_caller from, const struct chunk_request *r)
{
    s->from = from;
    s->request = *r;
    s->request.data = (str){0};
    buf_clear(&s->piece);
    buf_append_str(&s->piece, r->data);
    s->has_piece = true;
}

/* The write is listed in its member already, so a fenced list that comes after this check waits. */
static enum chunk_status admit_write(struct coroutine *co, struct served *s)
{
    enum chunk_status status = member_open(co, s->member);

    if (status) return status;
    if (s->request.epoch < s->member->state.fence && !MUTANT(chunk_written_behind_fence))
        return CHUNK_STALE;
    return s->member->state.fragments < CHUNK_DIR_FRAGMENTS_MAX ? CHUNK_OK : CHUNK_FULL;
}

static bool await_piece(struct coroutine *co, struct served *s)
{
    nanos until = coroutine_now(co) + PIECE_WAIT;

    while (!s->has_piece && !s->is_aborted && coroutine_wait(co, until)) continue;
    return s->has_piece && !s->is_aborted;
}

/* Only the last piece waits until the file is durable, so only that piece has a span. */
static enum chunk_status write_piece(struct coroutine *co, struct served *s,
                                     struct member_write *write, const struct trace_span *whole)
{
    struct trace_context parent = {0};

    if (s->request.offset != write->file.bytes) return CHUNK_FAILED;
    if (s->request.is_last) parent = trace_span_context(whole);
    struct trace_span span = begin_span(co, s, &parent, "disk write");
    enum chunk_status status = member_write(co, write, buf_str(&s->piece), s->request.is_last);
    end_span(co, &span, status, s->piece.len);
    return status;
}

static void receive_fragment(struct coroutine *co, void *context)
{
    struct objects *o = objects_of(co);
    struct served *s = context;
    struct member_write write = {.member = s->member, .id = s->request.id};
    struct trace_span span = begin_span(co, s, &s->request.trace, "fragment write");
    enum chunk_status status = admit_write(co, s);
    bool is_whole = false;

    if (status && !coroutine_is_cancelled(co)) chunk_reply(o, s->from, status, NULL);
    while (!status && !is_whole && await_piece(co, s)) {
        is_whole = s->request.is_last;
        status = write_piece(co, s, &write, &span);
        s->has_piece = false;
        buf_done(&s->piece); /* the next piece may be 30 s away */
        count_memory(o, s, REQUEST_BYTES);
        if (!coroutine_is_cancelled(co)) chunk_reply(o, s->from, status, NULL);
    }
    end_span(co, &span, status || is_whole ? status : CHUNK_FAILED, write.file.bytes);
    list_remove(&s->link);
    member_write_done(co, &write);
    o->arriving.count--;
    /* The writer has stopped waiting for this member, so the lists of the group may differ. */
    if (s->is_aborted) upkeep_schedule(o, s->member, NANOS_SEC);
    free_served(o, s);
}

static struct served *find_write(struct member *m, const struct chunk_id *id)
{
    LIST_EACH(at, &m->writes)
    {
        struct served *s = CONTAINER_OF(at, struct served, link);
        if (!chunk_id_compare(&s->request.id, id)) return s;
    }
    return NULL;
}

static void abort_write(struct served *s)
{
    s->is_aborted = true;
    coroutine_wake(s->co);
}

void serve_on_lost(struct objects *o, node_id peer)
{
    LIST_EACH(member, &o->members.all)
    {
        LIST_EACH(at, &CONTAINER_OF(member, struct member, link)->writes)
        {
            struct served *s = CONTAINER_OF(at, struct served, link);
            if (s->from.node == peer) abort_write(s);
        }
    }
}

/* ---- Other requests ---- */

static enum chunk_status list(struct coroutine *co, struct served *s, struct buf *out)
{
    struct member *m = s->member;
    enum chunk_status status = member_open(co, m);

    if (!status && m->state.fence == CHUNK_FENCE_RETIRED) return CHUNK_STALE;
    if (!status && s->request.epoch) {
        status = member_raise_fence(co, m, s->request.epoch);
        if (!status && !list_is_empty(&m->writes) && !MUTANT(chunks_listed_before_writes_end))
            return CHUNK_BUSY;
    }
    return status ? status : member_list(co, m, &s->request.id, out);
}

static enum chunk_status carry_out(struct coroutine *co, struct served *s, struct buf *out)
{
    const struct chunk_request *r = &s->request;
    enum chunk_status status;

    switch (r->op) {
    case CHUNK_READ: return member_read(co, s->member, r, out);
    case CHUNK_FOOTER: return member_read_footer(co, s->member, &r->id, out);
    case CHUNK_VERIFY: return member_verify(co, s->member, &r->id, 0, out);
    case CHUNK_LIST: return list(co, s, out);
    default:
        status = member_open(co, s->member);
        return status ? status : member_delete(co, s->member, &r->id);
    }
}

static void answer_request(struct coroutine *co, void *context)
{
    struct objects *o = objects_of(co);
    struct served *s = context;
    struct buf out = {0};
    struct trace_span span = begin_span(co, s, &s->request.trace,
                                        s->request.op == CHUNK_DELETE ? "fragment delete"
                                                                      : "fragment read");
    enum chunk_status status = carry_out(co, s, &out);

    end_span(co, &span, status, out.len);
    if (chunk_needs_rebuild(status) && s->request.op != CHUNK_LIST) /* whose id is a cursor */
        upkeep_suspect(o, s->member, &s->request.id);
    if (status == CHUNK_MISSING) upkeep_schedule(o, s->member, 2 * NANOS_SEC);
    if (!coroutine_is_cancelled(co)) chunk_reply(o, s->from, status, status ? NULL : &out);
    buf_done(&out);
    free_served(o, s);
}

/* Slow uploads must not take the descriptors that the log and the store need. */
static bool has_descriptor(struct objects *o)
{
    struct env *env = o->self->env;
    struct env_files files;

    if (o->arriving.count < ARRIVING_MIN || !env->ops->files) return true;
    if (o->self->now >= o->arriving.review_at) {
        env->ops->files(env, &files);
        u64 spare = files.max - u64_min(files.max, files.open + files.max / 8);
        o->arriving.count_max = o->arriving.count + spare / 2;
        o->arriving.review_at = o->self->now + NANOS_SEC;
    }
    return o->arriving.count < o->arriving.count_max;
}

static void start_serving(struct objects *o, struct member *m, struct chunk_caller from,
                          const struct chunk_request *r)
{
    size_t bytes = REQUEST_BYTES + r->length + r->data.len;

    if ((o->serving_bytes && o->serving_bytes + bytes > o->memory.limit[MEMORY_FRAGMENTS]) ||
        (r->op == CHUNK_WRITE && !has_descriptor(o))) {
        o->counters.memory_refusals++;
        chunk_reply(o, from, CHUNK_BUSY, NULL);
        return;
    }
    struct served *s = mem_zalloc(sizeof *s);
    s->member = m;
    count_memory(o, s, bytes);
    take_piece(s, from, r);
    if (r->op == CHUNK_WRITE) list_push(&m->writes, &s->link);
    o->arriving.count += r->op == CHUNK_WRITE;
    s->co = objects_start(o, r->op == CHUNK_WRITE ? receive_fragment : answer_request, s);
    bool moves_data = r->op == CHUNK_WRITE || r->op == CHUNK_READ;
    if (moves_data && !owner_running(o->self->env)) coroutine_set_owner(s->co, r->id.bucket);
}

void serve_request(struct objects *o, struct chunk_caller from, const struct chunk_request *r)
{
    if (!mem_equal(r->incarnation, o->self->identity.incarnation, sizeof r->incarnation)) {
        chunk_reply(o, from, CHUNK_STALE, NULL);
        return;
    }
    struct member *m = member_get(o, r->group, r->replica);
    struct served *write = find_write(m, &r->id);
    if (r->op == CHUNK_ABORT) {
        if (write) abort_write(write);
    } else if (r->op == CHUNK_REPAIR) {
        m->hints++;
        if (r->id.bucket) upkeep_suspect(o, m, &r->id);
        upkeep_schedule(o, m, NANOS_SEC);
    } else if (r->op != CHUNK_WRITE || (!write && !r->offset)) {
        start_serving(o, m, from, r);
    } else if (write && !write->has_piece && !write->is_aborted) {
        take_piece(write, from, r);
        count_memory(o, write, REQUEST_BYTES + r->data.len);
        coroutine_wake(write->co);
    } else {
        chunk_reply(o, from, CHUNK_FAILED, NULL);
    }
}
