/* The entry points of transfers.h. Most replicas transfer nothing, and have no state for it. */
#include "replica/part/transfers.h"

#include "replica/machine/files.h"

#include <stdarg.h>
#include <stdio.h>

struct transfers *transfers_of(struct part *p)
{
    if (!p->transfers) {
        p->transfers = mem_zalloc(sizeof *p->transfers);
        list_init(&p->transfers->servings);
    }
    return p->transfers;
}

static void wake(void *context)
{
    struct part *p = context;

    if (p->host.wake) p->host.wake(p->host.context, p->options.id);
}

u64 transfers_recovery(const struct part *p)
{
    const struct raft_recoveries *known = &raft_config(p->raft)->recoveries;

    return known->count ? known->items[known->count - 1].term : 0;
}

struct segment_user transfers_user(struct part *p)
{
    return (struct segment_user){.pool = segments_pool(p->files.segments),
                                 .part = p->options.id,
                                 .replica = p->options.replica,
                                 .recovery = transfers_recovery(p),
                                 .split = p->machine->ops->files->split,
                                 .wake = wake,
                                 .context = p};
}

/* As much as a snapshot of rows has in flight. */
u64 transfers_piece_bytes(const struct part *p)
{
    return p->options.snapshot_chunk_bytes * ARRAY_LEN(p->shipping.out->window);
}

void transfers_send_request(struct part *p, replica_id to, const struct records_request *r)
{
    struct buf *out = members_begin(p, to, &(struct frame){.type = FRAME_RECORDS_REQUEST});

    if (!out) return;
    records_request_encode(r, out);
    p->host.peer_end(p->host.context);
}

void transfers_log(struct part *p, enum log_level level, const char *format, ...)
{
    struct buf line = {0};
    char text[256];
    va_list args;

    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args);
    va_end(args);
    buf_printf(&line, "%s part=%lu", text, p->options.id);
    buf_append_u8(&line, 0);
    p->host.log(p->host.context, level, (const char *)buf_bytes(&line));
    buf_done(&line);
}

void transfers_boot(struct part *p)
{
    struct segments *s = p->files.segments;

    if (s && segment_pool_has_staged(segments_pool(s), p->options.id)) pull_keep_staged(p);
}

void transfers_turn(struct part *p)
{
    if (p->transfers) {
        serve_turn(p);
        pull_turn(p);
    }
    repair_turn(p);
    reclaim_turn(p);
}

nanos transfers_deadline(const struct part *p)
{
    return u64_min(u64_min(serve_deadline(p), pull_deadline(p)),
                   u64_min(repair_deadline(p), reclaim_deadline(p)));
}

err transfers_on_frame(struct part *p, replica_id from, const struct frame *f, str body)
{
    struct records_request request;
    struct records_reply reply;

    if (!p->files.segments) return OK;
    if (f->type == FRAME_RECORDS_REQUEST) {
        err e = records_request_decode(body, &request);
        if (!e) serve_on_request(p, from, &request);
        return e;
    }
    err e = records_reply_decode(body, &reply);
    if (e || !p->transfers) return e;
    if (reply.transfer)
        pull_on_reply(p, from, &reply);
    else
        reclaim_on_start(p, reply.start);
    return OK;
}

void transfers_on_peer_lost(struct part *p, replica_id peer)
{
    struct pull *pull = p->transfers ? &p->transfers->pull : NULL;

    if (pull && pull->source == peer) pull->ask_at = u64_min(pull->ask_at, p->now + 100 * NANOS_MS);
}

void transfers_free(struct part *p)
{
    if (!p->transfers) return;
    serve_free(p);
    pull_end(p, INTAKE_STOPPED);
    mem_free(p->transfers);
    p->transfers = NULL;
}
