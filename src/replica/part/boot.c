/* Boot: the store's marker, then what the write-ahead log says, then Raft. "The marker wins":
 * entries that do not connect to it are dropped; hard state never is. docs/formats/marker.md,
 * docs/formats/wal.md. */
#include "replica/part/transfers.h"

#include "base/bytes.h"

#include <inttypes.h>
#include <stdio.h>

#define MARKER_FMT       1
#define MARKER_FMT_MERGE 2 /* the same, of a partition that was frozen or merged */

void marker_put(struct log_pos pos, str config, const struct part *p, str machine_state, struct buf *out)
{
    bool merges = p && merge_has_state(p);

    buf_append_u8(out, merges ? MARKER_FMT_MERGE : MARKER_FMT);
    buf_append_u64(out, pos.index);
    buf_append_u64(out, pos.term);
    buf_append_u32(out, (u32)config.len);
    buf_append_str(out, config);
    if (merges) merge_encode(p, out);
    buf_append_str(out, machine_state);
}

void marker_encode(struct part *p, struct buf *out)
{
    struct log_pos pos = {p->apply.applied_term, p->apply.applied - (MUTANT(marker_behind_rows) ? 1 : 0)};
    struct buf config, state = {0};
    buf_init(&config, 0);
    struct raft_config members; /* of the applied entries: a change not yet committed is not state */
    raft_config_at(p->raft, MUTANT(marker_has_members_to_come) ? UINT64_MAX : p->apply.applied, &members);
    raft_config_encode(&members, &config);
    p->machine->ops->state_encode(p->machine, &state);
    marker_put(pos, buf_str(&config), p, buf_str(&state), out);
    buf_done(&config);
    buf_done(&state);
}

static err marker_decode(struct part *p, str bytes, struct log_pos *pos, struct raft_config *config)
{
    struct reader r = reader_of(bytes);

    u8 fmt = reader_u8(&r);
    pos->index = reader_u64(&r);
    pos->term = reader_u64(&r);
    u32 config_bytes = reader_u32(&r);
    str encoded = reader_str(&r, config_bytes);
    if (fmt > MARKER_FMT_MERGE) return ERR_UNSUPPORTED;
    if (r.bad || (fmt != MARKER_FMT && fmt != MARKER_FMT_MERGE)) return ERR_CORRUPT;
    err e = raft_config_decode(encoded, config);
    if (e) return e;
    merge_decode(p, fmt == MARKER_FMT_MERGE ? &r : NULL);
    if (r.bad) return ERR_CORRUPT;
    return p->machine->ops->state_decode(p->machine, reader_str(&r, reader_left(&r)));
}

static void restore_row(void *context, str sub, str value)
{
    struct part *p = context;
    if (!p->failed) p->failed = session_restore(p->sessions, sub, value);
}

err boot_load_sessions(struct part *p)
{
    session_table_free(p->sessions);
    p->sessions = session_table_new();
    err e = store_local_each(p->store, ROW_SESSION, restore_row, p);
    if (!e) e = p->failed;
    session_restored(p->sessions);
    return e;
}

static void restore_machines(void *context, str key, str value)
{
    struct part *p = context;
    if (!p->failed) p->failed = p->machine->ops->local_rows->restore(p->machine, key, value);
}

err boot_load_marker(struct part *p, struct raft_config *config)
{
    struct buf bytes;
    bool found;
    struct log_pos pos = {0, 0};

    buf_init(&bytes, 0);
    err e = store_local_get(p->store, ROW_MARKER, str_from("", 0), &bytes, &found);
    if (!e && p->files.segments) e = files_load(p);
    if (!e)
        e = found ? marker_decode(p, buf_str(&bytes), &pos, config)
                  : p->machine->ops->state_decode(p->machine, str_from("", 0));
    if (!e) e = boot_load_sessions(p);
    if (!e && p->machine->ops->local_rows)
        e = store_local_each(p->store, ROW_MACHINE, restore_machines, p);
    if (!e) e = p->failed;
    buf_done(&bytes);
    p->checkpoint.marker = pos;
    p->apply.applied = p->apply.target = p->apply.released = p->apply.reported = pos.index;
    p->apply.applied_term = pos.term;
    return e;
}

/* Durable at once: the next start does not know that rows are lost. */
err boot_recount(struct part *p, const struct raft_config *config)
{
    struct buf members = {0}, state = {0}, marker = {0};

    if (!p->machine->ops->loss.recount || p->checkpoint.marker.index == 0) return OK;
    err e = p->machine->ops->loss.recount(p->machine);
    raft_config_encode(config, &members);
    p->machine->ops->state_encode(p->machine, &state);
    marker_put((struct log_pos){p->apply.applied_term, p->apply.applied}, buf_str(&members), p, buf_str(&state), &marker);
    if (!e) e = store_local_put(p->store, ROW_MARKER, buf_str(&marker));
    buf_done(&members);
    buf_done(&state);
    buf_done(&marker);
    return e;
}

/* The entries found so far. Those at or below the marker are kept only to help slow followers, and
 * only up to a limit. */
static struct raft_entry *boot_at(struct boot_log *b, u64 i)
{
    return &b->entries[b->start + i];
}
static u64 boot_last(const struct boot_log *b)
{
    return b->count ? b->entries[b->start + b->count - 1].pos.index : b->before.index;
}

static void boot_pop_last(struct boot_log *b)
{
    struct raft_entry *e = boot_at(b, b->count - 1);
    b->bytes -= e->data ? e->data->len : 0;
    rcbuf_unref(e->data);
    b->count--;
}

static void boot_pop_first(struct boot_log *b)
{
    struct raft_entry *e = boot_at(b, 0);
    b->bytes -= e->data ? e->data->len : 0;
    b->before = e->pos;
    rcbuf_unref(e->data);
    b->start++;
    b->count--;
}

static void boot_clear(struct boot_log *b, struct log_pos before)
{
    while (b->count) boot_pop_last(b);
    b->start = 0;
    b->before = before;
}

static void boot_truncate(struct boot_log *b, u64 from)
{
    while (b->count && boot_last(b) >= from) boot_pop_last(b);
}

static void boot_push(struct part *p, struct boot_log *b, const struct wal_replayed *r)
{
    if (b->start + b->count == b->cap) {
        if (b->start > b->cap / 2) {
            memmove(b->entries, b->entries + b->start, b->count * sizeof *b->entries);
            b->start = 0;
        } else {
            b->cap = b->cap ? b->cap * 2 : 1024;
            b->entries = mem_resize_array(b->entries, b->cap, sizeof *b->entries);
        }
    }
    b->entries[b->start + b->count++] = log_entry_of(r);
    b->bytes += r->payload.len;
    while (b->count > 1 && b->bytes > checkpoint_keep_bytes(p) &&
           boot_at(b, 0)->pos.index <= p->checkpoint.marker.index)
        boot_pop_first(b);
}

/* Was it written again (renew.c)? Another one in its place is told by a TRUNC_SUFFIX before it. Its first file may be gone because the
 * store has it, and then it is not sure that copies of those behind it follow. */
static bool is_there(struct boot_log *b, struct log_pos pos, u64 marker)
{
    if (pos.index <= b->before.index) return true;
    if (!b->count || pos.index > boot_last(b)) return false;
    if (pos.index < boot_at(b, 0)->pos.index) return pos.index <= marker;
    return boot_at(b, pos.index - boot_at(b, 0)->pos.index)->pos.term == pos.term;
}

static void replay_entry(struct part *p, struct boot_log *b, const struct wal_replayed *r)
{
    u64 index = r->frame.index;

    if (is_there(b, (struct log_pos){r->frame.term, index}, p->checkpoint.marker.index)) return;
    if (b->damaged) return; /* what lies behind a hole cannot be trusted to continue this log */
    if (b->count || b->before.index) {
        if (index <= boot_last(b)) boot_truncate(b, index);
        if (index != boot_last(b) + 1)
            boot_clear(b, (struct log_pos){0, 0}); /* a snapshot came between */
    }
    boot_push(p, b, r);
}

static void replay_hard_state(struct boot_log *b, const struct wal_replayed *r)
{
    str payload = r->payload;

    if (payload.len != 16) return;
    b->reached = u64_max(b->reached, r->frame.index); /* of older programs 0; a copy may be older than the last checkpoint */
    struct raft_hard_state hs = {
        .term = get_u64(payload.at),
        .vote = get_u32(payload.at + 8),
        .impaired = get_u32(payload.at + 12) & HARD_IMPAIRED,
        .memory = get_u32(payload.at + 12) & HARD_MEMORY,
        .votes_kept = get_u32(payload.at + 12) & HARD_VOTES_KEPT,
        .accepts = get_u32(payload.at + 12) & HARD_ACCEPTS,
    };
    b->saw_hard = true;
    b->saw_loss |= hs.impaired;
    if (hs.term >= b->hard.term) {
        b->hard = hs;
        return;
    }
    b->hard.impaired = hs.impaired; /* written when newer ones could not be read; now they can */
    b->hard.memory = hs.memory;
    b->hard.votes_kept = b->hard.accepts = false;
}

/* Does this log hold the entry at `pos`, or go on behind it? Of its beginning, what a checkpoint has may be gone from the files, or not
 * have been kept above. Entries behind another one at that place are of earlier terms: whoever led in this term or later had
 * the one of the snapshot, and wrote nothing behind any other. */
static bool goes_on_from(struct boot_log *b, struct log_pos pos)
{
    if (b->damaged || !b->count || boot_last(b) < pos.index) return false;
    struct log_pos first = boot_at(b, 0)->pos;
    if (first.index > pos.index) return first.term >= pos.term && !MUTANT(log_behind_a_snapshot_dropped);
    return boot_at(b, pos.index - first.index)->pos.term == pos.term;
}

/* A snapshot was installed: the log starts behind it, unless it was part of the log. */
static void replay_restart(struct boot_log *b, struct log_pos pos)
{
    bool goes_on = goes_on_from(b, pos);

    b->damaged = false;
    if (!goes_on) boot_clear(b, pos);
}

/* A leader has replaced the entries from `from` on. boot_push may have dropped some of them as
 * covered by the marker; the log then begins anew with their replacements. */
static void replay_conflict(struct boot_log *b, u64 from)
{
    boot_truncate(b, from);
    if (from <= b->before.index) boot_clear(b, (struct log_pos){0, 0});
}

void part_on_replay(void *context, const struct wal_replayed *r)
{
    struct part *p = context;
    struct boot_log *b = &p->boot;

    if (r->frame.part != p->options.id) return;
    /* What an earlier replica of the group on this node wrote is not this one's. 0: a founding one's. */
    replica_id wrote = r->frame.repl ? r->frame.repl : p->options.self;
    if (wrote != p->options.replica) return;
    b->saw_anything = true;
    switch (r->frame.type) {
    case WAL_ENTRY: replay_entry(p, b, r); break;
    case WAL_HARD_STATE: replay_hard_state(b, r); break;
    case WAL_TRUNC_SUFFIX:
        if (r->frame.flags & TRUNC_REPAIR) {
            boot_truncate(b, r->frame.index);
            b->damaged = false;
        } else if (!b->damaged) {
            replay_conflict(b, r->frame.index);
        }
        break;
    case WAL_SNAP_DONE:
        b->reached = r->frame.index;
        replay_restart(b, (struct log_pos){r->frame.term, r->frame.index});
        break;
    case WAL_CKPT: b->reached = r->frame.index; break;
    default: break;
    }
}

void part_on_damage(void *context, const struct wal_damage *d)
{
    struct part *p = context;
    char line[256];

    p->boot.saw_anything = true;
    if (!MUTANT(damage_taken_for_torn_tail)) p->boot.damaged = true;
    if (d->accepted) return; /* an earlier start dealt with it: its TRUNC_REPAIR follows */
    if (!MUTANT(damage_taken_for_torn_tail)) p->boot.suspect = true;
    const char *what = d->file_seq ? "acknowledged bytes cannot be read"
                                   : "the log is missing, truncated or outdated";
    snprintf(line, sizeof line,
             "log damaged: %s; this replica will not vote until it is resynced part=%" PRIu64
             " lsn_from=%" PRIu64 " lsn_to=%" PRIu64 " file=%" PRIu64,
             what, p->options.id, d->lsn_from, d->lsn_to, d->file_seq);
    p->host.log(p->host.context, LOG_ERROR, line);
}

/* Votes may be lost, too. */
static void impair(struct boot_log *b)
{
    b->hard.impaired = true;
    b->hard.votes_kept = b->hard.accepts = false;
}

/* ---- the log and the rows ---- */

/* Entries that can be applied once only: what the left takes in is not there again. */
static bool has_merge(struct boot_log *b, u64 from, u64 to)
{
    for (u64 i = 0; i < b->count; i++) {
        const struct raft_entry *e = boot_at(b, i);
        if (e->pos.index < from || e->pos.index > to || e->kind != RAFT_COMMAND || !e->data) continue;
        if (entry_op(rcbuf_str(e->data)) == ENTRY_MERGE) return true;
    }
    return false;
}

/* Does the log know that the store had more than it has, and is not able to make up for it? An entry leaves the log only when the
 * store has it: a log that begins further on was followed by rows that are gone. */
static bool lacks_rows(const struct part *p, struct boot_log *b)
{
    u64 marker = p->checkpoint.marker.index;
    u64 first = b->count ? boot_at(b, 0)->pos.index : 0;

    if (b->before.index > marker || first > marker + 1) return true;
    if (marker == 0 && first && merge_took_rows(p)) return true;
    if (b->reached <= marker || b->damaged || MUTANT(lost_rows_ignored)) return false;
    /* A loss or a salvage changes such a machine outside its log, so a replay would give other results. */
    if (b->saw_loss && p->options.has_siblings && p->machine->ops->loss.recount) return true;
    return boot_last(b) < b->reached || has_merge(b, marker + 1, b->reached);
}

static void say_rows_lost(struct part *p, const struct boot_log *b)
{
    char line[320];

    snprintf(line, sizeof line,
             "rows damaged: the store has lost data%s; this replica will not vote until it is "
             "resynced part=%" PRIu64 " has=%" PRIu64 " had=%" PRIu64,
             p->checkpoint.marker.index ? "" : ", or a neighbouring partition has merged its rows",
             p->options.id, p->checkpoint.marker.index, u64_max(b->reached, b->before.index));
    p->host.log(p->host.context, p->checkpoint.marker.index ? LOG_ERROR : LOG_WARN, line);
}

/* Only the store was damaged, so the replica may vote in an operator's recovery. */
static bool keeps_votes(const struct part *p, const struct boot_log *b)
{
    return p->options.has_lost_rows && b->config->count != 1 && !p->options.accepts_loss &&
           b->saw_hard && !b->damaged && !b->hard.impaired && !b->hard.memory;
}

/* Drop entries that do not connect to the marker. True if it dropped any: the log must then say so,
 * or a later replay would join the dropped entries to new ones. */
static bool connect_to_marker(struct part *p, struct boot_log *b)
{
    struct log_pos marker = p->checkpoint.marker;
    bool had = b->count > 0;

    if (lacks_rows(p, b)) {
        bool votes_kept = keeps_votes(p, b);
        say_rows_lost(p, b);
        impair(b);
        b->hard.votes_kept = votes_kept;
        boot_clear(b, marker);
        b->lacks_rows = b->damaged = true;
        return true;
    }
    if (b->reached > marker.index && !b->damaged)
        p->host.log(p->host.context, LOG_WARN,
                    "the store has lost data that the log still has: replaying the log");
    if (marker.index == 0) return false;
    if (had && b->before.index == 0 && boot_at(b, 0)->pos.index == marker.index + 1)
        b->before = marker;
    /* An older log whose beginning is gone starts behind its own oldest entry. */
    if (b->count && b->before.index == 0 && boot_at(b, 0)->pos.index <= marker.index &&
        boot_at(b, 0)->pos.index > 1)
        boot_pop_first(b);
    bool reaches = boot_last(b) >= marker.index;
    u64 term = 0;
    if (reaches && b->before.index == marker.index) term = b->before.term;
    if (reaches && b->count && boot_at(b, 0)->pos.index <= marker.index)
        term = boot_at(b, marker.index - boot_at(b, 0)->pos.index)->pos.term;
    if (reaches && (term == marker.term || MUTANT(log_beside_its_marker_kept))) return false;
    boot_clear(b, marker);
    return had;
}

static void cut_damaged(struct part *p, struct boot_log *b)
{
    struct wal_frame cut = {.type = WAL_TRUNC_SUFFIX,
                            .repl = p->options.replica,
                            .flags = TRUNC_REPAIR,
                            .part = p->options.id,
                            .index = boot_last(b) + 1};

    wal_stage(p->wal, &cut, NULL, 0);
}

/* Whoever is healed counts again, and what it promises then is in this log only. */
void boot_before_healing(struct part *p, struct raft_message *m)
{
    if (m->kind != RAFT_APPEND || LIKELY(!m->append.life) || !wal_is_doubtful(p->wal)) return;
    if (MUTANT(healed_in_a_doubtful_log)) return;
    if (!p->host.has_all_replicas || p->host.has_all_replicas(p->host.context)) wal_trust(p->wal);
    m->append.life = 0; /* the next one does it */
}

/* Nobody counts on its votes, but clients on its rows: it has to say itself that some are missing. The machine's state says it from the next
 * checkpoint on, and the log until then: the damage itself is mended by now. */
static void heal_by_siblings(struct part *p, struct boot_log *b)
{
    bool has_lost = b->hard.impaired || (p->options.refills && !p->checkpoint.marker.index);

    b->hard.impaired = false;
    if (!has_lost) return;
    p->machine->ops->loss.lost(p->machine, env_random(p->env) | 1);
    p->checkpoint.tells_loss = true;
    part_checkpoint(p);
}

/* An idle replica makes no further checkpoint, and would keep every later file of the node's log.
 * The hard state outlives those files, so the hard state must name the marker. */
static void release_checkpointed(struct part *p, const struct boot_log *b)
{
    u64 marker = p->checkpoint.marker.index;

    if (!marker || b->damaged || b->hard.impaired || p->checkpoint.tells_loss) return;
    if (b->saw_hard && b->reached < marker) log_stage_hard_state(p, &b->hard);
    wal_release(p->wal, p->options.id, marker);
}

err part_boot(struct part *p, struct wal *wal)
{
    struct boot_log *b = &p->boot;

    p->wal = wal;
    p->now = env_mono(p->env);
    if (connect_to_marker(p, b)) {
        p->had_entries = true;
        struct wal_frame restart = {.type = WAL_SNAP_DONE,
                                    .repl = p->options.replica,
                                    .part = p->options.id,
                                    .index = p->checkpoint.marker.index,
                                    .term = (u32)p->checkpoint.marker.term};
        wal_stage(wal, &restart, NULL, 0);
    }
    /* An empty log may have had a past that voted and acknowledged, also when it was not this start that found
     * the directory empty: a crash may have come before anything was written. */
    bool empty = !b->saw_anything && p->checkpoint.marker.index == 0;
    bool has_new_number = p->joins && !p->options.refills; /* it never promised anything */
    bool fresh = has_new_number || p->options.fresh;
    if (empty && !fresh && !MUTANT(blank_disk_votes)) impair(b);
    /* Votes and entries it gave may be among what is lost. Nor may a new replica promise anything in a log that may still go for
     * the one that was here. */
    if (b->suspect || wal_is_doubtful(wal)) impair(b);
    bool is_alone = b->config->count == 1; /* else others count on what it promised, whatever the node says */
    bool accepted = p->options.accepts_loss && is_alone && b->hard.impaired && !b->hard.votes_kept;
    if (accepted) {
        b->hard.impaired = false;
        wal_trust(wal);
    }
    if (p->options.has_siblings) heal_by_siblings(p, b);
    /* A replica that begins behind an old damage has nothing in it: it says so before all else. */
    if (b->damaged || (!b->saw_hard && !MUTANT(begins_within_old_damage))) cut_damaged(p, b);
    bool lacks_rows = b->lacks_rows && !MUTANT(lost_rows_noticed_once);
    if (b->suspect || lacks_rows || accepted || !b->saw_hard || p->checkpoint.tells_loss)
        log_stage_hard_state(p, &b->hard);
    release_checkpointed(p, b);
    u64 term = u64_max(b->hard.term, p->checkpoint.marker.term);
    if (b->count) term = u64_max(term, boot_at(b, b->count - 1)->pos.term);
    if (term > b->hard.term) b->hard.vote = 0, b->hard.accepts = false;
    b->hard.term = term;

    raft_boot_config(p->raft, b->config, p->checkpoint.marker.index);
    raft_boot_hard_state(p->raft, &b->hard);
    raft_boot_snapshot(p->raft, b->before);
    for (u64 i = 0; i < b->count; i++) raft_boot_entry(p->raft, boot_at(b, i));
    err e = lost_rows_boot(p);
    if (e) return e;
    raft_boot_done(p->raft, p->apply.applied, p->now);
    members_boot(p);
    memory_booted(p);
    transfers_boot(p);
    boot_clear(b, (struct log_pos){0, 0});
    mem_free(b->entries);
    mem_free(b->config);
    *b = (struct boot_log){0};
    p->log.durable_seen = wal_durable(wal);
    p->checkpoint.last_at = p->now;
    return OK;
}
