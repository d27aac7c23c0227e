/* Inside a partition: what its files ask of each other. */
#pragma once

#include "replica/part/part_state.h"
#include "replica/part/preempt.h"

/* part.c */
bool part_gathered(const struct part *p); /* host.gathered */
bool part_shares_block(const struct part *p); /* another store has rows under its ids */

/* log.c */
u64 log_stage_hard_state(struct part *p, const struct raft_hard_state *hs);
struct raft_entry log_entry_of(const struct wal_replayed *r); /* with a copy of the payload */
u64 log_stage_entry(struct part *p, u64 index);
bool log_has_ahead(const struct part *p, u8 op); /* an entry of this operation that is not applied yet */
err log_step(struct part *p, struct raft_event *ev); /* one raft_step, carried out */
void log_step_or_fail(struct part *p, struct raft_event *ev);
err log_advance(struct part *p); /* report what became durable, release held messages */
void log_send(struct part *p, const struct raft_message *m);

/* memory.c */
void memory_init(struct part *p);
void memory_done(struct part *p);
void memory_booted(struct part *p);
void memory_turn(struct part *p);
void memory_on_events(struct part *p, u32 events);

/* members.c */
void members_init(struct part *p);
void members_boot(struct part *p);
void members_count(struct part *p); /* into the stats */
bool members_is_silent(const struct part *p);
node_id members_node(const struct part *p, replica_id id); /* 0: not known */
/* Room for one frame to a replica, or NULL: it is not in reach. Ends with host.peer_end. */
struct buf *members_begin(struct part *p, replica_id to, struct frame *f);
/* Is this frame for this replica, from who it says? */
bool members_accept(struct part *p, node_id from, const struct frame *f, replica_id *sender);
void members_on_peer_lost(struct part *p, node_id node, bool restarted);
void members_on_events(struct part *p, u32 events);

/* boot.c */
err boot_load_marker(struct part *p, struct raft_config *config); /* config: stays if there is no marker yet */
err boot_recount(struct part *p, const struct raft_config *config); /* some rows are lost: the marker is made to fit the others */
MUST_USE err lost_rows_boot(struct part *p); /* Raft has the log, and has yet to learn what is applied */
MUST_USE err apply_at_boot(struct part *p, const struct raft_entry *re);
struct store_checkpoint *checkpoint_freeze_rows(struct part *p);
void marker_encode(struct part *p, struct buf *out);
/* p: whose merges are part of it; NULL: a child's first. */
void marker_put(struct log_pos pos, str config, const struct part *p, str machine_state, struct buf *out);
err boot_load_sessions(struct part *p);
void boot_before_healing(struct part *p, struct raft_message *m); /* one that came: not yet, if it would heal too early */

/* submit.c */
/* A place for it in one of the partition's queues, which share their bytes. NULL: there is none, it was answered OVERLOADED. */
struct queued *submit_queue(struct part *p, struct fifo *queue, struct part_request *req);
void submit_refuse_as_full(struct part *p, struct part_request *req);
void submit_unqueue(struct part *p, const struct part_request *req); /* its bytes are free again */
err submit_turn(struct part *p, bool *more);
void submit_on_leadership_end(struct part *p);
void submit_answer_pending(struct part *p, u64 index, u64 term, enum part_status status, str reply);
void submit_on_became_leader(struct part *p);
void submit_refuse_all(struct part *p, enum part_status status);
/* A batch, in the order of `who`. ERR_FULL: none was taken. */
err submit_propose(struct part *p, struct raft_proposal *batch, const struct pending *who, u32 count);
void part_answer(struct part *p, const struct part_waiter *to, enum part_status status, u64 index,
                 str reply);
void part_answer_cost(struct part *p, const struct part_waiter *to, enum part_status status, u64 index,
                      const struct cost *cost, str reply);
/* What every cost says: who serves, and where its group is. */
struct part_answer part_answer_of(struct part *p, const struct part_waiter *to, enum part_status status,
                                  u64 index, const struct cost *cost, str reply);
void part_give(struct part *p, const struct part_answer *a);
/* Of a PART_TOLD or PART_STALE answer: borrowed until the next call. */
str part_tell(struct part *p, const struct outcome *o);
struct cost part_cost(const struct part *p, struct level level, u64 index);
u32 part_us(nanos from, nanos to); /* in microseconds; 0 if from is later */

void submit_put_back(struct part *p, const struct queued *q); /* to the front of the queue */
void submit_count(struct part *p, const struct part_request *req); /* its bytes are taken again: submit_unqueue */

/* locked.c. With p->locked NULL only the first three have anything to do. */
bool locked_hold(struct part *p, struct queued *q); /* it has to wait, and does so now; its place in the queue is free */
bool locked_would_hold(struct part *p, struct queued *q);
/* Somebody needs a moment in which no transaction is open here: for a while no new one begins. */
const char *locked_refuses(struct part *p, const struct queued *q); /* the answer; NULL: it does not */
void locked_on_proposed(struct part *p, struct rcbuf *data, u64 index);
bool locked_has_connection(struct part *p, const struct queued *q); /* a request of its connection is parked */
void locked_park(struct part *p, const struct queued *q);
void locked_on_applied(struct part *p, const struct raft_entry *re);
void locked_turn(struct part *p);
nanos locked_deadline(const struct part *p);
void locked_refuse_all(struct part *p, enum part_status status);
bool locked_is_in_use(const struct part *p); /* a PREPARE is proposed, or a request waits for locks */
void locked_free(struct part *p);
void locked_own_entries(struct part *p); /* part_settle */

/* ticks.c: each returns the index of its TICK; 0: it could not be proposed */
u64 ticks_propose(struct part *p, u64 now_us, str body);
u64 ticks_under_way(const struct part *p, u64 now_us); /* of the latest; 0: none that late */
u64 ticks_fill(struct part *p);                        /* without keys */
u64 ticks_barrier(struct part *p, u64 hlc);            /* without keys, with this stamp */
u64 ticks_evict(struct part *p, str body);             /* an EVICT */
u64 ticks_history(struct part *p, str body);           /* a HISTORY; 0: not now */
bool ticks_tell_ahead(struct part *p, u64 ahead_us);   /* says how far stamps are ahead */
/* A SESSION_OPEN, of one that ends only by its CLOSE, or that */
u64 ticks_session(struct part *p, u8 op, const struct session_id *id);
bool ticks_may_stamp(struct part *p);                  /* else nothing is stamped now */
/* A new partition does not know its slots yet: its first leader says them, and writes wait. */
bool ticks_note_loss(struct part *p); /* false: no write may be proposed yet */
bool ticks_may_owe_loss(const struct part *p);    /* the group has had a loss, and this leader has not run ticks_note_loss */
bool ticks_loss_is_applied(const struct part *p); /* false: no linearizable read may run yet */
bool ticks_wait_for_span(struct part *p);
/* An entry of split.c or merge.c. _ok: false, and nobody is answered: not leader, or no room. */
void ticks_operation(struct part *p, u8 op, str body, const struct part_waiter *from);
bool ticks_operation_ok(struct part *p, u8 op, str body, const struct part_waiter *from);

/* sweep.c */
void sweep_look(struct part *p); /* entries were applied: is there a reason to look now and then? */
void sweep_rest(struct part *p); /* nothing can be removed now */
void sweep_turn(struct part *p);
void sweep_on_time_jump(struct part *p);
void sweep_on_became_leader(struct part *p);

/* part.c */
bool part_disk_is_slow(const struct part *p, node_id node);
replica_id part_successor(const struct part *p, bool any_disk); /* who could lead next; 0: nobody */

/* stamp.c */
bool stamp_is_ready(struct part *p); /* the time is known */
u64 stamp_common_us(struct part *p); /* the cluster's, for who does not lead; 0: not known */
u64 stamp_time_us(struct part *p);   /* now, by this leader's log */
u64 stamp_ahead_max_us(const struct part *p); /* what a log is ahead beyond that is put right */
u64 stamp_lead_us(struct part *p);   /* stamps are so far ahead of the cluster's time now */
u64 stamp_last_hlc(const struct part *p); /* given, or applied */
u64 stamp_next(struct part *p, u64 time_us); /* the hybrid time of one more entry */
u8 stamp_apply_ver(const struct part *p); /* the apply rules of one more entry */
void stamp_entry(struct part *p, struct rcbuf *entry, u64 time_us, nanos now);
void stamp_note_applied(struct part *p);
void stamp_on_became_leader(struct part *p);
void stamp_turn(struct part *p, bool accepts);
nanos stamp_deadline(const struct part *p);

/* past.c */
void past_on_became_leader(struct part *p);
void past_turn(struct part *p); /* of a leader that takes writes */
void past_rest(struct part *p); /* of one that takes none now */
nanos past_deadline(const struct part *p);
/* Some clock may be behind its stamp: it is not applied yet. */
bool past_holds_apply(struct part *p, const struct raft_entry *re);
bool past_refuses(const struct part *p, const struct rcbuf *entry); /* a write: this node's clock may be too far off */
str past_unsafe(struct part *p); /* the outcome that says so */

/* evict.c */
enum evict_verdict {
    EVICT_ROOM, /* evict.room bytes, or one write */
    EVICT_WAIT, /* room is being made */
    EVICT_FULL, /* no key may go */
};
void evict_init(struct part *p);
void evict_done(struct part *p);
void evict_on_became_leader(struct part *p);
enum evict_verdict evict_make_room(struct part *p, const struct queued *q); /* for this write and those behind it */
void evict_on_proposed(struct part *p, u64 bytes);                          /* of writes */
void evict_on_applied(struct part *p, const struct raft_entry *re);
void evict_turn(struct part *p);
void evict_rest(struct part *p); /* not now */

/* split.c */
err split_make_child(struct part *p, const struct part_split *s, struct log_pos at,
                     const struct raft_config *members);
bool split_is_ready(const struct part *p);
err split_apply(struct part *p, const struct entry *e, struct log_pos at, struct buf *reply,
                enum part_status *status);
typedef void (*split_row_fn)(void *context, u64 part, u8 kind, str sub, str value);
void split_add_rows(struct part *p, split_row_fn add, void *context); /* to a checkpoint */
void split_on_checkpoint(struct part *p, u64 index);
bool split_holds_checkpoints(const struct part *p);
void split_forget(struct part *p);
void split_turn(struct part *p);

/* load_sample.c: only with p->load_sample */
void load_sample_note(struct part *p, const struct entry *e);
void load_sample_note_encoded(struct part *p, const struct rcbuf *entry);

/* merge.c */
/* Answered by merge_turn when all that follows is done, or merge_refuse. asked: the child, or the right; 0: a freeze. */
void merge_propose(struct part *p, u8 op, str body, u64 asked, const struct part_waiter *from);
void merge_refuse(struct part *p, u64 asked, str why);
/* Transactions over several partitions are open: it is to be asked again soon. */
void merge_put_off(struct part *p, u64 asked, enum part_status *status);
bool merge_is_frozen(const struct part *p);
bool merge_is_ready(struct part *p, const struct entry *e);
/* What comes behind a MERGE is stamped when that is applied: the right may have had later stamps than the left knows. */
bool merge_holds_stamps(const struct part *p);
bool merge_freeze_is_pending(const struct part *p); /* the unapplied log leaves it frozen */
bool merge_withdraw_freeze(struct part *p);         /* logs UNFREEZE; false: the log refused it */
void merge_on_became_leader(struct part *p);
err merge_apply_freeze(struct part *p, const struct entry *e, struct log_pos at, struct buf *reply,
                       enum part_status *status);
err merge_apply_unfreeze(struct part *p, struct buf *reply, enum part_status *status);
err merge_apply(struct part *p, const struct entry *e, struct log_pos at, struct buf *reply,
                enum part_status *status);
err merge_apply_cancel(struct part *p, const struct entry *e, struct buf *reply, enum part_status *status);
void merge_on_checkpoint(struct part *p, u64 index);
void merge_release(struct part *p, u64 right); /* its rows are another's, durably */
u64 merge_log_floor(const struct part *p);     /* the log's beginning is to come so far; 0: it may stay */
bool merge_is_in_log(const struct part *p);
bool merge_holds_snapshots(const struct part *p);
void merge_turn(struct part *p);
/* It has nothing, and others have rows of its ids: it was split or merged before. What its log made from its beginning is theirs
 * now, and must not be made again. */
bool merge_took_rows(const struct part *p);
bool merge_has_state(const struct part *p);
void merge_encode(const struct part *p, struct buf *out);
void merge_decode(struct part *p, struct reader *r); /* NULL: none */

/* apply.c */
err apply_turn(struct part *p, bool *more);
void apply_listen(struct part *p, enum feed_kind kind, bool on); /* have the machine tell, or not any more */

/* fetch.c */
void fetch_init(struct part *p);
MUST_USE err fetch_for_reads(struct part *p, struct fifo *queue); /* of struct queued */
MUST_USE err fetch_for_entries(struct part *p);
bool fetch_holds_read(const struct part *p, const struct queued *q);
bool fetch_holds_apply(struct part *p);
void fetch_submit(struct part *p); /* the jobs of all that was asked for */

/* files.c. With p->files.segments NULL only the first two may be called. */
void files_attach(struct part *p);
void files_detach(struct part *p);
err files_load(struct part *p); /* the list of the store's checkpoint */
void files_park_read(struct part *p, const struct queued *q); /* it returned READ_PARKED */
err files_turn(struct part *p, bool *more);
nanos files_deadline(const struct part *p);

/* ahead.c */
/* True: it is given when the log is on disk up to there. */
bool ahead_holds(struct part *p, const struct part_answer *a, u64 upto);
bool ahead_holds_write(struct part *p, const struct part_answer *a);
bool ahead_holds_apply(struct part *p); /* too many are */
void ahead_release(struct part *p);
void ahead_free(struct part *p);

/* work.c */
bool work_is_under_way(const struct part *p);
bool work_is_of(const struct part *p, const struct queued *q); /* sent again, it asks for what is at work */
bool work_begins(struct part *p, const struct raft_entry *re); /* or goes on: the machine rests in this entry */
bool work_is_final(const struct part *p); /* an entry is under way that must reach its end */
bool work_has_ended(const struct part *p);
enum work_step { WORK_GOES_ON, WORK_LACKS_MEMORY, WORK_WAITS, WORK_STOPS };
enum work_step work_next(struct part *p);
err work_stop(struct part *p, struct buf *reply);
void work_ends(struct part *p);
err work_forget(struct part *p); /* as if it had not begun */
MUST_USE err work_wait(struct part *p); /* upon WORK_WAITS */
err work_apply_said(const struct entry *e);
bool work_answers(struct part *p, struct part_request *req); /* it was about what is at work */
void work_refuse_killers(struct part *p, enum part_status status);
void work_drop_killers(struct part *p); /* with the partition: nobody is there to hear an answer */
enum part_status work_late(struct part *p, str *reply); /* for what has run out of time and is in no log */
void work_turn(struct part *p);

/* newer.c: name what is in an entry that this program cannot apply, if it is that. */
void newer_tell(struct part *p, const struct raft_entry *re);

/* read.c */
void read_admit(struct part *p, const struct queued *q);
/* Run a read on the applied state at this time, into p->read.reply. *need_tick: it met what expired since. */
enum read_result { READ_DONE, READ_GOES_ON, READ_NEEDS_TICK, READ_WRONG_PLACE, READ_LOCKED, READ_OUT_OF_ORDER, READ_NOT_WANTED, READ_PARKED };
static inline bool read_may_begin(const struct part *p) { return LIKELY(!p->read.no_more) || p->read.walking; }
static inline bool queued_is_from(const struct queued *q, node_id node, u32 connection)
{
    return q->req.from.node == node && q->req.connection == connection;
}

static inline bool queue_has_connection(struct fifo *queue, const struct queued *q)
{
    for (size_t i = queue->count; i--;)
        if (queued_is_from(fifo_at(queue, i), q->req.from.node, q->req.connection)) return true;
    return false;
}

/* The entry that a new read waits for. Reads go before committed entries, but not behind a walk or
 * a backlog of reads: overlapping reads would hold those entries back for ever. */
static inline u64 read_target(const struct part *p, bool has_backlog)
{
    bool waits = p->read.walking || (has_backlog && !p->apply.stalled);

    return u64_max(UNLIKELY(waits) ? p->apply.target : 0, u64_max(p->apply.applied, p->read.time_index));
}
bool read_has_read_much(const struct part *p); /* in this turn: the rest takes the next one */
err read_state(struct part *p, struct queued *q, u64 now_us, enum read_result *result);
void read_finish(struct part *p, struct queued *q, enum part_status status, const struct cost *cost, str reply);
err read_turn(struct part *p);
void read_turn_beside_work(struct part *p);
err read_run_at(struct part *p, u64 applied); /* reads whose target is exactly reached */
bool read_holds_apply(struct part *p); /* a read at the applied index still waits for its confirmation */
void read_on_confirmed(struct part *p, const struct raft_read_done *done);
void read_on_leadership_end(struct part *p);
void wait_turn(struct part *p);
void reads_refuse_all(struct part *p, enum part_status status);

/* waits.c. With p->waits NULL none of them but the first has anything to do. */
void waits_admit(struct part *p, struct part_request *req); /* takes over the entry */
/* Of a WRITE with PART_WOULD_BLOCK. True: it does not enter the log, and `out` is its answer. */
bool waits_answer_try(struct part *p, const struct part_request *req, struct outcome *out);
void waits_remove(struct part *p, const struct part_waiter *who);
void waits_on_pop(struct part *p, const struct part_waiter *who, u64 woken_by); /* it has come, */
void waits_on_pop_done(struct part *p, const struct part_waiter *who, u64 woken_by); /* and is answered */
void waits_on_applied(struct part *p); /* an entry, and what it did is in the feed */
void waits_on_transaction(struct part *p); /* an entry of one was applied */
void waits_look_again(struct part *p); /* nobody could while an entry was at work */
void waits_on_peer_lost(struct part *p, node_id node);
void waits_refuse_all(struct part *p, enum part_status status);
void waits_turn(struct part *p);
nanos waits_deadline(const struct part *p);
u64 waits_count(const struct part *p);
u64 waits_bytes(const struct part *p);
void waits_free(struct part *p);

/* track.c. With p->track NULL none of them but the first three has anything to do. */
void track_admit(struct part *p, struct part_request *req); /* takes over the entry */
void track_begin_anew(struct part *p); /* another leader's copies, or another partition's, are this leader's to end */
void track_on_mark(struct part *p, const struct session_id *id, u64 term); /* a SESSION_OPEN of this term was applied */
void track_on_applied(struct part *p, u64 index, bool repeated); /* before its answer */
bool track_holds_write(struct part *p, const struct part_answer *a); /* it is given later */
bool track_holds_read(struct part *p, const struct part_request *req, const struct part_answer *a);
bool track_holds_index(struct part *p, replica_id asks, u64 round);
bool track_holds_apply(struct part *p); /* too many are */
void track_note_tick(struct part *p, u64 index, const struct part_waiter *by); /* of a read that met expired keys */
void track_note_read(struct part *p, const struct part_request *req); /* one that ends later */
void track_on_peer_lost(struct part *p, node_id node, bool restarted);
void track_turn(struct part *p);
nanos track_deadline(const struct part *p);
u64 track_held_bytes(const struct part *p);
void track_free(struct part *p);

/* follow.c */
void follow_admit(struct part *p, struct part_request *req);
err follow_turn(struct part *p);
bool follow_holds_apply(const struct part *p); /* a walk over many keys has begun */
void follow_on_asked(struct part *p, replica_id from, const struct frame *f);
void follow_answer_index(struct part *p, const struct queued *q, bool refused);
err follow_on_index(struct part *p, replica_id from, const struct frame *f, str body);
void follow_refuse_all(struct part *p, enum part_status status);
nanos follow_deadline(const struct part *p);

/* cut.c */
bool cut_holds_writes(const struct part *p);
bool cut_holds_apply(const struct part *p);
bool cut_wants_checkpoint(const struct part *p);
void cut_on_applied(struct part *p, u64 index, u64 term);
void cut_on_freeze(struct part *p);
void cut_on_checkpoint(struct part *p, u64 index, bool written);
void cut_turn(struct part *p);
nanos cut_deadline(const struct part *p);

/* checkpoint.c */
err checkpoint_turn(struct part *p);
void checkpoint_start_held(struct part *p); /* the job of one that waited for the log, if it is durable now */
bool checkpoint_owns(const struct part *p, const struct env_job *job);
err checkpoint_on_job(struct part *p);
void checkpoint_compact(struct part *p);
void checkpoint_found_space(struct part *p); /* or it is over */
u64 checkpoint_keep_bytes(const struct part *p); /* log_bytes_keep, or less under a tail share */
bool checkpoint_tail_exceeds(const struct part *p, u32 shares);
bool checkpoint_lacks_space(const struct part *p);

/* catch_up.c */
void catch_up_init(struct part *p);
void catch_up_free(struct part *p);
u64 catch_up_stored_from(const struct part *p); /* for raft_event */
void catch_up_retain(struct part *p);           /* before the log is released */
void catch_up_turn(struct part *p);
nanos catch_up_deadline(const struct part *p);
bool catch_up_takes_job(struct part *p, const struct env_job *job);
bool catch_up_is_active(const struct part *p);
bool catch_up_is_reading(const struct part *p);

/* renew.c */
void renew_turn(struct part *p);

/* shipping.c */
err shipping_turn(struct part *p);
bool shipping_lacks_marker(const struct part *p, struct outgoing *o, str chunk, bool last); /* of the chunks, in order */
void shipping_begin(struct part *p, replica_id to);
err shipping_on_chunk(struct part *p, replica_id from, str body);
err shipping_on_ack(struct part *p, replica_id from, str body);
err shipping_on_job(struct part *p);
bool shipping_owns(const struct part *p, const struct env_job *job);
void shipping_on_peer_lost(struct part *p, replica_id peer);
u64 shipping_pins(
    const struct part *p); /* lowest index a running transfer needs in the tail; UINT64_MAX */
void shipping_free(struct part *p);
nanos shipping_deadline(const struct part *p);

/* --- tracing.c: except for the first two, only while p->tracing is set --- */

MUST_USE err tracing_on_frame(struct part *p, str body);
void tracing_free(struct part *p);
/* Before Raft gets these writes, at the indexes from `first` on. 0: Raft has refused them. */
void tracing_on_propose(struct part *p, const struct pending *who, u32 count, u64 first);
void tracing_on_send(struct part *p, const struct raft_message *m);
void tracing_on_durable(struct part *p);
void tracing_on_answer(struct part *p, const struct part_answer *a);
