/* When a replica compacts, and what it remembers of that (docs/design/topics.md).
 *
 * A round is a chain of passes over settled files. The first pass notes the keys from `cleaned_to`
 * on. If they do not fit the table, a second pass spills the keys of all files to a scratch file.
 * Each further pass rewrites a run of files into one, from the oldest on. Only the end of the
 * round advances `cleaned_to`, and only a later round drops the tombstones below it. So whenever a
 * round is interrupted, no value has outlived the tombstone that deleted it.
 *
 * A node runs one pass at a time and each pass starts the next, so a node has one table of keys. */
#include "base/mutant.h"
#include "model/topic/cleaner.h"
#include "model/topic/topic_internal.h"

#define NOTE_FORMAT   1
#define ABORTED_PAGES 1024 /* of aborted ranges in a round: 8 MiB, or those of one file */
#define RETRY_GAPS    30   /* after an error, such as a lack of space */

struct compaction_round {
    struct segment_pass pass;
    struct topic *topic;
    struct cleaner cleaner; /* the worker's while a pass runs */
    bool is_abandoned;      /* files were exchanged, so its table may not describe them */
};

/* ---- The note: format:u8 | cleaned_to:u64 | for each mark: end:u64 time_ms:u64 ---- */

static void save(struct topic *t)
{
    const struct topic_compaction *c = &t->compaction;
    struct buf note = {0};

    buf_append_u8(&note, NOTE_FORMAT);
    buf_append_u64(&note, c->cleaned_to);
    for (u32 i = 0; i < c->mark_count; i++) {
        buf_append_u64(&note, c->marks[i].end);
        buf_append_u64(&note, c->marks[i].time_ms);
    }
    segments_set_note(t->segments, buf_str(&note));
    buf_done(&note);
}

/* Without a readable note everything counts as dirty, which is always safe. */
void topic_compaction_load(struct topic *t)
{
    struct topic_compaction *c = &t->compaction;
    struct reader r = reader_of(buf_str(&segments_list(t->segments)->note));

    if (c->round) c->round->is_abandoned = true;
    topic_compaction_drop_aborted(c);
    *c = (struct topic_compaction){.round = c->round};
    r.bad |= reader_u8(&r) != NOTE_FORMAT;
    c->cleaned_to = reader_u64(&r);
    for (; !r.bad && reader_left(&r) && c->mark_count < TOPIC_MARKS_MAX; c->mark_count++) {
        c->marks[c->mark_count].end = reader_u64(&r);
        c->marks[c->mark_count].time_ms = reader_u64(&r);
        r.bad |= c->marks[c->mark_count].end > c->cleaned_to;
    }
    if (reader_end(&r)) c->cleaned_to = c->mark_count = 0;
}

void topic_compaction_forget_from(struct topic *t, u64 offset)
{
    struct topic_compaction *c = &t->compaction;

    if (c->round) c->round->is_abandoned = true;
    topic_compaction_drop_aborted(c);
    topic_compaction_look_soon(t);
    if (c->cleaned_to <= offset) return;
    c->cleaned_to = offset;
    for (u32 i = 0; i < c->mark_count; i++) c->marks[i].end = u64_min(c->marks[i].end, offset);
    save(t);
}

/* ---- A round ---- */

static err visit(struct segment_pass *pass, const struct segment_extent *x, str batches,
                 struct segment_writer *out)
{
    struct cleaner *cleaner = &CONTAINER_OF(pass, struct compaction_round, pass)->cleaner;

    (void)x;
    if (pass->finish) return cleaner_spill(cleaner, batches, out);
    return out ? cleaner_copy(cleaner, batches, out) : cleaner_note(cleaner, batches);
}

static err resolve(struct segment_pass *pass, struct segment_writer *scratch, bool *is_done)
{
    return cleaner_resolve(&CONTAINER_OF(pass, struct compaction_round, pass)->cleaner, scratch,
                           is_done);
}

static void free_round(struct compaction_round *r)
{
    r->topic->compaction.round = NULL;
    cleaner_done(&r->cleaner);
    mem_free(r);
}

static void drop_marks_up_to(struct topic_compaction *c, u64 offset)
{
    while (c->mark_count && c->marks[0].end <= offset)
        mem_remove(c->marks, 0, &c->mark_count, sizeof *c->marks);
}

/* With all marks in use the newest one moves on, which only keeps its tombstones longer. */
static void record_progress(struct topic *t, const struct cleaner *cleaner)
{
    struct topic_compaction *c = &t->compaction;

    drop_marks_up_to(c, cleaner->tombstones_before);
    if (cleaner->keeps_new_tombstone) {
        if (c->mark_count < TOPIC_MARKS_MAX) c->mark_count++;
        c->marks[c->mark_count - 1] = (struct tombstone_mark){cleaner->end, t->now_ms};
    }
    c->cleaned_to = cleaner->end;
    c->avoids_spill = false;
    t->counters.compactions++;
    save(t);
}

/* Chooses the next run of files from `offset` on. False: the round has rewritten all. */
static bool choose_run(struct compaction_round *r, u64 offset)
{
    const struct segment_list *list = segments_list(r->topic->segments);
    u32 first = segment_list_find(list, offset), end = first;
    u64 bytes = 0;

    for (; end < list->count && list->files[end].first < r->cleaner.end; end++) {
        bytes += list->files[end].bytes;
        if (end > first && bytes > r->topic->settings.segment_bytes) break;
    }
    if (end == first) return false;
    r->pass.first = list->files[first].first;
    r->pass.end = list->files[end - 1].end;
    r->pass.rewrites = true;
    r->pass.finish = NULL;
    return true;
}

/* False: the round has ended. */
static bool continue_round(struct compaction_round *r)
{
    struct topic *t = r->topic;

    if (r->is_abandoned || !t->settings.compacts) return false;
    bool table_is_full = !r->pass.rewrites && !r->pass.finish && r->cleaner.end < r->pass.end;
    if (table_is_full && !t->compaction.avoids_spill) {
        cleaner_begin_spill(&r->cleaner, r->pass.end);
        r->pass.first = 0;
        r->pass.finish = resolve;
        return segments_begin_pass(t->segments, &r->pass);
    }
    if (choose_run(r, r->pass.rewrites ? r->pass.end : 0))
        return segments_begin_pass(t->segments, &r->pass);
    record_progress(t, &r->cleaner);
    return false;
}

static void on_pass_done(struct segment_pass *pass, err result)
{
    struct compaction_round *r = CONTAINER_OF(pass, struct compaction_round, pass);
    struct topic *t = r->topic;

    if (result == ERR_FULL && !pass->rewrites && !pass->finish) result = OK;
    if (!result && pass->rewrites) {
        if (!MUTANT(topic_removed_to_not_raised))
            segments_raise_removed_to(t->segments, r->cleaner.removed_to);
        t->counters.compacted_records += r->cleaner.removed_records;
        r->cleaner.removed_records = 0;
    }
    if (result && pass->finish)
        t->compaction.avoids_spill = true;
    else if (result && result != ERR_STALE)
        t->compaction.retry_at_ms = t->now_ms + RETRY_GAPS * (u64)t->options.upkeep_gap_ms;
    if (result || !continue_round(r)) free_round(r);
}

/* Notes the keys from `first` to `end`, if there are any, and rewrites all below `end`. */
static void begin_round(struct topic *t, u64 first, u64 end, u64 tombstones_before)
{
    const struct segment_list *list = segments_list(t->segments);
    struct compaction_round *r = mem_zalloc(sizeof *r);

    r->topic = t;
    r->pass = (struct segment_pass){.end = end, .visit = visit, .done = on_pass_done};
    r->cleaner = (struct cleaner){.start = t->state.start,
                                  .first = first,
                                  .end = end,
                                  .tombstones_before = tombstones_before,
                                  .stable = topic_stable_offset(t),
                                  .aborted = t->compaction.aborted.at,
                                  .aborted_count = t->compaction.aborted.count};
    t->compaction.aborted = (struct aborted_copy){0};
    cleaner_init(&r->cleaner, t->options.compaction_keys);
    t->compaction.round = r;
    if (first < end) r->pass.first = list->files[segment_list_find(list, first)].first;
    if (!(first < end ? segments_begin_pass(t->segments, &r->pass) : continue_round(r)))
        free_round(r);
}

/* ---- When ---- */

/* The files that may be cleaned and have not been. */
struct dirty_range {
    u64 first, end;
    u64 grows_at_ms; /* when one more file may join them */
    u64 overdue_at_ms;
};

static struct dirty_range find_dirty_range(const struct topic *t)
{
    const struct segment_list *list = segments_list(t->segments);
    u64 first = u64_max(t->compaction.cleaned_to, t->state.start);
    u64 lag_ms = t->settings.min_compaction_lag_ms;
    struct dirty_range d = {first, first, topic_roll_due_ms(t), TOPIC_UNLIMITED};

    for (u32 i = segment_list_find(list, first); i < list->count; i++) {
        const struct segment_file *f = &list->files[i];
        if (f == segments_active(t->segments)) break;
        u64 ready_ms = lag_ms ? topic_after(topic_age_from_ms(f, f->timestamp_max), lag_ms) : 0;
        if (ready_ms > t->now_ms || !segments_is_settled(t->segments, f) ||
            f->end > u64_min(topic_stable_offset(t), topic_finished_offset(t))) {
            d.grows_at_ms = u64_min(d.grows_at_ms, ready_ms);
            break;
        }
        d.end = f->end;
        d.overdue_at_ms = u64_min(d.overdue_at_ms,
                                  topic_after(f->created_ms, t->settings.max_compaction_lag_ms));
    }
    return d;
}

static bool is_dirty_enough(const struct topic *t, const struct dirty_range *d)
{
    u64 later = topic_bytes_from(t, d->end);
    u64 dirty = topic_bytes_from(t, d->first) - later;
    u64 all = topic_bytes_from(t, t->state.start) - later;

    return d->first < d->end &&
           (double)dirty * 1e6 >= (double)all * t->settings.min_cleanable_dirty_ppm;
}

static u64 mark_due_ms(const struct topic *t, u32 mark)
{
    if (mark >= t->compaction.mark_count) return TOPIC_UNLIMITED;
    if (t->compaction.marks[mark].end > topic_finished_offset(t)) return TOPIC_UNLIMITED;
    if (MUTANT(topic_tombstones_dropped_at_once)) return 0;
    return topic_after(t->compaction.marks[mark].time_ms, t->settings.delete_retention_ms);
}

static u64 expired_tombstones_end(const struct topic *t)
{
    u64 end = 0;

    for (u32 i = 0; mark_due_ms(t, i) <= t->now_ms; i++) end = t->compaction.marks[i].end;
    return end;
}

/* While files are pinned a round would only take more space. A round that meets a damaged file
 * cannot finish, and the next one would rewrite the files before it again. */
static bool may_begin_round(const struct topic *t)
{
    return !segments_is_pinned(t->segments) && !segments_damaged_count(t->segments);
}

void topic_compaction_drop_aborted(struct topic_compaction *c)
{
    mem_free(c->aborted.at);
    c->aborted = (struct aborted_copy){0};
}

/* Copies the next page of the aborted ranges that the round needs. True: the copy is whole. With very
 * many ranges, the round ends at an earlier file. */
static bool copy_aborted(struct topic *t, struct dirty_range *d)
{
    const struct segment_list *list = segments_list(t->segments);
    struct aborted_copy *copy = &t->compaction.aborted;
    struct aborted_range last = copy->count ? copy->at[copy->count - 1] : (struct aborted_range){0};
    u64 from = u64_max(d->first, last.marker + 1);
    u32 files = segment_list_find(list, last.stable);

    if (copy->count / ABORTED_PAGES >= t->rows.page_rows && files &&
        list->files[files - 1].end > d->first)
        d->end = u64_min(d->end, list->files[files - 1].end);
    if (last.stable >= d->end || !topic_aborted_has_from(&t->aborted, from)) return true;
    copy->is_partial = true;
    if (topic_rows_fetch(&t->rows, TOPIC_ABORTED_ROW, from, 0)) return false;
    struct row_cursor c = topic_rows_from(&t->rows, TOPIC_ABORTED_ROW, from);
    for (u32 i = 0; i < t->rows.page_rows && topic_aborted_next(&c, &last); i++) {
        copy->at = mem_grow(copy->at, copy->count, &copy->cap, sizeof last);
        copy->at[copy->count++] = last;
    }
    row_cursor_close(&c);
    return last.stable >= d->end || last.marker == t->aborted.last;
}

/* Returns when to look again. */
static u64 look(struct topic *t)
{
    if (t->now_ms >= topic_roll_due_ms(t)) segments_roll(t->segments);
    drop_marks_up_to(&t->compaction, t->state.start);

    struct dirty_range d = find_dirty_range(t);
    u64 due_ms = is_dirty_enough(t, &d) ? 0 : u64_min(d.overdue_at_ms, mark_due_ms(t, 0));

    due_ms = u64_max(due_ms, t->compaction.retry_at_ms);
    if (due_ms > t->now_ms || !may_begin_round(t))
        topic_compaction_drop_aborted(&t->compaction);
    else if (copy_aborted(t, &d))
        begin_round(t, d.first, d.end, expired_tombstones_end(t));
    return u64_min(due_ms, d.grows_at_ms);
}

void topic_compaction_look_soon(struct topic *t)
{
    t->compaction.look_at_ms = u64_min(t->compaction.look_at_ms,
                                       t->now_ms + t->options.upkeep_gap_ms);
}

u64 topic_compaction_turn(struct topic *t)
{
    struct topic_compaction *c = &t->compaction;

    if (!t->settings.compacts || t->state.is_restoring) return TOPIC_UNLIMITED;
    if (t->now_ms >= c->look_at_ms || c->aborted.is_partial)
        c->look_at_ms = u64_max(c->round ? 0 : look(t), t->now_ms + t->options.upkeep_gap_ms);
    if (c->aborted.is_partial) c->look_at_ms = t->now_ms + 1;
    return c->look_at_ms;
}
