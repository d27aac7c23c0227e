/* A machine's segment files (machine/files.h): their list in the store, the reads that wait for the
 * disk, and the machine's upkeep. checkpoint.c syncs and commits the files. */
#include "replica/machine/files.h"
#include "replica/part/files.h"

/* The pool does not wake a replica when other replicas give back the memory that a parked read or
 * the next entry needs. */
#define LOOK_AGAIN (10 * NANOS_MS)

void files_attach(struct part *p)
{
    const struct machine_files *ops = p->machine->ops->files;

    if (!ops) return;
    assert(p->host.segment_pool);
    replica_id replica = p->options.replica ? p->options.replica : p->options.self;
    p->files.segments = segments_new(p->host.segment_pool, p->options.id, replica);
    p->files.due_at = NANOS_NEVER;
    fifo_init(&p->files.parked, sizeof(struct queued));
    ops->attach(p->machine, p->files.segments);
}

void files_detach(struct part *p)
{
    if (!p->files.segments) return;
    for (size_t i = 0; i < p->files.parked.count; i++)
        rcbuf_unref(((struct queued *)fifo_at(&p->files.parked, i))->req.entry);
    fifo_done(&p->files.parked);
    segments_free(p->files.segments);
}

struct segments *part_segments(const struct part *p) { return p->files.segments; }

/* ---- the list ---- */

struct list_reader {
    struct segment_list *list;
    u8 kind;
    err failed;
};

static void read_row(void *context, str sub, str value)
{
    struct list_reader *r = context;
    if (!r->failed) r->failed = segment_list_read_row(r->list, r->kind, sub, value);
}

err files_read_list(struct part *p, struct segment_list *out)
{
    struct segment_list list = {0};
    struct list_reader r = {.list = &list};
    err e = OK;

    for (r.kind = SEGMENT_ROW_STATE; r.kind <= SEGMENT_ROW_INDEX && !e; r.kind++) {
        e = store_local_each(p->store, r.kind, read_row, &r);
        if (!e) e = r.failed;
    }
    if (!e) e = segment_list_read_end(&list);
    if (e)
        segment_list_done(&list);
    else
        *out = list;
    return e;
}

err files_load(struct part *p)
{
    struct segment_list list;

    err e = files_read_list(p, &list);
    if (!e) segments_load(p->files.segments, &list);
    return e;
}

/* ---- parked reads ---- */

/* The read has passed the test of its consistency level. The state that it finally sees is committed
 * and no older, so it needs no second test, even if this replica has stopped leading. */
void files_park_read(struct part *p, const struct queued *q)
{
    submit_count(p, &q->req);
    *(struct queued *)fifo_push(&p->files.parked) = *q;
}

static err run_parked(struct part *p, struct queued *q)
{
    u64 now_us = u64_max(stamp_common_us(p), machine_time_us(p->machine));
    enum read_result result = READ_NOT_WANTED;

    err e = p->now < q->req.deadline ? read_state(p, q, now_us, &result) : OK;
    if (e || result == READ_PARKED)
        files_park_read(p, q);
    else if (result == READ_DONE)
        read_finish(p, q, PART_DONE, NULL, buf_str(&p->read.reply));
    else
        read_finish(p, q, PART_EXPIRED, NULL, str_from("", 0));
    return e;
}

static err parked_turn(struct part *p, bool *more)
{
    err e = OK;

    for (size_t n = p->files.parked.count; n && !e; n--) {
        if (read_has_read_much(p)) {
            *more = true;
            break;
        }
        struct queued q = *(struct queued *)fifo_first(&p->files.parked);
        fifo_pop(&p->files.parked);
        submit_unqueue(p, &q.req);
        e = run_parked(p, &q);
    }
    fifo_trim(&p->files.parked);
    return e;
}

/* ---- turns ---- */

static void upkeep(struct part *p)
{
    const struct machine_files *ops = p->machine->ops->files;

    p->files.due_at = NANOS_NEVER;
    if (!ops->turn || p->checkpoint.stopping) return;
    u64 now_us = stamp_common_us(p);
    u64 due_us = now_us ? ops->turn(p->machine, now_us) : 0;
    if (!now_us) p->files.due_at = p->now + NANOS_SEC;
    if (due_us) {
        u64 wait_us = due_us > now_us ? due_us - now_us : 0;
        p->files.due_at = p->now + u64_min(u64_max(wait_us, 1000), 3600 * (u64)1000000) * 1000;
    }
}

/* A checkpoint needs space, and retention is what makes space. */
static void free_space(struct part *p)
{
    bool is_full = p->disk_full || p->checkpoint.no_space;

    if (is_full && raft_durable(p->raft) >= p->apply.applied)
        segments_free_space(p->files.segments);
}

err files_turn(struct part *p, bool *more)
{
    err e = OK;

    if (!p->shipping.in.committing) {
        if (p->files.parked.count) e = parked_turn(p, more);
        upkeep(p);
        free_space(p);
    }
    /* Behind many answers a read may not have run yet, and still needs the blocks that came for it. */
    if (read_has_read_much(p) && p->files.parked.count) return e;
    return e ? e : segments_turn(p->files.segments);
}

nanos files_deadline(const struct part *p)
{
    if (p->shipping.in.committing) return NANOS_NEVER;
    bool waits_for_pool = p->files.parked.count || p->apply.stalled;
    return waits_for_pool ? u64_min(p->files.due_at, p->now + LOOK_AGAIN) : p->files.due_at;
}
