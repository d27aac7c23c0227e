/* The feed of watches: a slice of the changes table. */
#include "model/mvcc/mvcc_internal.h"

#define WALK_ROWS 16 /* what a walk along a key's links is assumed to read */

enum events_places { AT_THROUGH = 0, AT_NEXT_SUB = 16, AT_EVENTS = 20 };

u64 mvcc_first_event(const struct mvcc *m)
{
    return m->state.loaded ? u64_max(m->state.compacted, m->state.loaded + 1) : m->state.compacted;
}

static bool is_unswept(const struct mvcc *m, const struct mvcc_changes *changes)
{
    return changes->flags & MVCC_UNSWEPT && mvcc_is_unswept(m, changes->from);
}

/* A watcher of quiet keys resumes far back, and a scan from there would pass the changes of all other
 * keys. The span's key rows tell its next change. They are read only while that is the cheaper way. */
struct mvcc_position mvcc_changes_start(struct mvcc *m, const struct mvcc_changes *changes)
{
    struct mvcc_position asked = {changes->from, changes->sub};
    u64 first = m->state.revision + 1;
    struct mvcc_cursor c;
    struct mvcc_key_row row;
    struct mvcc_change change;

    if (!changes->span.key.len || asked.sub || asked.revision >= first || m->state.has_lost_rows)
        return asked;
    u64 rows = 0, rows_max = u64_min(first - asked.revision, changes->budget.rows_max);
    mvcc_cursor_open_span(&c, m, changes->span);
    while (first > asked.revision && mvcc_cursor_next(&c)) {
        if (rows++ >= rows_max || !mvcc_key_parse(m, c.value, &row)) {
            first = asked.revision;
        } else if (mvcc_link_at(row.links, 0).at.revision >= asked.revision) {
            bool is_found = mvcc_change_after(m, row.links, asked.revision - 1, &change);
            first = u64_min(first, is_found ? change.self.at.revision : asked.revision);
            rows += WALK_ROWS;
        }
    }
    mvcc_cursor_close(&c);
    return (struct mvcc_position){first, 0};
}

static void append_event(struct mvcc *m, struct mvcc_change *change, bool with_previous,
                         struct buf *out)
{
    struct mvcc_row previous;
    bool has_previous = false;

    if (!mvcc_change_load(m, change)) return;
    if (with_previous && change->links.len && change->previous_bytes) {
        struct mvcc_link link = mvcc_link_at(change->links, 0);
        has_previous = !(link.flags & MVCC_IS_DELETE) && mvcc_link_load(m, link, &previous);
    }
    buf_append_u8(out, (change->self.flags & MVCC_IS_DELETE) != 0);
    buf_append_u8(out, has_previous);
    mvcc_row_encode(&change->row, out);
    if (has_previous) mvcc_row_encode(&previous, out);
    buf_expect_growth(out); /* a revision is read whole */
}

/* Appends the events through revision `last`, and returns the first position that it leaves out. */
static struct mvcc_position append_events(struct mvcc *m, const struct mvcc_changes *changes,
                                          struct mvcc_position start, u64 last, struct buf *out)
{
    struct mvcc_position next = {last + 1, 0};
    struct mvcc_position_key from, to;
    struct mvcc_cursor c;
    struct mvcc_change change;
    bool is_filtered = changes->span.key.len || changes->span.end.len;
    size_t at = out->len;
    u64 visited = 0;

    if (start.revision > last) return next;
    mvcc_cursor_open(&c, m, MVCC_TABLE_CHANGES, mvcc_position_key(start, &from),
                     mvcc_position_key(next, &to));
    while (mvcc_cursor_next(&c) && mvcc_change_parse(m, &c, &change)) {
        bool may_stop = !change.self.at.sub || (changes->flags & MVCC_SPLIT_REVISIONS);
        bool is_spent = visited++ >= changes->budget.rows_max ||
                        out->len - at >= changes->budget.bytes_max;
        if ((may_stop && is_spent) || out->len - at > MVCC_REPLY_BYTES_MAX) {
            next = change.self.at;
            break;
        }
        /* Like etcd, show no row from before the compaction revision. Kubernetes relies on it. */
        bool with_previous = (changes->flags & MVCC_PREVIOUS) &&
                             (change.self.at.revision > m->state.compacted ||
                              is_unswept(m, changes));
        if (!is_filtered || mvcc_span_contains(changes->span, change.row.key))
            append_event(m, &change, with_previous, out);
    }
    mvcc_cursor_close(&c);
    return next;
}

enum mvcc_status mvcc_changes_run(struct mvcc *m, const struct mvcc_changes *changes,
                                  struct buf *out)
{
    u64 last = changes->to ? u64_min(changes->to, m->state.revision) : m->state.revision;
    struct mvcc_position next = {last + 1, 0};
    size_t at = out->len;

    if (changes->from && changes->from < mvcc_first_event(m) && !is_unswept(m, changes))
        return MVCC_COMPACTED;
    buf_append_u64(out, 0);
    buf_append_u64(out, mvcc_first_event(m));
    buf_append_u32(out, 0);
    struct mvcc_position start = changes->from ? mvcc_changes_start(m, changes) : next;
    next = append_events(m, changes, start, last, out);
    if (next.sub && !(changes->flags & MVCC_SPLIT_REVISIONS)) {
        if (next.revision == changes->from) return MVCC_REPLY_TOO_LARGE;
        /* The revisions before the oversized one can still be delivered. */
        buf_truncate(out, at + AT_EVENTS);
        next = append_events(m, changes, start, next.revision - 1, out);
    }
    put_u64(buf_bytes(out) + at + AT_THROUGH, next.revision - 1);
    put_u32(buf_bytes(out) + at + AT_NEXT_SUB, next.sub);
    return MVCC_OK;
}
