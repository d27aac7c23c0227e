/* See archive_fetch.h. Two entries with the same index and term are equal (Ongaro 2014, §3.5). So once
 * the term of each committed index is known, any node's log may supply any entry. Usually one leader
 * has written them all. After an election, a first scan of some node's log finds the terms. */
#include "cli/backup/archive_fetch.h"

#include "base/mutant.h"
#include "base/search.h"
#include "model/bucket/backup.h"
#include "replica/machine/entry.h"
#include "model/core/buckets.h"

#include <stdlib.h>

#define LACKS_ENTRIES "the nodes no longer have some of its entries"
#define WENT_BACK     "its log has gone back"

struct want { /* the entries (have, last] of one partition */
    u64 part;
    struct fetch_keyspace *of;
    struct log_pos have, last;
    u64 safe_term;
    u64 merged;  /* by `have` */
    u64 born_at; /* of a new partition: the index before its first entry */
    bool is_new; /* the partition is newer than the keyspace's cursor, so `have` is not known */

    struct log_pos *terms; /* the first entry of each */
    u32 term_count, term_cap;
    bool has_terms;
    u64 seen;                   /* the first scan: `terms` reach this far */
    bool may_have_missed_start; /* likewise */
};

struct fetcher {
    const struct archive_fetch *f;
    struct want *wants; /* the first `sorted` by partition */
    u32 count, sorted, cap;
    struct buf splits; /* upper half:u64 | index:u64, of the copied entries */
    bool has_silent_node;
};

static void fail(struct fetch_keyspace *k, enum fetch_verdict verdict, const char *why)
{
    if (verdict <= k->verdict) return;
    k->verdict = verdict;
    k->why = why;
}

static struct want *find_want(const struct fetcher *s, u64 part)
{
    u32 at;

    LOWER_BOUND(at, s->sorted, s->wants[at].part < part);
    if (at < s->sorted && s->wants[at].part == part) return &s->wants[at];
    for (at = s->sorted; at < s->count; at++)
        if (s->wants[at].part == part) return &s->wants[at];
    return NULL;
}

static const struct archive_stream *find_stream(const struct archive_keyspace *k, u64 part)
{
    u32 at;

    LOWER_BOUND(at, k->stream_count, k->streams[at].part < part);
    return at < k->stream_count && k->streams[at].part == part ? &k->streams[at] : NULL;
}

static void add_term(struct want *w, struct log_pos first)
{
    w->terms = mem_grow(w->terms, w->term_count, &w->term_cap, sizeof *w->terms);
    w->terms[w->term_count++] = first;
}

static u64 term_at(const struct want *w, u64 index)
{
    u32 at = w->term_count;

    while (at && w->terms[at - 1].index > index) at--;
    return at ? w->terms[at - 1].term : 0;
}

static bool is_copied(const struct want *w) { return !w->is_new && w->have.index >= w->last.index; }

static void add_want(struct fetcher *s, struct fetch_keyspace *k, u64 part, struct log_pos last,
                     u64 safe_term)
{
    const struct archive_stream *stream = find_stream(k->archived, part);
    struct want w = {part, k, .last = last, .safe_term = safe_term, .is_new = !stream};

    if (stream) w.have = stream->at;
    if (stream) w.merged = stream->merged;
    w.has_terms = stream && w.have.term == last.term && safe_term == last.term;
    if (w.has_terms) add_term(&w, w.have);
    s->wants = mem_grow(s->wants, s->count, &s->cap, sizeof *s->wants);
    s->wants[s->count++] = w;
}

static void add_keyspace(struct fetcher *s, struct fetch_keyspace *k)
{
    const struct point_position *first = s->f->point->positions + k->wanted->first;

    for (const struct point_position *p = first; p < first + k->wanted->count; p++) {
        const struct archive_stream *stream = find_stream(k->archived, p->part);
        if (!stream && !p->is_of_leader) fail(k, FETCH_SKIPPED, "a new partition has no leader");
        if (stream && p->loss_term > stream->at.term && !MUTANT(archive_crosses_accepted_loss))
            fail(k, FETCH_BROKEN, "a loss of its entries was accepted");
        if (stream && p->at.index <= stream->at.index &&
            !mem_equal(&p->at, &stream->at, sizeof p->at))
            fail(k, FETCH_BROKEN, WENT_BACK);
        add_want(s, k, p->part, p->at, p->safe_term);
    }
}

/* ---- The first scan: terms ---- */

static void follow_terms(struct want *w, const struct wal_tail_frame *f)
{
    if (!w->is_new && f->index <= w->have.index) {
        if (f->term > w->have.term) fail(w->of, FETCH_BROKEN, WENT_BACK);
        return;
    }
    if (!f->kind) w->may_have_missed_start = true; /* a snapshot */
    if (w->is_new && !w->term_count && f->kind && (f->index == 1 || !w->may_have_missed_start))
        w->seen = w->have.index = f->index - 1;
    if (!f->kind || f->index > w->seen + 1 || f->index <= w->have.index) {
        w->may_have_missed_start = true;
        w->term_count = 0;
        w->seen = w->have.index = w->is_new ? 0 : w->have.index;
        return;
    }
    while (w->term_count && w->terms[w->term_count - 1].index >= f->index) w->term_count--;
    if (term_at(w, f->index) != f->term) add_term(w, (struct log_pos){f->term, f->index});
    w->seen = f->index;
    /* The log so far is that of a leader which has committed up to `last` or further. */
    if (f->term != w->safe_term || f->index < w->last.index) return;
    w->has_terms = true;
    if (w->is_new) w->born_at = w->have.index;
    w->is_new = false;
    if (term_at(w, w->last.index) != w->last.term)
        fail(w->of, FETCH_SKIPPED, "a new leader has replaced an entry");
}

/* ---- The second scan: entries ---- */

/* The right partition may be gone by now, but the nodes' logs still have its last entries. */
static void note_merge(struct fetcher *s, struct want *left, str body)
{
    struct reader r = reader_of(body);
    u64 right = reader_u64(&r), index = reader_u64(&r), term = reader_u64(&r);
    struct want *known = find_want(s, right);

    if (r.bad || right == left->merged || MUTANT(archive_misses_end_of_merged)) return;
    if (!known) {
        add_want(s, left->of, right, (struct log_pos){term, index}, term);
    } else if (index > known->last.index) { /* an earlier attempt was cancelled */
        known->last = (struct log_pos){term, index};
        known->safe_term = term;
        known->has_terms = false;
    }
}

static void note_blob(struct fetch_keyspace *k, str body)
{
    struct bucket_request request;
    struct blob_record blob;
    struct buf key = {0};

    if (!bucket_request_decode(body, &request)) return;
    if (request.op != BUCKET_PUT && request.op != BUCKET_APPEND && request.op != BUCKET_PUT_PART &&
        request.op != BUCKET_RESTORE_BLOB)
        return;
    if (!blob_record_decode(request.blob, &blob) || blob.is_inline) return;
    bucket_key_append(request.name, &request.id, &key);
    backup_row_encode(
        &(struct backup_row){BUCKET_RECORD_ROW, BUCKET_BLOBS, 0, buf_str(&key), request.blob},
        &k->blobs);
    buf_done(&key);
}

static void take_entry(struct fetcher *s, struct want *w, const struct wal_tail_frame *f)
{
    struct entry e;

    if (!f->kind || f->index != w->have.index + 1) return;
    if (f->term != term_at(w, f->index) && !MUTANT(archive_takes_truncated_entry)) return;
    w->have = (struct log_pos){f->term, f->index};
    wal_tail_frame_append(f, &w->of->frames);
    if (f->kind != RAFT_COMMAND || entry_decode(f->data, &e)) return;
    if (e.op == ENTRY_COMMAND && core_is_bucket(w->of->row)) note_blob(w->of, e.body);
    if (e.op == ENTRY_SPLIT && e.body.len >= sizeof(u64)) {
        buf_append(&s->splits, e.body.at, sizeof(u64));
        buf_append_u64(&s->splits, f->index);
    }
    if (e.op == ENTRY_MERGE) note_merge(s, w, e.body); /* may move `w` */
}

/* ---- One node's log ---- */

static bool is_in_scan(const struct want *w, bool is_for_terms)
{
    return !w->of->verdict && !is_copied(w) && w->has_terms != is_for_terms;
}

/* The zero cursor is the beginning of any log. */
static struct wal_cursor cursor_of(const struct archive_index *x, u64 time_us, u64 node)
{
    for (u32 i = 0; i < x->cursor_count; i++)
        if (x->cursors[i].time_us == time_us && x->cursors[i].node == node) return x->cursors[i].at;
    return (struct wal_cursor){0};
}

/* Appends the partitions of the scan. Returns the oldest of their cursors' points, or 0. */
static u64 list_scan(const struct fetcher *s, bool is_for_terms, struct buf *parts)
{
    u64 oldest_us = 0;

    for (const struct want *w = s->wants; w < s->wants + s->sorted; w++) {
        if (!is_in_scan(w, is_for_terms)) continue;
        buf_append_u64(parts, w->part);
        u64 cursor_us = w->of->archived->cursor_us;
        oldest_us = oldest_us ? u64_min(oldest_us, cursor_us) : cursor_us;
    }
    return oldest_us;
}

static void take_piece(struct fetcher *s, struct reader *frames, bool has_skipped,
                       bool is_for_terms)
{
    const struct archive_fetch *f = s->f;
    struct wal_tail_frame frame;

    for (u32 i = 0; has_skipped && i < s->count; i++) s->wants[i].may_have_missed_start = true;
    while (wal_tail_frame_next(frames, &frame)) {
        struct want *w = find_want(s, frame.part);
        if (!w || !is_in_scan(w, is_for_terms)) continue;
        if (is_for_terms)
            follow_terms(w, &frame);
        else
            take_entry(s, w, &frame);
    }
    for (struct fetch_keyspace *k = f->keyspaces; k < f->keyspaces + f->keyspace_count; k++) {
        if (k->frames.len) f->emit(f->context, k, buf_str(&k->frames));
        buf_done(&k->frames);
    }
}

static void scan(struct fetcher *s, const struct point_node *node, bool is_for_terms)
{
    const struct archive_fetch *f = s->f;
    struct buf parts = {0}, body = {0};
    struct wal_cursor from = cursor_of(&f->agent->index, list_scan(s, is_for_terms, &parts),
                                       node->node);

    for (struct want *w = s->wants; is_for_terms && w < s->wants + s->sorted; w++) {
        if (w->has_terms) continue;
        w->term_count = 0;
        w->seen = w->have.index = w->is_new ? 0 : w->have.index;
        w->may_have_missed_start = !core_keyspace_can_split(w->of->row);
    }
    for (bool is_last = false; parts.len && !is_last;) {
        struct http_answer answer;
        buf_clear(&body);
        buf_append(&body, &from, sizeof from);
        buf_append_u64(&body, node->until);
        buf_append_str(&body, buf_str(&parts));
        bool ok = archive_ask(f->agent, f->nodes, node->node, "/v1/archive/log", buf_str(&body),
                              &answer);
        struct reader r = reader_of(ok ? buf_str(&answer.body) : STR(""));
        from.log = reader_u64(&r);
        from.lsn = reader_u64(&r);
        bool has_skipped = reader_u8(&r);
        is_last = reader_u8(&r) || r.bad;
        s->has_silent_node |= r.bad;
        take_piece(s, &r, has_skipped, is_for_terms);
        http_answer_done(&answer);
        buf_clear(&parts);
        (void)list_scan(s, is_for_terms, &parts);
    }
    buf_done(&parts);
    buf_done(&body);
}

/* ---- All ---- */

static int by_partition(const void *a, const void *b)
{
    const struct want *x = a, *y = b;

    return (x->part > y->part) - (x->part < y->part);
}

/* Grows with each step of any want. */
static u64 progress_of(const struct fetcher *s)
{
    u64 sum = s->count;

    for (const struct want *w = s->wants; w < s->wants + s->count; w++)
        sum += w->last.index + (w->has_terms ? w->have.index : 0);
    return sum;
}

/* A partition may only seem to be new, because the previous point had an old map. */
static bool has_beginning(const struct fetcher *s, const struct want *w)
{
    for (struct reader r = reader_of(buf_str(&s->splits)); reader_left(&r);) {
        u64 upper = reader_u64(&r), index = reader_u64(&r);
        if (upper == w->part && index == w->born_at) return true;
    }
    return !w->born_at;
}

static void judge(struct fetcher *s)
{
    const struct archive_fetch *f = s->f;

    for (struct want *w = s->wants; w < s->wants + s->count; w++) {
        if (!w->of->verdict && !is_copied(w))
            fail(w->of, s->has_silent_node ? FETCH_SKIPPED : FETCH_BROKEN,
                 s->has_silent_node ? "a node with its entries does not answer" : LACKS_ENTRIES);
        mem_free(w->terms);
    }
    for (const struct want *w = s->wants; w < s->wants + s->count; w++)
        if (!w->of->verdict && !has_beginning(s, w)) fail(w->of, FETCH_BROKEN, LACKS_ENTRIES);
    for (struct fetch_keyspace *k = f->keyspaces; k < f->keyspaces + f->keyspace_count; k++)
        for (u32 i = 0; i < k->archived->stream_count && !k->verdict; i++)
            if (!find_want(s, k->archived->streams[i].part) &&
                !MUTANT(archive_misses_end_of_merged))
                fail(k, FETCH_BROKEN, "a partition has gone without a merge");
}

void archive_fetch(const struct archive_fetch *f)
{
    struct fetcher s = {.f = f};
    const struct point_node *end = f->point->nodes + f->point->node_count;

    for (u32 i = 0; i < f->keyspace_count; i++) add_keyspace(&s, &f->keyspaces[i]);
    for (u64 before = 0; progress_of(&s) != before;) { /* a merge asks for more */
        before = progress_of(&s);
        if (s.wants) qsort(s.wants, s.count, sizeof *s.wants, by_partition);
        s.sorted = s.count;
        for (const struct point_node *n = f->point->nodes; n < end; n++) scan(&s, n, true);
        for (const struct point_node *n = f->point->nodes; n < end; n++) scan(&s, n, false);
    }
    judge(&s);
    mem_free(s.wants);
    buf_done(&s.splits);
}
