/* Answers another replica's requests for batches. All pieces of a transfer come from the files of
 * one checkpoint, so no compaction can remove a tombstone between two of them. */
#include "replica/part/transfers.h"

#include "replica/machine/files.h"

struct serving { /* one transfer to one replica */
    struct list link;
    replica_id to;
    u64 transfer;
    u8 purpose;
    node_id slot; /* a repair holds a transfer slot to this node; a snapshot has its own */
    struct segment_source *source;
    bool owes_reply;
    nanos asked_at;
};

static struct serving *serving_of(const struct part *p, replica_id to, u8 purpose)
{
    if (!p->transfers) return NULL;
    LIST_EACH(link, &p->transfers->servings)
    {
        struct serving *s = CONTAINER_OF(link, struct serving, link);
        if (s->to == to && s->purpose == purpose) return s;
    }
    return NULL;
}

static void serving_free(struct part *p, struct serving *s)
{
    if (s->slot && p->host.shipped) p->host.shipped(p->host.context, s->slot);
    segment_source_free(s->source);
    list_remove(&s->link);
    mem_free(s);
}

static err serving_new(struct part *p, replica_id to, u8 purpose, u64 transfer,
                       struct serving **out)
{
    struct segment_user user = transfers_user(p);
    struct segment_list list = {0};

    assert(!p->checkpoint.running);
    err e = files_read_list(p, &list);
    if (e) return e;
    struct serving *s = *out = mem_zalloc(sizeof *s);
    *s = (struct serving){.to = to, .transfer = transfer, .purpose = purpose, .asked_at = p->now};
    s->source = segment_source_new(&user, &list);
    list_push(&transfers_of(p)->servings, &s->link);
    return OK;
}

/* ---- snapshots ---- */

err serve_begin_snapshot(struct part *p, replica_id to, u64 snap_id)
{
    struct serving *s;

    return p->files.segments ? serving_new(p, to, RECORDS_FOR_SNAPSHOT, snap_id, &s) : OK;
}

void serve_end_snapshot(struct part *p, replica_id to)
{
    struct serving *s = serving_of(p, to, RECORDS_FOR_SNAPSHOT);

    if (s) serving_free(p, s);
}

void serve_omit_local_rows(const struct part *p, struct buf *chunk, struct buf *cursor, bool *last)
{
    struct reader rows = reader_of(buf_str(chunk));

    while (p->files.segments && reader_left(&rows)) {
        size_t before = chunk->len - reader_left(&rows);
        u32 key_len = reader_u32(&rows), value_len = reader_u32(&rows);
        str key = reader_str(&rows, key_len), sub;
        u8 kind;
        reader_str(&rows, value_len);
        if (!store_snapshot_local(key, &kind, &sub) || !segment_row_is_local(kind)) continue;
        buf_truncate(chunk, before);
        buf_clear(cursor);
        store_local_key(p->options.id, SEGMENT_ROW_INDEX + 1, STR(""), cursor);
        *last = false;
        return;
    }
}

/* ---- repairs ---- */

/* *out stays NULL if the replica cannot serve the range now. */
static err open_repair(struct part *p, replica_id to, const struct records_request *r,
                       struct serving **out)
{
    node_id node = members_node(p, to);
    struct serving *s;

    if (p->checkpoint.running || p->shipping.in.committing || raft_is_abandoned(p->raft)) return OK;
    if (p->host.ship && !p->host.ship(p->host.context, node)) return OK;
    err e = serving_new(p, to, RECORDS_FOR_REPAIR, r->transfer, &s);
    if (e) return e;
    s->slot = node;
    if (segment_source_outline(s->source).end >= r->to) {
        *out = s;
        return OK;
    }
    serving_free(p, s);
    part_checkpoint(p); /* the next attempt may find the range in it */
    return OK;
}

/* ---- requests ---- */

static void send_reply(struct part *p, replica_id to, const struct records_reply *r)
{
    struct buf *out = members_begin(p, to, &(struct frame){.type = FRAME_RECORDS});

    if (!out) return;
    records_reply_encode(r, out);
    p->host.peer_end(p->host.context);
    p->stats.record_bytes_sent += r->batches.len;
}

/* A recovery has given up what an abandoned replica has applied. */
static u64 start_of(const struct part *p)
{
    return raft_is_abandoned(p->raft) ? 0 : p->machine->ops->files->start(p->machine);
}

static struct records_reply reply_of(const struct part *p, const struct serving *s)
{
    struct segment_outline o = segment_source_outline(s->source);

    return (struct records_reply){.transfer = s->transfer,
                                  .start = start_of(p),
                                  .first = o.first,
                                  .end = o.end,
                                  .removed_to = o.removed_to,
                                  .layout = o.layout,
                                  .recovery = o.recovery};
}

void serve_on_request(struct part *p, replica_id from, const struct records_request *r)
{
    u8 purpose = r->purpose == RECORDS_FINISHED ? RECORDS_FOR_REPAIR : r->purpose;
    bool opens = r->purpose == RECORDS_FOR_REPAIR && !r->bytes_max;
    struct serving *s = serving_of(p, from, purpose);

    if (r->purpose == RECORDS_START_ONLY) {
        send_reply(p, from, &(struct records_reply){.start = start_of(p)});
        return;
    }
    if (s && s->transfer != r->transfer) {
        if (opens) serving_free(p, s);
        s = NULL;
    }
    if (r->purpose == RECORDS_FINISHED) {
        if (s) serving_free(p, s);
        return;
    }
    if (!s && opens && !p->failed) p->failed = open_repair(p, from, r, &s);
    if (!s) {
        send_reply(p, from,
                   &(struct records_reply){.transfer = r->transfer, .status = RECORDS_UNAVAILABLE});
        return;
    }
    s->asked_at = p->now;
    if (!r->bytes_max) {
        struct records_reply reply = reply_of(p, s);
        send_reply(p, from, &reply);
    } else if (!s->owes_reply) {
        u64 bytes = u64_min(r->bytes_max, transfers_piece_bytes(p));
        segment_source_read(s->source, r->from, r->to, bytes);
        s->owes_reply = true;
    }
}

static void send_piece(struct part *p, struct serving *s)
{
    struct records_reply reply = reply_of(p, s);
    struct segment_piece piece;
    u64 number;

    s->owes_reply = false;
    err e = segment_source_piece(s->source, &piece, &number);
    reply.from = reply.next = piece.from;
    if (segment_error_is_damage(e)) {
        segments_mark_damaged(p->files.segments, number, e);
        reply.status = RECORDS_DAMAGED;
    } else if (e) {
        return; /* no descriptor is free: the request comes again */
    } else {
        reply.next = piece.next;
        reply.created_ms = piece.created_ms;
        reply.appended_ms = piece.appended_ms;
        reply.ends_file = piece.ends_file;
        reply.batches = piece.batches;
    }
    send_reply(p, s->to, &reply);
    if (s->purpose == RECORDS_FOR_SNAPSHOT) shipping_on_records(p, s->to, reply.batches.len);
}

static nanos expiry_of(const struct serving *s)
{
    return s->purpose == RECORDS_FOR_REPAIR ? s->asked_at + TRANSFER_TIMEOUT : NANOS_NEVER;
}

void serve_turn(struct part *p)
{
    LIST_EACH_SAFE(link, &p->transfers->servings)
    {
        struct serving *s = CONTAINER_OF(link, struct serving, link);
        if (s->owes_reply && !segment_source_is_busy(s->source)) send_piece(p, s);
        if (p->now >= expiry_of(s)) serving_free(p, s);
    }
}

nanos serve_deadline(const struct part *p)
{
    nanos at = NANOS_NEVER;

    LIST_EACH(link, &p->transfers->servings)
    {
        at = u64_min(at, expiry_of(CONTAINER_OF(link, struct serving, link)));
    }
    return at;
}

void serve_free(struct part *p)
{
    for (struct list *link; (link = list_first(&p->transfers->servings));)
        serving_free(p, CONTAINER_OF(link, struct serving, link));
}
