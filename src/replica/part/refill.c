/* The batches of a snapshot, on the receiver. The replica keeps the files of its own checkpoint if
 * the sender's files continue them, and pulls only what lies behind. The install then commits the
 * sender's rows and the new list of files in one step. */
#include "replica/part/transfers.h"

#include "replica/machine/files.h"

struct staging {
    struct part *part;
    struct store_install *install;
    struct buf key, chunk;
    err result;
};

void refill_begin(struct part *p, replica_id from, u64 snap_id)
{
    if (!p->files.segments) return;
    if (pull_is_for(p, RECORDS_FOR_REPAIR)) pull_end(p, INTAKE_INTERRUPTED);
    pull_begin(p, from,
               &(struct records_request){.transfer = snap_id, .purpose = RECORDS_FOR_SNAPSHOT});
}

bool refill_is_under_way(const struct part *p) { return pull_is_for(p, RECORDS_FOR_SNAPSHOT); }

static u64 end_of(const struct segment_list *l)
{
    return l->count ? l->files[l->count - 1].end : 0;
}

/* A replica that has applied what a recovery gave up has other batches at the same offsets. After a
 * restart it does not know that until the leader's next APPEND, so the recoveries are compared. */
static err choose_range(struct part *p, const struct pull *pull)
{
    const struct segment_outline *source = &pull->outline;
    struct segment_list own = {0};

    err e = files_read_list(p, &own);
    if (e) return e;
    u64 from = end_of(&own);
    segment_list_done(&own);
    bool keeps_files = from > u64_max(source->first, pull->start) &&
                       segment_outline_continues(source, from) &&
                       source->recovery == transfers_recovery(p);
    if (!keeps_files || raft_is_abandoned(p->raft)) from = 0;
    /* Committed entries have made these obsolete, and the new files may need their space. */
    p->machine->ops->files->drop_before(p->machine, pull->start);
    pull_copy(p, (struct segment_range){.from = from, .to = source->end});
    return OK;
}

err refill_state(struct part *p)
{
    if (!p->files.segments) return OK;
    struct pull *pull = &p->transfers->pull;

    assert(pull_is_for(p, RECORDS_FOR_SNAPSHOT));
    if (pull->state == PULL_FAILED) {
        transfers_log(p, LOG_WARN, "the records of a snapshot did not arrive: %s", pull->problem);
        return ERR_CANCELLED;
    }
    if (pull->state != PULL_OUTLINED) return pull->state == PULL_DONE ? OK : ERR_WOULD_BLOCK;
    /* Only the batches in a checkpoint can be kept. */
    if (p->apply.applied > p->checkpoint.marker.index && !p->checkpoint.no_space)
        part_checkpoint(p);
    else if (!p->checkpoint.running && !p->failed)
        p->failed = choose_range(p, pull);
    return ERR_WOULD_BLOCK;
}

static void stage_row(void *context, u8 kind, str sub, str value)
{
    struct staging *s = context;

    buf_clear(&s->key);
    store_local_key(s->part->options.id, kind, sub, &s->key);
    buf_clear(&s->chunk);
    buf_append_u32(&s->chunk, (u32)s->key.len);
    buf_append_u32(&s->chunk, (u32)value.len);
    buf_append_str(&s->chunk, buf_str(&s->key));
    buf_append_str(&s->chunk, value);
    if (!s->result) s->result = store_install_chunk(s->install, buf_str(&s->chunk));
}

err refill_stage_list(struct part *p, struct store_install *install,
                      const struct segment_list *list)
{
    struct staging s = {.part = p, .install = install};

    segment_list_each_row(list, stage_row, &s);
    buf_done(&s.key);
    buf_done(&s.chunk);
    return s.result;
}

err refill_stage(struct part *p, struct store_install *install)
{
    if (!p->files.segments) return OK;
    struct pull *pull = &p->transfers->pull;
    const struct segment_list *received = segment_intake_files(pull->intake);
    struct segment_list list = {0};

    assert(!p->checkpoint.running);
    err e = pull->range.from ? files_read_list(p, &list) : OK;
    if (!e && end_of(&list) != pull->range.from) e = ERR_STALE;
    for (u32 i = 0; i < received->count && !e; i++) {
        struct segment_file copy;
        segment_file_copy(&copy, &received->files[i]);
        segment_list_add(&list, &copy);
    }
    list.removed_to = u64_max(list.removed_to, received->removed_to);
    if (!e) e = refill_stage_list(p, install, &list);
    segment_list_done(&list);
    return e;
}

void refill_end(struct part *p, bool is_installed)
{
    if (!pull_is_for(p, RECORDS_FOR_SNAPSHOT)) return;
    const struct pull *pull = &p->transfers->pull;

    if (is_installed)
        transfers_log(p, LOG_INFO, "records received kept_to=%lu end=%lu bytes=%lu",
                      pull->range.from, pull->range.to, pull->bytes);
    pull_end(p, is_installed ? INTAKE_TAKEN : INTAKE_INTERRUPTED);
}
