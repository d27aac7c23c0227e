/* The replicated state in the checkpoint record (docs/formats/topic.md). Producers, aborted
 * transactions and queues have rows of their own. */
#include "base/codec.h"
#include "base/hash.h"
#include "base/mutant.h"
#include "model/topic/topic_internal.h"
#include "storage/store/gaps.h"

#define STATE_FORMAT 1

enum state_flags { STATE_RESTORING = BIT(0), STATE_PAGED = BIT(1), STATE_FINISHED = BIT(2) };

/* With these totals, a start need not read the tables. */
static void total_fields(struct codec c, struct topic_producers *p, struct topic_aborted *a)
{
    CODEC_FIXED(c, p->count);
    CODEC_FIXED(c, p->oldest_us);
    CODEC_FIXED(c, p->pass_from);
    CODEC_FIXED(c, p->pass_oldest_us);
    CODEC_FIXED(c, a->count);
    CODEC_FIXED(c, a->first);
    CODEC_FIXED(c, a->last);
}

static void finished_fields(struct codec c, struct topic_finished *f)
{
    CODEC_FIXED(c, f->groups);
    CODEC_FIXED(c, f->offset);
    CODEC_FIXED(c, f->slowest);
}

struct topic_offsets topic_offsets_of(const struct topic *t)
{
    return (struct topic_offsets){t->state.start, topic_stable_offset(t), t->state.end};
}

void topic_state_encode(const struct topic *t, struct buf *out)
{
    struct topic_producers producers = t->producers;
    struct topic_aborted aborted = t->aborted;
    struct topic_finished finished = t->state.finished;

    buf_append_u8(out, STATE_FORMAT);
    buf_append_u8(out, (t->state.is_restoring ? STATE_RESTORING : 0) |
                           (t->rows.is_paged ? STATE_PAGED : 0) |
                           (finished.groups ? STATE_FINISHED : 0));
    buf_append_u64(out, t->state.clock);
    buf_append_u64(out, t->state.ahead_us);
    buf_append_u64(out, t->state.start);
    buf_append_u64(out, t->state.end);
    buf_append_u64(out, t->producers.expired_end);
    if (t->rows.is_paged) total_fields((struct codec){.out = out}, &producers, &aborted);
    if (finished.groups) finished_fields((struct codec){.out = out}, &finished);
    topic_epochs_encode(&t->epochs, out);
    if (kv_txns_have_state(t->prepared, t->state.clock))
        kv_txns_encode(t->prepared, t->state.clock, out);
}

void topic_state_clear(struct topic *t)
{
    t->state = (struct topic_state){0};
    topic_epochs_done(&t->epochs);
    t->rows.is_paged = false;
    t->rows.table.failed = OK;
    topic_producers_clear(&t->producers);
    t->aborted = (struct topic_aborted){.rows = &t->rows};
    topic_queues_clear(&t->queues);
    kv_txns_free(t->prepared);
    t->prepared = NULL;
}

static err read_rows(struct topic *t)
{
    struct store *store = t->rows.table.store;
    bool has_gap = store_has_local_gap(store, STORE_LOCAL_MACHINE, STR(""));

    if (t->rows.is_paged && !has_gap) {
        topic_producers_read_index(&t->producers);
    } else {
        topic_producers_recount(&t->producers);
        topic_aborted_recount(&t->aborted);
    }
    topic_queues_read(&t->queues);
    /* A replay must not append a batch before it finds that the producer's row is lost. */
    return has_gap && !t->rows.table.failed ? store_read_all_gaps(store) : t->rows.table.failed;
}

err topic_state_decode(struct topic *t, str bytes)
{
    struct reader r = reader_of(bytes);

    topic_state_clear(t);
    if (!bytes.len) return OK;
    if (reader_u8(&r) != STATE_FORMAT) return ERR_UNSUPPORTED;
    u8 flags = reader_u8(&r);
    if (flags & ~(STATE_RESTORING | STATE_PAGED | STATE_FINISHED)) return ERR_UNSUPPORTED;
    t->rows.is_paged = flags & STATE_PAGED;
    t->state.is_restoring = flags & STATE_RESTORING;
    t->state.clock = reader_u64(&r);
    t->state.ahead_us = reader_u64(&r);
    t->state.start = reader_u64(&r);
    t->state.end = reader_u64(&r);
    if (MUTANT(topic_end_offset_from_files) && !segments_list(t->segments)->count)
        t->state.start = t->state.end = 0;
    t->producers.expired_end = reader_u64(&r);
    if (t->rows.is_paged) total_fields((struct codec){.in = &r}, &t->producers, &t->aborted);
    if (flags & STATE_FINISHED) finished_fields((struct codec){.in = &r}, &t->state.finished);
    topic_epochs_decode(&r, &t->epochs);
    if (!r.bad && reader_left(&r) && kv_txns_decode(&t->prepared, &r)) return ERR_MALFORMED;
    if (t->state.start > t->state.end || t->state.end > TOPIC_OFFSET_MAX) return ERR_MALFORMED;
    return reader_end(&r) ? ERR_MALFORMED : read_rows(t);
}

/* Replicas have had different bounds for the oldest producer, so the next expiry computes one. */
void topic_state_begin_paging(struct topic *t)
{
    t->rows.is_paged = true;
    t->producers.oldest_us = t->producers.pass_oldest_us = 0;
    topic_producers_write_index(&t->producers);
}

/* Records are left out, because replicas compact them at different times. */
u64 topic_state_digest(struct topic *t)
{
    struct row_cursor c = row_cursor_open(&t->rows.table,
                                          (struct row_range){STR(""), 0, TOPIC_PAGE_ROWS});
    struct buf state = {0};

    topic_state_encode(t, &state);
    u64 digest = hash64(buf_bytes(&state), state.len);
    while (row_cursor_next(&c))
        digest = hash_mix(hash_mix(digest, hash64(c.key.at, c.key.len)),
                          hash64(c.value.at, c.value.len));
    row_cursor_close(&c);
    buf_done(&state);
    return digest;
}
