/* Receives one range of batches from another replica. One piece is requested while the piece before
 * it is written, so a transfer holds two pieces at most and goes at the pace of the slower disk. */
#include "replica/part/transfers.h"

#define ASK_AGAIN       NANOS_SEC /* doubles: a slow link must not get each piece twice */
#define KEEP_STAGED     (600 * NANOS_SEC)
#define PIECES_PER_FILE 64 /* a crash of the receiver loses one file at most */

static void fail(struct pull *pull, const char *problem)
{
    pull->state = PULL_FAILED;
    pull->problem = problem;
}

static void note_progress(struct part *p, struct pull *pull)
{
    pull->progress_at = pull->ask_at = p->now;
    pull->ask_pause = ASK_AGAIN;
}

void pull_begin(struct part *p, replica_id source, const struct records_request *opening)
{
    struct pull *pull = &transfers_of(p)->pull;

    assert(pull->state == PULL_NONE);
    assert(!opening->bytes_max);
    *pull = (struct pull){.state = PULL_ASKING, .source = source, .request = *opening};
    note_progress(p, pull);
}

void pull_copy(struct part *p, struct segment_range range)
{
    struct pull *pull = &p->transfers->pull;
    struct segment_user user = transfers_user(p);
    u64 piece_bytes = transfers_piece_bytes(p);

    assert(pull->state == PULL_OUTLINED);
    range.may_resume = p->transfers->discard_at != 0;
    pull->state = PULL_COPYING;
    pull->range = range;
    pull->request.to = range.to;
    pull->request.bytes_max = (u32)piece_bytes;
    pull->intake = segment_intake_new(&user, range, &pull->outline, PIECES_PER_FILE * piece_bytes);
    note_progress(p, pull);
}

bool pull_is_for(const struct part *p, enum records_purpose purpose)
{
    return p->transfers && p->transfers->pull.state != PULL_NONE &&
           p->transfers->pull.request.purpose == purpose;
}

static bool awaits_reply(const struct pull *pull)
{
    if (pull->state != PULL_COPYING) return pull->state == PULL_ASKING;
    return pull->has_resumed && !pull->has_piece && pull->request.from < pull->request.to;
}

static void take_piece(struct part *p, struct pull *pull, const struct records_reply *r)
{
    buf_clear(&pull->batches);
    buf_append_str(&pull->batches, r->batches);
    pull->piece = (struct segment_piece){.from = r->from,
                                         .next = r->next,
                                         .batches = buf_str(&pull->batches),
                                         .created_ms = r->created_ms,
                                         .appended_ms = r->appended_ms,
                                         .ends_file = r->ends_file};
    pull->has_piece = true;
    pull->request.from = r->next;
    note_progress(p, pull);
}

void pull_on_reply(struct part *p, replica_id from, const struct records_reply *r)
{
    struct pull *pull = &p->transfers->pull;
    struct segment_outline outline = {r->first, r->end, r->removed_to, r->layout, r->recovery};

    pull->bytes += r->batches.len;
    p->stats.record_bytes_received += r->batches.len;
    if (!awaits_reply(pull) || from != pull->source || r->transfer != pull->request.transfer)
        return;
    if (r->status) {
        fail(pull, r->status == RECORDS_DAMAGED ? "the source's copy is damaged"
                                                : "the source cannot serve the range now");
    } else if (pull->state == PULL_ASKING) {
        pull->outline = outline;
        pull->start = r->start;
        pull->state = PULL_OUTLINED;
    } else if (!mem_equal(&outline, &pull->outline, sizeof outline)) {
        fail(pull, "the source's files have changed"); /* a late request has opened it anew */
    } else if (r->from == pull->request.from && r->next > r->from && r->next <= pull->request.to) {
        take_piece(p, pull, r);
    }
}

/* The intake has no job, and no error. */
static void feed_intake(struct part *p, struct pull *pull)
{
    if (pull->state == PULL_FINISHING) {
        pull->state = PULL_DONE;
        return;
    }
    if (!pull->has_resumed) {
        pull->request.from = segment_intake_next(pull->intake);
        pull->has_resumed = true;
        transfers_log(p, LOG_INFO, "receiving records replica=%u from=%lu to=%lu", pull->source,
                      pull->request.from, pull->request.to);
    }
    if (pull->has_piece) {
        segment_intake_add(pull->intake, &pull->piece);
        pull->has_piece = false;
    } else if (pull->request.from >= pull->request.to) {
        segment_intake_finish(pull->intake);
        pull->state = PULL_FINISHING;
    }
}

void pull_turn(struct part *p)
{
    struct transfers *t = p->transfers;
    struct pull *pull = &t->pull;

    if (pull->state == PULL_NONE && t->discard_at && p->now >= t->discard_at) {
        struct segment_user user = transfers_user(p);
        segment_intake_discard(&user);
        t->discard_at = 0;
    }
    if (pull->state == PULL_COPYING || pull->state == PULL_FINISHING) {
        err e = segment_intake_state(pull->intake);
        if (!e) feed_intake(p, pull);
        if (e && e != ERR_WOULD_BLOCK) fail(pull, err_text(e));
    }
    if (!awaits_reply(pull)) {
        note_progress(p, pull); /* the time that this replica's disk takes is not the source's */
    } else if (p->now >= pull->progress_at + TRANSFER_TIMEOUT) {
        fail(pull, "the source does not answer");
    } else if (p->now >= pull->ask_at) {
        transfers_send_request(p, pull->source, &pull->request);
        pull->ask_at = p->now + pull->ask_pause;
        pull->ask_pause = u64_min(2 * pull->ask_pause, TRANSFER_TIMEOUT / 2);
    }
}

nanos pull_deadline(const struct part *p)
{
    const struct transfers *t = p->transfers;

    if (t->pull.state == PULL_NONE && t->discard_at) return t->discard_at;
    if (!awaits_reply(&t->pull)) return NANOS_NEVER;
    return u64_min(t->pull.ask_at, t->pull.progress_at + TRANSFER_TIMEOUT);
}

void pull_keep_staged(struct part *p) { transfers_of(p)->discard_at = p->now + KEEP_STAGED; }

void pull_end(struct part *p, enum segment_intake_end how)
{
    struct pull *pull = &p->transfers->pull;

    if (pull_is_for(p, RECORDS_FOR_REPAIR) && how != INTAKE_STOPPED)
        transfers_send_request(p, pull->source,
                               &(struct records_request){.transfer = pull->request.transfer,
                                                         .purpose = RECORDS_FINISHED});
    if (pull->intake && how == INTAKE_INTERRUPTED) pull_keep_staged(p);
    if (how == INTAKE_TAKEN) p->transfers->discard_at = 0;
    segment_intake_end(pull->intake, how);
    buf_done(&pull->batches);
    *pull = (struct pull){0};
}
