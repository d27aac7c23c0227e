/* See image.h. A replayed replica is no member of its group. It keeps the group's memberships,
 * because a split or a freeze is refused while they change. */
#include "replica/part/image.h"

#include "replica/part/transfers.h"

#define FILE_BYTES (64 * MIB)

struct part_install {
    struct part *part;
    struct store_install *rows;
    struct segment_intake *batches;
    err result;
};

/* The log starts again behind the applied entries. Raft takes entries without a leader only at boot. */
static struct raft *boot_raft(const struct part *p, const struct raft_config *members, u64 term)
{
    struct raft *raft = raft_new(&p->options.raft);

    raft_boot_config(raft, members, p->apply.applied);
    raft_boot_hard_state(raft, &(struct raft_hard_state){.term = term});
    raft_boot_snapshot(raft, (struct log_pos){p->apply.applied_term, p->apply.applied});
    return raft;
}

static void replace_raft(struct part *p, struct raft *raft)
{
    raft_boot_done(raft, p->apply.applied, p->now);
    raft_free(p->raft);
    p->raft = raft;
    p->apply.released = p->apply.reported = p->apply.applied;
    p->apply.target = raft_last(raft).index;
    p->checkpoint.marker_bytes = 0;
    p->is_replay = true;
}

/* ---- The image ---- */

struct part_install *part_install_new(struct part *p)
{
    struct part_install *in = mem_zalloc(sizeof *in);

    in->part = p;
    in->result = store_install_new(p->store, &in->rows);
    return in;
}

static err begin_batches(struct part_install *in, str bytes)
{
    struct segment_outline outline;

    if (bytes.len != sizeof outline || in->batches || !in->part->files.segments)
        return ERR_MALFORMED;
    mem_copy(&outline, bytes.at, sizeof outline);
    struct segment_user user = transfers_user(in->part);
    user.wake = NULL;
    in->batches = segment_intake_new(&user, (struct segment_range){.to = outline.end}, &outline,
                                     FILE_BYTES);
    return OK;
}

static err add_batches(struct part_install *in, struct reader *r)
{
    struct segment_piece piece;

    piece.from = reader_u64(r);
    piece.next = reader_u64(r);
    piece.created_ms = reader_u64(r);
    piece.appended_ms = reader_u64(r);
    piece.ends_file = reader_u8(r);
    piece.batches = reader_str(r, reader_left(r));
    if (r->bad || !in->batches) return ERR_MALFORMED;
    err e = segment_intake_state(in->batches);
    if (e || piece.from != segment_intake_next(in->batches)) return e ? e : ERR_MALFORMED;
    segment_intake_add(in->batches, &piece);
    return OK;
}

err part_install_piece(struct part_install *in, str piece)
{
    struct reader r = reader_of(piece);

    if (in->result) return in->result;
    switch (reader_u8(&r)) {
    case IMAGE_ROWS: return store_install_chunk(in->rows, reader_str(&r, reader_left(&r)));
    case IMAGE_OUTLINE: return begin_batches(in, reader_str(&r, reader_left(&r)));
    case IMAGE_BATCHES: return add_batches(in, &r);
    default: return ERR_MALFORMED;
    }
}

err part_install_finish(struct part_install *in)
{
    err e = in->batches ? segment_intake_state(in->batches) : in->result;

    if (!e && in->batches) segment_intake_finish(in->batches);
    return e;
}

static err commit(struct part_install *in)
{
    err e = in->batches ? segment_intake_state(in->batches) : OK;

    if (!e && in->batches)
        e = refill_stage_list(in->part, in->rows, segment_intake_files(in->batches));
    if (!e && !store_install_may_commit(in->rows)) e = ERR_STALE;
    if (e) return e;
    store_install_prepare(in->rows);
    in->rows->job.run(&in->rows->job);
    e = store_install_done(in->rows);
    in->rows = NULL;
    return e;
}

err part_install_end(struct part_install *in, err failed)
{
    struct part *p = in->part;
    struct raft_config members = {0};

    err e = failed ? failed : commit(in);
    if (in->rows) store_install_abort(in->rows);
    segment_intake_end(in->batches, e ? INTAKE_STOPPED : INTAKE_TAKEN);
    mem_free(in);
    if (!e) e = boot_load_marker(p, &members);
    if (!e && !p->apply.applied) e = ERR_CORRUPT;
    if (!e) replace_raft(p, boot_raft(p, &members, p->apply.applied_term));
    return e;
}

/* ---- The log ---- */

void part_replay_append(struct part *p, const struct raft_entry *entries, u32 count)
{
    struct raft_config members;

    raft_config_at(p->raft, p->apply.applied, &members);
    if (!members.count) raft_config_found(&members, p->options.self); /* no log has its founders */
    struct raft *raft = boot_raft(p, &members, entries[count - 1].pos.term);
    for (u64 i = p->apply.applied + 1; i <= raft_last(p->raft).index; i++)
        raft_boot_entry(raft, raft_entry_at(p->raft, i));
    for (u32 i = 0; i < count; i++) raft_boot_entry(raft, &entries[i]);
    replace_raft(p, raft);
}

err part_replay_turn(struct part *p, bool *more)
{
    u64 applied = p->apply.applied;

    wal_lane_set(p->wal, &(struct wal_lane_state){.durable = wal_staged(p->wal)});
    if (p->work.entry && work_next(p) == WORK_WAITS) return OK; /* for a later entry's verdict */
    err e = part_turn(p, more);
    *more |= p->apply.applied != applied || p->work.entry;
    return e;
}
