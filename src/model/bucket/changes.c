/* The names of the latest changes, for caches in other clusters (docs/design/object-cache.md).
 *
 * Each change of an object's row has a position. Along the partitions that have held a name, positions
 * only rise. The partition keeps the names only while a reader watches it, and drops the oldest at a
 * limit, so a reader never delays a writer.
 *
 *   names := ( position:u64 | len:u16 | name )* */
#include "model/bucket/bucket_internal.h"

#define WATCH_US ((u64)48 * 3600 * 1000000) /* a reader renews it after half of this time */

static str take_change(struct reader *r, u64 *position)
{
    *position = reader_u64(r);
    return reader_str(r, reader_u16(r));
}

/* A position is at least the time, so it lies above those of entries that were lost. */
static void advance(struct bucket_changes *c, u64 now_us)
{
    c->last = u64_max(c->last + 1, now_us);
}

void bucket_changes_forget(struct bucket_changes *c, u64 now_us)
{
    advance(c, now_us);
    c->floor = c->last;
    buf_done(&c->names);
}

void bucket_changes_note(struct bucket_changes *c, str name, u64 now_us)
{
    if (now_us >= c->watched_until_us) {
        bucket_changes_forget(c, now_us);
        return;
    }
    advance(c, now_us);
    buf_append_u64(&c->names, c->last);
    buf_append_u16(&c->names, (u16)name.len);
    buf_append_str(&c->names, name);
    while (c->names.len > BUCKET_CHANGES_BYTES_MAX) {
        struct reader r = reader_of(buf_str(&c->names));
        take_change(&r, &c->floor);
        buf_consume(&c->names, r.bad ? c->names.len : c->names.len - reader_left(&r));
    }
}

void bucket_changes_merge(struct bucket_changes *left, const struct bucket_changes *right)
{
    left->last = u64_max(left->last, right->last);
    left->watched_until_us = u64_max(left->watched_until_us, right->watched_until_us);
    bucket_changes_forget(left, 0);
}

void bucket_changes_check(const struct bucket_changes *c)
{
    u64 previous = c->floor, position;

    for (struct reader r = reader_of(buf_str(&c->names)); reader_left(&r); previous = position) {
        take_change(&r, &position);
        assert(position > previous);
    }
    assert(previous == c->last);
}

void bucket_changes_fields(struct codec c, struct bucket_changes *changes)
{
    str names = buf_str(&changes->names);

    CODEC_FIXED(c, changes->last);
    CODEC_FIXED(c, changes->floor);
    CODEC_FIXED(c, changes->watched_until_us);
    codec_str(c, &names);
    if (c.in) buf_append_str(&changes->names, names);
}

enum bucket_status bucket_watch(struct bucket_call *call)
{
    call->m->state.changes.watched_until_us = call->view.now_us + WATCH_US;
    return BUCKET_OK;
}

/* A cursor has the position of some change. Any other position is from before a rollback. */
static bool has_position(const struct bucket_changes *c, u64 wanted)
{
    struct reader r = reader_of(buf_str(&c->names));
    u64 position = c->floor;

    if (wanted >= c->last) return wanted == c->last;
    while (position < wanted && !r.bad) take_change(&r, &position);
    return position == wanted;
}

/* After a split, both halves have all earlier names. */
enum bucket_status bucket_list_changes(struct bucket_call *call)
{
    const struct bucket_changes *c = &call->m->state.changes;
    u64 after = call->request->number, position;

    if (call->view.now_us + WATCH_US / 2 >= c->watched_until_us) return BUCKET_NOT_WATCHED;
    call->reply.number = c->last;
    bucket_continue_in_next_partition(call);
    if (!has_position(c, after)) return BUCKET_CHANGES_LOST;
    for (struct reader r = reader_of(buf_str(&c->names));
         after < c->last && reader_left(&r) && !r.bad;) {
        str name = take_change(&r, &position);
        if (position <= after || !kv_has_key(call->m->kv, name)) continue;
        buf_append_u16(&call->list, (u16)name.len);
        buf_append_str(&call->list, name);
    }
    return BUCKET_OK;
}
