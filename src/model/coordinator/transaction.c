/* See transaction.h. */
#include "model/coordinator/codec.h"

const char *transaction_state_name(enum transaction_state state)
{
    static const char *const names[TRANSACTION_STATES] = {
        [TRANSACTION_EMPTY] = "Empty",
        [TRANSACTION_ONGOING] = "Ongoing",
        [TRANSACTION_COMMITTING] = "PrepareCommit",
        [TRANSACTION_ABORTING] = "PrepareAbort",
        [TRANSACTION_COMMITTED] = "CompleteCommit",
        [TRANSACTION_ABORTED] = "CompleteAbort",
    };

    return names[state];
}

static void transaction_fields(struct codec c, struct transaction *t)
{
    codec_str(c, &t->id);
    codec_producer(c, &t->producer);
    codec_producer(c, &t->previous);
    CODEC_FIXED(c, t->timeout_ms);
    CODEC_FIXED(c, t->retention_ms);
    CODEC_FIXED(c, t->changed_us);
    codec_below(c, &t->state, TRANSACTION_STATES);
    CODEC_FIXED(c, t->serial);
    CODEC_FIXED(c, t->began_us);
    codec_producer(c, &t->writer);
    CODEC_FIXED(c, t->map_epoch);
    codec_set(c, &t->partitions);
    codec_list(c, &t->groups, 1);
    codec_require(c, t->producer.id >= 0 && t->producer.epoch >= 0);
    codec_require(c, !transaction_is_unfinished(t) ||
                         (t->serial && t->writer.id >= 0 && t->writer.epoch >= 0));
}

static void staged_fields(struct codec c, struct staged_offsets *s)
{
    codec_str(c, &s->group);
    CODEC_FIXED(c, s->producer_id);
    CODEC_FIXED(c, s->serial);
    CODEC_FIXED(c, s->changed_us);
    codec_below(c, &s->state, TRANSACTION_STATES);
    codec_offsets(c, &s->offsets);
}

void transaction_append(const struct transaction *t, struct buf *out)
{
    struct transaction copy = *t;
    transaction_fields((struct codec){.out = out}, &copy);
}

void staged_offsets_append(const struct staged_offsets *s, struct buf *out)
{
    struct staged_offsets copy = *s;
    staged_fields((struct codec){.out = out}, &copy);
}

bool transaction_next(struct reader *r, struct transaction *out)
{
    if (r->bad || !reader_left(r)) return false;
    *out = (struct transaction){0};
    transaction_fields((struct codec){.in = r}, out);
    return !r->bad;
}

bool staged_offsets_next(struct reader *r, struct staged_offsets *out)
{
    if (r->bad || !reader_left(r)) return false;
    *out = (struct staged_offsets){0};
    staged_fields((struct codec){.in = r}, out);
    return !r->bad;
}
